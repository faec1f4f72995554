package faults

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/ha/doozerd/client"
)

// The directories of the model.
const (
	bulkDir = "/data/bulk" // is written once, and has most of the bytes
	teamDir = "/data/team" // is what the operator changes
	dataDir = "/data"
)

// tree has the body of each file.
type tree map[string]string

// below returns the files in a directory.
func (t tree) below(dir string) tree {
	part := maps.Clone(t)
	maps.DeleteFunc(part, func(path, _ string) bool { return !strings.HasPrefix(path, dir+"/") })
	return part
}

// replace gives a directory the files that it has in another tree.
func (t tree) replace(dir string, other tree) {
	maps.DeleteFunc(t, func(path, _ string) bool { return strings.HasPrefix(path, dir+"/") })
	maps.Copy(t, other.below(dir))
}

// A Model knows exactly which files and users the cluster must have. Only the operator changes them: see operator.go. Each host
// has them before the next round, so no fault may take any, short of the loss of all data.
type Model struct {
	Bytes, Files int // of bulkDir

	s        *Site
	files    tree
	users    map[string]user
	revoked  []string  // tokens
	versions []version // of teamDir, since the revs have begun
	backup   *backup   // the last one of the administrator
}

type user struct {
	token    string
	mayWrite bool // in teamDir, which each user may read
}

type version struct {
	rev   int64
	files tree
}

type backup struct {
	file    string
	files   tree
	users   map[string]user
	revoked []string
}

// Start is the [Workload]. It comes before those that need the token of applications.
func (m *Model) Start(_ context.Context, s *Site) (Checks, error) {
	m.s, m.files, m.users = s, tree{}, map[string]user{}
	checks := Checks{During: func() error { return m.compare(teamDir, s.intact()...) }, Round: m.check, Lost: m.lost, Lasts: Emptied}
	checks.End = func() error { return m.compare(dataDir, s.Members()...) }
	return checks, inTurn(m.load, m.admitApplications, m.importFiles, m.backUp)
}

