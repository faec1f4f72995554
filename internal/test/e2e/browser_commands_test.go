package e2e

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
	"github.com/ha/doozerd/internal/test/e2e/browser"
	"github.com/ha/doozerd/internal/test/need"
)

// pasteAtOtherCluster runs the text of an element in a shell whose DOOZER_URI names a second cluster. The command must set
// path to want in the cluster of the page, and nowhere else.
func (s *site) pasteAtOtherCluster(selector, path, want string) {
	t := s.t
	t.Helper()
	other := startWith(t, Options{})
	otherConn := dial(t, other.Addr)
	ask(t, otherConn, "SET path=%s rev=-1 value=untouched", path)

	element := fmt.Sprintf("document.querySelector(%q)", selector)
	s.wait(element)
	sh := exec.CommandContext(t.Context(), "sh", "-c", eval[string](s, element+".textContent"))
	sh.Dir = t.TempDir()
	sh.Env = append(Environ(), "DOOZER_URI="+other.Addr, "PATH="+filepath.Dir(bins.Doozer))
	s.must(os.WriteFile(filepath.Join(sh.Dir, "FILE"), []byte("from the file"), 0o600))
	out, err := sh.CombinedOutput()
	assert.Equal(t, nil, err, sh.Args, string(out))
	assert.Equal(t, "untouched", ask(t, otherConn, "GET path=%s", path).Value, sh.Args)
	assert.Equal(t, want, ask(t, s.conn, "GET path=%s", path).Value, sh.Args)
}

func TestBrowserSuggestedCommandsNameTheirCluster(t *testing.T) {
	need.Slow(t)
	t.Run("put", func(t *testing.T) {
		s := newSite(t, Options{}, browser.Options{})
		s.show("/")
		s.pasteAtOtherCluster(".welcome pre", "/hello", "world")
	})
	t.Run("set", func(t *testing.T) {
		s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{})
		s.set("/hello", "\xff")
		s.show("/hello")
		s.pasteAtOtherCluster(".no-edit code", "/hello", "from the file")
	})
	// A limit is named before any question, with a command that has none.
	for name, c := range map[string]struct{ page, button, path, want string }{
		"del -r":    {"/many", "#delete-dir", "/many/f0000", ""},
		"long undo": {"/many?rev=", "#undo-dir", "/many/f0000", "old"},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{})
			s.fill("/many", 300, "old")
			url := strings.Replace(c.page, "rev=", fmt.Sprint("rev=", s.rev()), 1)
			s.fill("/many", 300, "new")
			s.show(url)
			s.must(s.page.Click(c.button))
			s.says("dialog", "Use this command instead")
			assert.T(t, !s.offers(confirmButton))
			s.pasteAtOtherCluster("dialog .command code", c.path, c.want)
			s.mayHaveStatus(409)
		})
	}
	for button, name := range map[string]string{"#copy-dir": "cp", "#rename-dir": "mv"} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, Options{Flags: []string{"-web-edit"}}, browser.Options{})
			s.fill("/many", 300, "new")
			s.show("/many")
			s.must(s.page.Click(button))
			s.enter("dialog input", "/other")
			s.says("dialog", "Use this command instead")
			s.pasteAtOtherCluster("dialog .command code", "/other/f0000", "new")
			s.mayHaveStatus(409)
		})
	}
	t.Run("undo", func(t *testing.T) {
		s := newSite(t, Options{}, browser.Options{})
		s.set("/hello", "good")
		ask(t, dial(t, s.node.Addr), "SET path=/hello rev=-1 value=bad")
		s.show("/?history=1")
		s.must(s.page.Click(`[data-key="explain"]`))
		s.pasteAtOtherCluster("dialog .command code", "/hello", "good")
	})
}
