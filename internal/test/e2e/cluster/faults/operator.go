package faults

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/client"
	"github.com/ha/doozerd/internal/test/e2e/cluster"
)

// The operator does what the manual says, with the programs. After each action, the cluster must equal the model.

// action returns what the operator does as a fault.
func (m *Model) action(name string, do func() error) Fault {
	return Fault{Name: name, Inject: func(s *Site, _ []int) error {
		return inTurn(do, func() error { return m.compareAtOne(teamDir) })
	}}
}

func hasUsers(s *Site) bool { return s.Secrets }

// Actions returns what the operator can do while a quorum works.
func (m *Model) Actions() []Fault {
	return []Fault{
		m.action("files are imported", m.importFiles),
		m.action("a backup is made", m.backUp),
		m.action("the last backup is restored", m.restore),
		m.action("a mistake is undone", m.undoMistake),
		m.action("earlier changes are undone", m.undoEarlier),
		m.action("rights are granted and revoked", m.changeUsers).If(hasUsers),
		m.action("a user restores its own backup", m.restoreAsUser).If(hasUsers),
	}
}

// teamFiles is more than one transaction takes.
const teamFiles = 600

// source writes a file for doozer import, and returns the files that it has for a directory.
func (m *Model) source(dir string, count, size int) (name string, files tree, err error) {
	files = tree{}
	groups := map[string]map[string]string{"0": {}, "1": {}}
	body := m.s.NewName("import") + strings.Repeat(".", size)
	for _, k := range m.s.Rand.Perm(teamFiles)[:count] {
		group, file := fmt.Sprint(k%2), fmt.Sprint("f", k)
		groups[group][file] = body
		files[dir+"/"+group+"/"+file] = body
	}
	maps.DeleteFunc(groups, func(_ string, g map[string]string) bool { return len(g) == 0 })
	text, err := json.Marshal(groups)
	name = filepath.Join(m.s.Dir, "import.json")
	return name, files, errors.Join(err, os.WriteFile(name, text, 0o600))
}

func (m *Model) importFiles() error {
	return m.importCount([]int{3, 200, teamFiles}[m.s.Rand.IntN(3)])
}

func (m *Model) importCount(count int) error {
	name, files, err := m.source(teamDir, count, 20)
	if err != nil {
		return err
	}
	if _, err := m.s.Doozer("import", teamDir, name); err != nil {
		return err
	}
	maps.Copy(m.files, files)
	return m.noteVersion()
}

// noteVersion remembers teamDir for a later undo.
func (m *Model) noteVersion() error {
	return m.s.do("the rev is read", func(ctx context.Context, cl *client.Client) error {
		rev, err := cl.Rev(ctx)
		if err == nil {
			m.versions = append(m.versions, version{rev, m.files.below(teamDir)})
		}
		return err
	})
}

// makeMistake changes teamDir with one command.
func (m *Model) makeMistake() error {
	dir := teamDir + "/0"
	if m.s.Rand.IntN(2) == 0 || len(m.files.below(dir)) == 0 {
		return m.importFiles()
	}
	m.files.replace(dir, nil)
	_, err := m.s.Doozer("del", "-r", dir)
	return err
}

func (m *Model) restore() error {
	if err := m.makeMistake(); err != nil {
		return err
	}
	m.files.replace(teamDir, m.backup.files)
	_, err := m.s.Doozer("restore", "-delete", m.backup.file, dataDir)
	return err
}

// restoreAsUser restores a backup that has only what one user may read. All other files must stay.
func (m *Model) restoreAsUser() error {
	name, err := m.grant(true)
	if err != nil {
		return err
	}
	file, saved := filepath.Join(m.s.Dir, name+".backup"), m.files.below(teamDir)
	if _, err := m.s.doozerAs(m.users[name].token, "backup", file); err != nil {
		return err
	}
	if err := m.makeMistake(); err != nil {
		return err
	}
	m.files.replace(teamDir, saved)
	if _, err := m.s.Doozer("restore", "-delete", file); err != nil {
		return err
	}
	return m.compareAtOne(bulkDir)
}

