package main

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/threshold"
	"github.com/ha/doozerd/peer"
)

var planOption = regexp.MustCompile(`-plan [0-9a-f]{16}`)

// reviewed returns a command line with the ID that its dry run prints.
func (c *testCluster) reviewed(line string) string {
	return planOption.FindString(c.mustRun("-n "+line)) + " " + line
}

// setAll writes some files.
func (c *testCluster) setAll(files map[string]string) {
	cl := c.dial()
	for some := range slices.Chunk(slices.Sorted(maps.Keys(files)), client.MaxChanges) {
		txn := cl.Txn()
		for _, path := range some {
			txn.Set(path, client.Clobber, []byte(files[path]))
		}
		_, err := txn.Commit(c.t.Context())
		assert.Equal(c.t, nil, err)
	}
}

// A promotion is a random case for the commands that give /d the files of /s. Its model knows only maps from paths to values.
type promotion struct {
	*testCluster
	*rand.Rand
	before                  map[string]string
	line                    string
	excluded                string // a directory, or ""
	deletes, moves, hasPlan bool
	onlyMissing             bool

	// A rival writes or deletes one file before one of the writes of the command.
	rivalPath   string
	beforeRival map[string]string
	afterRival  map[string]string // nil if the command has ended earlier
}

func newPromotion(t *testing.T, seed uint64) *promotion {
	p := &promotion{testCluster: startCluster(t, peer.Config{History: 5000}, false), Rand: rand.New(rand.NewPCG(seed, 0))}
	command := []string{"cp", "import", "mv"}[seed%3]
	p.moves = command == "mv"
	files := map[string]string{"/s/db/host": "staging", "/s/port": "81"}
	for i := range []int{5, 3 * client.MaxChanges}[p.IntN(2)] {
		name := fmt.Sprintf("/%s/%d", []string{"db", "web", "web/tls"}[p.IntN(3)], i)
		if p.IntN(4) > 0 {
			files["/s"+name] = fmt.Sprint(p.IntN(3))
		}
		if p.IntN(2) > 0 && !p.moves {
			files["/d"+name] = fmt.Sprint(p.IntN(3))
		}
	}
	p.setAll(files)
	p.line = command
	if p.deletes = !p.moves && p.IntN(2) > 0; p.deletes {
		p.line += " -delete"
	}
	if p.onlyMissing = !p.moves && !p.deletes && p.IntN(2) > 0; p.onlyMissing {
		p.line += " -missing"
	}
	if command == "cp" && p.IntN(2) > 0 {
		p.line += " -from " + p.startSource(files)
	}
	p.before = p.state()
	if !p.moves && p.IntN(2) > 0 {
		p.excluded = "/db/"
		p.line += " -exclude db"
	}
	switch {
	case command == "import":
		p.mustRun("export -json /s DIR/copy")
		p.line += " /d DIR/copy"
	case strings.Contains(p.line, "-from"):
		p.line += " /d /d"
	default:
		p.line += " /s /d"
	}
	overwritesRivals := command == "import" && !p.onlyMissing
	p.hasPlan = overwritesRivals || !p.moves && p.IntN(2) > 0
	return p
}

// startSource returns the address of another cluster whose /d has the files of /s.
func (p *promotion) startSource(files map[string]string) string {
	source, renamed := startCluster(p.t, peer.Config{}, false), map[string]string{}
	for path, body := range files {
		if name, isSource := strings.CutPrefix(path, "/s"); isSource {
			renamed["/d"+name] = body
		}
	}
	source.setAll(renamed)
	return source.addr
}

// result returns what the command makes of a state without a rival.
func (p *promotion) result(state map[string]string) map[string]string {
	want := maps.Clone(state)
	for path, body := range state {
		side, name := path[:2], path[2:]
		_, isInSource := state["/s"+name]
		_, isInTarget := state["/d"+name]
		switch {
		case p.onlyMissing && isInTarget:
		case p.excluded != "" && strings.HasPrefix(name, p.excluded):
		case side == "/d" && p.deletes && !isInSource:
			delete(want, path)
		case side == "/s":
			want["/d"+name] = body
			if p.moves {
				delete(want, path)
			}
		}
	}
	return want
}