// load writes bulkDir.
func (m *Model) load() error {
	size := m.Bytes / m.Files
	noise := make([]byte, size+m.Files)
	for k := range noise {
		noise[k] = byte(m.s.Rand.Uint32())
	}
	text, batch := string(noise), min(client.MaxChanges, max(1, (512<<10)/size))
	for first := 0; first < m.Files; first += batch {
		err := m.s.do("the data is loaded", func(ctx context.Context, cl *client.Client) error {
			txn := cl.Txn()
			for k := first; k < min(first+batch, m.Files); k++ {
				path := fmt.Sprint(bulkDir, "/", k%50, "/", k)
				m.files[path] = text[k : k+size]
				txn.Set(path, client.Clobber, noise[k:k+size])
			}
			_, err := txn.Commit(ctx)
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// admitApplications gives the applications a new token.
func (m *Model) admitApplications() error {
	if !m.s.Secrets {
		return nil
	}
	token, err := m.s.Doozer("grant", "applications", "-new-token", "-write", appsDir)
	m.s.Token = strings.TrimSpace(token)
	return err
}

func (m *Model) backUp() error {
	b := &backup{filepath.Join(m.s.Dir, "backup"), maps.Clone(m.files), maps.Clone(m.users), slices.Clone(m.revoked)}
	m.backup = b
	_, err := m.s.Doozer("backup", b.file)
	return err
}

// lost is what the operator does when the cluster has begun again. It may have started from the backup already.
func (m *Model) lost(o Outcome) error {
	if o != Emptied {
		return nil
	}
	m.versions, m.files = nil, maps.Clone(m.backup.files)
	if m.s.harm.isNew {
		m.users, m.revoked = maps.Clone(m.backup.users), slices.Clone(m.backup.revoked)
		return m.admitApplications()
	}
	for name := range m.users { // restore leaves them out
		m.forget(name)
	}
	if _, err := m.s.Doozer("restore", m.backup.file, dataDir); err != nil {
		return err
	}
	return m.admitApplications()
}

func (m *Model) forget(name string) {
	m.revoked = append(m.revoked, m.users[name].token)
	delete(m.users, name)
}

// check reads all data at one host, and what the operator changes at each.
func (m *Model) check() error {
	if m.s.harm.inDoubt { // doozer has said so, and the operator looks at the files
		files, err := m.s.files(teamDir + "/**")
		if err != nil {
			return err
		}
		m.files.replace(teamDir, nil)
		for _, f := range files {
			m.files[f.Path] = string(f.Body)
		}
		m.s.Count("rounds after which a write was in doubt")
	}
	members := m.s.Members()
	n := members[m.s.Rand.IntN(len(members))]
	return errors.Join(m.compare(teamDir, members...), m.compare(bulkDir, n), m.checkUsers(n))
}

// compare checks that some hosts have exactly the files of the model in a directory.
func (m *Model) compare(dir string, hosts ...int) error {
	return m.compareAt(dir, func() []int { return hosts })
}

// compareAtOne is compare for a host without a fault. Each attempt chooses it again, because a fault may come meanwhile.
func (m *Model) compareAtOne(dir string) error {
	return m.compareAt(dir, func() []int { return m.s.intact()[:1] })
}

func (m *Model) compareAt(dir string, hosts func() []int) error {
	want := m.files.below(dir)
	return m.s.Await(dir+" is read", func(ctx context.Context) error {
		return m.s.atEach(ctx, hosts(), func(cl *client.Client, _ int) error {
			if err := cl.Nop(ctx); err != nil {
				return err
			}
			has, wrong := 0, 0
			var example string
			for e, err := range cl.Walk(ctx, dir+"/**", client.Now) {
				if err != nil {
					return err
				}
				has++
				if body, ok := want[e.Path]; !ok || body != string(e.Body) {
					wrong++
					example = fmt.Sprintf(", such as %s with %.30q instead of %.30q", e.Path, e.Body, body)
				}
			}
			if has != len(want) || wrong > 0 {
				return Violation("%s has %d files, and the model has %d; %d are wrong%s", dir, has, len(want), wrong, example)
			}
			return nil
		})
	})
}

// checkUsers checks at one host that each token has exactly its rights.
func (m *Model) checkUsers(n int) error {
	for _, token := range m.revoked {
		if err := m.checkRights(n, token, false, false); err != nil {
			return err
		}
	}
	for _, u := range m.users {
		if err := m.checkRights(n, u.token, true, u.mayWrite); err != nil {
			return err
		}
	}
	return nil
}

func (m *Model) checkRights(n int, token string, mayRead, mayWrite bool) error {
	judge := func(what string, may bool, err error) error {
		switch {
		case err == nil && !may:
			return Violation("the token %s may %s", token, what)
		case errors.Is(err, client.ErrPermission) && may:
			return Violation("the token %s may not %s: %w", token, what, err)
		case errors.Is(err, client.ErrPermission):
			return nil
		}
		return err
	}
	return m.s.Await("the rights of a token are tried", func(ctx context.Context) error {
		return m.s.at(ctx, n, func(cl *client.Client) error {
			if err := cl.Nop(ctx); err != nil {
				return err
			}
			config := m.s.config(n)
			config.Secret = &token
			cl, err := client.DialConfig(ctx, config)
			if err != nil {
				return judge("sign in", mayRead, err)
			}
			defer cl.Close()
			_, _, read := cl.Get(ctx, teamDir+"/missing", client.Now)
			_, _, other := cl.Get(ctx, bulkDir+"/0/0", client.Now)
			write := cl.Del(ctx, teamDir+"/missing", client.Missing)
			return errors.Join(judge("read", mayRead, read), judge("read the files of others", false, other), judge("write", mayWrite, write))
		})
	})
}
