package web

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/access"
	"github.com/ha/doozerd/internal/ctl"
	"github.com/ha/doozerd/store"
)

func reportFile(user, path, host string) string {
	report := ctl.Report{Command: "render", Step: "check", Path: path, Host: host}
	return string(ctl.Session{Owner: report.String(), User: user}.Append(nil))
}

func reportsAtHello(t *testing.T, v *View, headers ...string) reportList {
	t.Helper()
	var h hello
	assert.Equal(t, nil, json.Unmarshal([]byte(next(t, openStream(t, v, "/_/stream", headers...)).data), &h))
	return h.Reports
}

func TestTeamsSeeOnlyTheirReports(t *testing.T) {
	tr := newTree(t, 100)
	tokens := map[string]string{"reader": "r"}
	for _, name := range []string{"billing", "search", "shared"} {
		rules := []access.Rule{{Path: "/" + name, Read: true, Write: true}, {Path: "/shared", Read: true}}
		user := access.User{Name: name, Rules: rules}
		tokens[name] = user.NewToken()
		tr.set(access.UserPath(name), string(user.Marshal()))
	}
	for i, path := range []string{"/**", "/billing/a", "/search/a", "/shared/*"} {
		tr.set(fmt.Sprint(store.SessionDir, i), reportFile("billing", path, "h1"))
	}
	v := viewOf(t, Config{Node: tr, RWSecret: "w", ROSecret: "r"})
	all := []string{"/** h1", "/billing/a h1", "/search/a h1", "/shared/* h1"}
	for name, want := range map[string][]string{"reader": all, "billing": all, "search": nil, "shared": {"/shared/* "}} {
		list := reportsAtHello(t, v, "Authorization", "Bearer "+tokens[name])
		var got []string
		for _, r := range list.All {
			got = append(got, r.Path+" "+r.Host)
		}
		assert.Equal(t, []any{want, len(want)}, []any{got, list.Count}, name)
	}
}

func TestReadersOfAServiceSeeItsFailuresWithoutHosts(t *testing.T) {
	tr := newTree(t, 100)
	tokens := map[string]string{}
	for name, rule := range map[string]access.Rule{
		"web": {Path: "/web", Read: true, Write: true}, "support": {Path: "/web", Read: true}, "guest": {Path: "/web", Read: true}, "other": {Path: "/other", Read: true},
	} {
		user := access.User{Name: name, Rules: []access.Rule{rule}}
		tokens[name] = user.NewToken()
		tr.set(access.UserPath(name), string(user.Marshal()))
	}
	for _, c := range [][3]string{{"web", "hold", "/web/a"}, {"web", "elect", "/web/master"}, {"web", "render", "/web/conf"}, {"guest", "hold", "/web/false-alarm"}} {
		report := ctl.Report{Command: c[1], Step: "check", Path: c[2], Host: "h1", PID: 47}
		tr.set(store.SessionDir+base(c[2]), string(ctl.Session{Owner: report.String(), User: c[0]}.Append(nil)))
	}
	v := viewOf(t, Config{Node: tr, RWSecret: "w", ROSecret: "r"})
	for name, want := range map[string][]string{"support": {`/web/a "" 0`, `/web/master "" 0`}, "other": nil} {
		var got []string
		for _, r := range reportsAtHello(t, v, "Authorization", "Bearer "+tokens[name]).All {
			got = append(got, fmt.Sprintf("%s %q %d", r.Path, r.Host, r.PID))
		}
		assert.Equal(t, want, got, name)
	}
}

func TestReportsAreCountedAndLimited(t *testing.T) {
	tr := newTree(t, 100, store.SessionDir+"other", "ttl 10s\nowner web on h1\n")
	for i := range maxReports + 1 {
		tr.set(fmt.Sprint(store.SessionDir, i), reportFile("", "/a", fmt.Sprint("h", i)))
	}
	tr.set(store.SessionDir+"again", reportFile("", "/a", "h1"))
	v := viewOf(t, Config{Node: tr})
	list := reportsAtHello(t, v)
	assert.Equal(t, []int{maxReports, maxReports + 1}, []int{len(list.All), list.Count})
	contains(t, get(v, "/metrics").Body.String(), "\ndoozerd_failure_reports 1001\n")
}

func TestStreamSendsTheEndOfReports(t *testing.T) {
	tr := newTree(t, 100, store.SessionDir+"S", reportFile("", "/a", "h1"))
	r := openPageStream(t, viewOf(t, Config{Node: tr}), 1)
	tr.del(store.SessionDir + "S")
	m := next(t, r)
	for m.event != "beat" {
		m = next(t, r)
	}
	contains(t, m.data, `"reports":{}`)
}

func TestReportsWithoutAnInstanceComeFirst(t *testing.T) {
	tr := newTree(t, 100, store.SessionDir+"S", "owner job\n", "/down/readme", "")
	user := access.User{Name: "one", Rules: []access.Rule{{Path: "/down/a", Read: true, Write: true}}}
	token := user.NewToken()
	tr.set(access.UserPath(user.Name), string(user.Marshal()))
	for _, path := range []string{"/up/a", "/master"} {
		tr.apply(store.Mutation{Op: store.Set, Path: path, Guard: store.Clobber, Session: "S"})
	}
	for i := range maxReports {
		tr.set(fmt.Sprint(store.SessionDir, i), reportFile("", "/a", fmt.Sprint("h", i)))
	}
	for path, command := range map[string]string{"/up/b": "hold", "/down/a": "hold", "/master": "elect", "/vacant": "elect"} {
		report := ctl.Report{Command: command, Step: "check", Path: path}
		tr.set(store.SessionDir+base(path), string(ctl.Session{Owner: report.String()}.Append(nil)))
	}
	v := viewOf(t, Config{Node: tr, RWSecret: "w", ROSecret: "r"})
	all := reportsAtHello(t, v, "Authorization", "Bearer r").All
	assert.Equal(t, []string{"/down", "/vacant", ""}, []string{all[0].Vacant, all[1].Vacant, all[2].Vacant})
	own := reportsAtHello(t, v, "Authorization", "Bearer "+token).All[0]
	assert.Equal(t, []string{"/down/a", ""}, []string{own.Path, own.Vacant}, "the user may not read the directory")
}

func TestAgeOfTheOldestReport(t *testing.T) {
	now := time.Now()
	aged := func(report, session time.Duration) reportingSession {
		return reportingSession{report: ctl.Report{Since: now.Add(-report)}, session: ctl.Session{Since: now.Add(-session)}}
	}
	for want, all := range map[time.Duration][]reportingSession{
		0:           nil,
		time.Hour:   {aged(time.Hour, time.Second), aged(time.Minute, time.Minute)},
		time.Minute: {aged(-time.Hour, time.Minute)},
	} {
		assert.Equal(t, want, longestFailure(all, now))
	}
}