// rival returns a hook that changes a file before some write.
func (p *promotion) rival() func() {
	var mu sync.Mutex
	cl, left := p.dial(), p.IntN(2)*p.IntN(8)
	return func() {
		mu.Lock()
		defer mu.Unlock()
		if left--; left != -1 {
			return
		}
		now := p.state()
		candidates := slices.DeleteFunc(slices.Sorted(maps.Keys(now)), func(path string) bool {
			return !strings.HasPrefix(path, "/d/") && !(p.moves && strings.HasPrefix(path, "/s/"))
		})
		candidates = append(candidates, "/d/port")
		p.rivalPath = candidates[p.IntN(len(candidates))]
		var err error
		if _, exists := now[p.rivalPath]; exists && p.IntN(2) > 0 {
			err = cl.Del(p.t.Context(), p.rivalPath, client.Clobber)
		} else {
			_, err = cl.Set(p.t.Context(), p.rivalPath, client.Clobber, []byte("hotfix"))
		}
		assert.Equal(p.t, nil, err)
		p.beforeRival, p.afterRival = now, p.state()
	}
}

// checkBesideRival checks that each file is as it was or as it should be, and that nothing is lost.
func (p *promotion) checkBesideRival(status int, said string) {
	now, want := p.state(), p.result(p.before)
	assert.Equal(p.t, p.afterRival[p.rivalPath], now[p.rivalPath], "the change of the rival is lost:", p.rivalPath, said)
	for _, state := range []map[string]string{now, want, p.before} {
		for path := range state {
			isDone, isUntouched := now[path] == want[path], now[path] == p.before[path]
			assert.T(p.t, path == p.rivalPath || isDone || isUntouched && status != 0, path, status, said)
		}
	}
	for path, body := range p.before {
		if name, isSource := strings.CutPrefix(path, "/s"); isSource {
			has := func(state map[string]string) bool { return state[path] == body || state["/d"+name] == body }
			assert.T(p.t, has(now) || !has(p.afterRival), "the only copy is lost:", path, said)
		}
	}
	if p.hasPlan && status == exitMismatch {
		delete(now, p.rivalPath)
		others := maps.Clone(p.before)
		delete(others, p.rivalPath)
		assert.T(p.t, maps.Equal(others, now), "status 1 after a write:", said)
	}
}

// checkUndo runs the undo command in the output of the promotion twice, and returns its exit status. The command must take
// back all changes of the promotion and none of the rival, or else change nothing.
func (p *promotion) checkUndo(said string) (status int) {
	now, want := p.state(), maps.Clone(p.before)
	if p.afterRival != nil {
		delete(want, p.rivalPath)
		if body, exists := p.afterRival[p.rivalPath]; exists {
			want[p.rivalPath] = body
		}
	}
	line := undoIn(said)
	if line == "" {
		assert.T(p.t, maps.Equal(want, now), "there is no undo command:", said)
		return 0
	}
	// Only a file that the promotion has changed before a rival can be in the way.
	isFormer := isSameFile(p.beforeRival, p.before, p.rivalPath) || isSameFile(p.afterRival, p.before, p.rivalPath)
	isInWay := p.afterRival != nil && !isFormer
	files := slices.DeleteFunc(slices.Sorted(maps.Keys(now)), func(path string) bool { return !strings.HasPrefix(path, "/d/") })
	if len(files) > 0 && p.IntN(2) > 0 { // another rival comes after the promotion
		path := files[p.IntN(len(files))]
		isInWay = isInWay || !isSameFile(now, want, path)
		p.mustRun("put " + path + " later")
		now[path], want[path] = "later", "later"
	}
	wantStatus := 0
	if isInWay {
		want, wantStatus = now, exitMismatch
	}
	for range 2 {
		status, output := p.run(line)
		assert.Equal(p.t, []any{wantStatus, ""}, []any{status, p.changesSince(want)}, p.line, p.rivalPath, output)
	}
	return wantStatus
}

func isSameFile(a, b map[string]string, path string) bool {
	_, isInA := a[path]
	_, isInB := b[path]
	return isInA == isInB && a[path] == b[path]
}