// commandGap separates two commands for doozer undo, which takes deletes within a second for one.
const commandGap = 1200 * time.Millisecond

// undoMistake undoes the last command. If doozer is not certain where that began, it needs the rev, which it must know.
func (m *Model) undoMistake() error {
	m.s.Pause(commandGap)
	if err := m.noteVersion(); err != nil {
		return err
	}
	before, interruptions := m.versions[len(m.versions)-1], m.s.counted(interruptedCommands)
	if err := m.makeMistake(); err != nil {
		return err
	}
	if m.s.counted(interruptedCommands) == interruptions { // otherwise the mistake took several commands
		_, err := m.s.doozerOnce(m.s.ctx, m.s.Cluster.Secret, "undo", teamDir)
		if err == nil {
			m.files.replace(teamDir, before.files)
			return nil
		}
		if errors.Is(err, errRefused) {
			m.s.Count("undos that asked for a rev")
			if err := m.compareAtOne(teamDir); err != nil {
				return err
			}
		}
	}
	m.files.replace(teamDir, before.files)
	_, err := m.s.Doozer("undo", teamDir, fmt.Sprint(before.rev))
	return err
}

// undoEarlier goes back to a version that may be from before any fault. The undo is exact, or it changes nothing.
func (m *Model) undoEarlier() error {
	if len(m.versions) == 0 {
		return m.importFiles()
	}
	v := m.versions[m.s.Rand.IntN(len(m.versions))]
	if err := m.makeMistake(); err != nil {
		return err
	}
	_, err := m.s.Doozer("undo", teamDir, fmt.Sprint(v.rev))
	if errors.Is(err, errRefused) {
		m.s.Count("undos that were refused")
		return nil
	}
	m.files.replace(teamDir, v.files)
	return err
}

// grant makes a user, and returns its name.
func (m *Model) grant(mayWrite bool) (name string, err error) {
	name, right := m.s.NewName("user"), "-read"
	if mayWrite {
		right = "-write"
	}
	token, err := m.s.Doozer("grant", name, "-new-token", right, teamDir)
	m.users[name] = user{strings.TrimSpace(token), mayWrite}
	return name, err
}

// changeUsers deletes a user and makes two. It also takes a right from the applications that they do not need: none may notice.
func (m *Model) changeUsers() error {
	for _, mayWrite := range []bool{true, false} {
		if _, err := m.grant(mayWrite); err != nil {
			return err
		}
	}
	names := slices.Sorted(maps.Keys(m.users))
	name := names[m.s.Rand.IntN(len(names))]
	m.forget(name)
	for _, args := range [][]string{{"revoke", name}, {"grant", "applications", "-read", "/spare"}, {"revoke", "applications", "-read", "/spare"}} {
		interruptions := m.s.counted(interruptedCommands)
		if _, err := m.s.Doozer(args...); err != nil && m.s.counted(interruptedCommands) == interruptions { // a second revoke finds nothing
			return err
		}
	}
	return m.checkUsers(m.s.intact()[0])
}

const fillerDir = "/filler"

// FullQuota fills the quota. Then an import that does not fit must write nothing, a standby must take over, and grant must work.
func (m *Model) FullQuota(e *Election) Fault {
	inject := func(s *Site, _ []int) error {
		const room = 4 // files of fillers, which are more than one transaction of the import
		large, err := m.fill(512 << 10)
		if err != nil {
			return err
		}
		for _, path := range large[max(0, len(large)-room):] {
			if _, err := s.Doozer("del", path, "-1"); err != nil {
				return err
			}
		}
		if err := m.importTooMuch(); err != nil {
			return err
		}
		for _, size := range []int{512 << 10, 16 << 10, 100} {
			if _, err := m.fill(size); err != nil {
				return err
			}
		}
		if s.Secrets {
			if _, err := m.grant(true); err != nil {
				return err
			}
		}
		if suspended, err := s.isSuspended(); err != nil || suspended {
			return err
		}
		return e.failOver()
	}
	heal := func(s *Site, _ []int) error {
		_, err := s.Doozer("del", "-r", fillerDir)
		return err
	}
	return Fault{Name: "the quota is filled", Inject: inject, Heal: heal}
}