func TestPromotionsBesideRivalsFollowAModel(t *testing.T) {
	t.Parallel()
	crossed := threshold.Require(t, "several transactions", "rival", "refused", "stopped halfway", "-from", "-missing", "undo beside a rival", "undo refused")
	seeds := uint64(90)
	if testing.Short() {
		seeds = 45
	}
	for seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			p := newPromotion(t, seed)
			line := p.line
			if p.hasPlan {
				line = p.reviewed(line)
			}
			status, said := p.run("-a " + p.serveWithHook(p.rival()) + " " + line)
			crossed.Note("several transactions", len(p.before) > client.MaxChanges)
			crossed.Note("rival", p.afterRival != nil)
			crossed.Note("refused", status == exitMismatch)
			crossed.Note("stopped halfway", strings.Contains(said, "files were changed"))
			crossed.Note("-from", strings.Contains(line, "-from"))
			crossed.Note("-missing", p.onlyMissing)
			if p.afterRival == nil {
				assert.T(t, status == 0 && maps.Equal(p.result(p.before), p.state()), line, said)
			} else {
				p.checkBesideRival(status, said)
			}
			if seed%4 > 0 { // the other seeds repeat the command from where it has stopped
				undone := p.checkUndo(said)
				crossed.Note("undo beside a rival", undone == 0 && p.afterRival != nil && undoIn(said) != "")
				crossed.Note("undo refused", undone != 0)
			}
			if !p.moves && p.afterRival != nil {
				want := p.result(p.state())
				p.mustRun(p.line)
				assert.T(t, maps.Equal(want, p.state()), "a repetition does not finish", line)
			}
		})
	}
}

func TestDiffReadsBothSidesAtOneRev(t *testing.T) {
	t.Parallel()
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("txn 'put /a/n0 0' 'put /b/n0 0'")
	cl, stop := c.dial(), make(chan struct{})
	var writer sync.WaitGroup
	defer writer.Wait()
	defer close(stop)
	writer.Go(func() {
		for i := 0; ; i++ {
			txn := cl.Txn()
			for _, side := range []string{"/a", "/b"} {
				txn.Del(fmt.Sprint(side, "/n", i), client.Clobber).Set(fmt.Sprint(side, "/n", i+1), client.Clobber, nil)
				txn.Set(side+"/count", client.Clobber, fmt.Append(nil, i))
			}
			_, _ = txn.Commit(t.Context()) // the sides stay equal in any case
			select {
			case <-stop:
				return
			default:
			}
		}
	})
	for range 50 {
		assert.Equal(t, "", c.mustRun("diff /a /b"))
	}
}

func TestReviewShowsEachChangedLine(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.setAll(map[string]string{"/a/conf": strings.Repeat("x\n", maxDiffLines) + "last\n", "/b/conf": ""})
	c.mustRun("export /a DIR/a")
	for _, line := range []string{"diff /b /a", "cp -n -diff /a /b", "import -n -diff /b DIR/a"} {
		_, said := c.run(line)
		assert.T(t, strings.Contains(said, "+last\n"), line, said)
	}
}

func TestClosedPipeHidesNoDifferenceAndStopsACopy(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	c.mustRun("put /a new", "put /b old")
	for line, want := range map[string]int{"diff /a /b": exitMismatch, "cp -diff /a /b": exitError, "cp -n /a /b": 0} {
		status, said := c.runUnread(line)
		assert.Equal(t, want, status, line, said)
		assert.T(t, !planOption.MatchString(said), "nobody has read this plan:", said)
	}
	assert.Equal(t, "old", c.state()["/b"])
}

func TestReviewedImportWritesNoFileThatIsChangedWhileItRuns(t *testing.T) {
	c := startCluster(t, peer.Config{}, false)
	for i := range 4 * client.MaxChanges {
		c.writeLocal(fmt.Sprintf("%04d", i), []byte("reviewed"))
	}
	line := c.reviewed("import /d DIR")
	edit := sync.OnceFunc(func() { c.writeLocal("1023", []byte("unreviewed")) })
	status, said := c.run("-a " + c.serveWithHook(edit) + " " + line)
	assert.T(t, status == exitError && strings.Contains(said, "the source of /d/1023 was changed"), status, said)
	assert.Equal(t, "", c.state()["/d/1023"])
}