// fill writes files of one size until the quota is reached, and returns their paths.
func (m *Model) fill(size int) (paths []string, err error) {
	body := make([]byte, size)
	err = m.s.do("the quota is reached", func(ctx context.Context, cl *client.Client) error {
		for {
			path := m.s.NewName(fillerDir + "/")
			_, err := cl.Set(ctx, path, client.Missing, body)
			if errors.Is(err, client.ErrNoSpace) {
				return nil
			}
			if err != nil {
				return err
			}
			paths = append(paths, path)
		}
	})
	return paths, err
}

func (m *Model) importTooMuch() error {
	name, _, err := m.source(teamDir, teamFiles, 20_000)
	if err != nil {
		return err
	}
	if _, err := m.s.Doozer("import", teamDir, name); !errors.Is(err, errRefused) || !strings.Contains(err.Error(), "quota") {
		return errors.Join(errors.New("an import that does not fit was not refused"), err)
	}
	if err := m.compareAtOne(teamDir); err != nil {
		return fmt.Errorf("after an import that does not fit: %w", err)
	}
	return nil
}

// Replaced replaces one host by a spare one. The old one is destroyed before, or stopped afterwards.
func Replaced(destroyed bool) Fault {
	f := Fault{Name: "a running host is replaced", Needs: func(s *Site) bool { return s.Spares > 0 }}
	if destroyed {
		f.Name = "a destroyed host is replaced"
	}
	f.Inject = func(s *Site, order []int) error {
		old, spares := order[0], without(cluster.UpTo(s.Cluster.Hosts), order...)
		next := spares[s.Rand.IntN(len(spares))]
		if destroyed {
			s.Kill(old)
		}
		return s.Replace(old, next)
	}
	return f
}

// Replace lets another host take the place of a member, and empties that.
func (s *Site) Replace(old, next int) error {
	s.mu.Lock()
	s.members[slices.Index(s.members, old)] = next
	s.mu.Unlock()
	s.Start(next)
	if _, err := s.Doozer("member", "replace", s.Cluster.Addr(old), s.Cluster.Addr(next)); err != nil {
		return err
	}
	return errors.Join(s.Stop(false, old), s.Empty(old))
}

// Salvaged is the disaster recovery of a durable cluster that has lost a quorum of its volumes.
func Salvaged() Fault {
	salvage := func(s *Site, order []int) error {
		s.Kill(order...)
		best, newest := 0, int64(0)
		for _, n := range Minority.of(order) {
			state, err := cluster.ReadJournal(s.journal(n))
			if err != nil {
				return err
			}
			if state.Rev > newest {
				best, newest = n, state.Rev
			}
		}
		s.allow(Jumped)
		s.tell(func(o observer) { o.givenUp(best) })
		_, err := s.Doozer("salvage", s.journal(best))
		return err
	}
	f := VolumeLost(Quorum).Then(salvage).Named("a quorum loses its volumes, and a journal is salvaged").If(isDurable)
	f.Heal = Start(All)
	return f
}

// Rebuilt is the loss of all volumes. The cluster starts from the last backup.
func (m *Model) Rebuilt() Fault {
	copyBackup := func(s *Site, order []int) error {
		s.mu.Lock()
		s.harm.isNew = true
		s.mu.Unlock()
		if err := run("cp", m.backup.file, s.journal(order[0])); err != nil {
			return err
		}
		s.tell(func(o observer) { o.givenUp(order[0]) })
		return nil
	}
	return VolumeLost(All).Then(copyBackup).Named("all volumes are lost, and the cluster starts from a backup").If(hasJournals)
}
