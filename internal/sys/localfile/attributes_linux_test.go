package localfile

import (
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/bmizerany/assert"
	"golang.org/x/sys/unix"

	"github.com/ha/doozerd/internal/test/need"
)

func TestReplacementKeepsTheACL(t *testing.T) {
	need.Programs(t, "setfacl", "getfacl")
	for _, setUp := range []string{"chmod 600 key; setfacl -m u:0:r key", "chmod 640 key; setfacl -d -m u:0:r ."} {
		t.Chdir(t.TempDir())
		sh := func(line string) string {
			out, err := exec.Command("sh", "-ec", line).CombinedOutput()
			assert.Equal(t, nil, err, string(out))
			return string(out)
		}
		before := sh(": >key; " + setUp + "; getfacl key")
		assert.Equal(t, nil, Replacement{Write: WriteBytes([]byte("new"))}.Replace("key"))
		assert.Equal(t, "new"+before, sh("cat key; getfacl key"), setUp)
	}
}

func TestReplacementKeepsTheLabel(t *testing.T) {
	need.Root(t)
	const name, label = "security.selinux", "system_u:object_r:cert_t:s0\x00"
	file := filepath.Join(t.TempDir(), "key")
	assert.Equal(t, nil, os.WriteFile(file, nil, 0o600))
	if err := unix.Setxattr(file, name, []byte(label), 0); err != nil {
		need.Missing(t, "a file system with security labels")
	}
	assert.Equal(t, nil, Replacement{Write: WriteBytes([]byte("new"))}.Replace(file))
	kept, err := attribute(file, name)
	assert.Equal(t, []any{label, nil}, []any{string(kept), err})
}

func TestReplacementNeedsNoRightToSetTheLabel(t *testing.T) {
	need.Root(t)
	file := filepath.Join(t.TempDir(), "key")
	assert.Equal(t, nil, os.WriteFile(file, nil, 0o600))
	if err := unix.Setxattr(file, "security.SMACK64", []byte("web"), 0); err != nil {
		need.Missing(t, "a file system with security labels")
	}
	runtime.LockOSThread() // the thread without capabilities ends with the test
	var none [2]unix.CapUserData
	assert.Equal(t, nil, unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &none[0]))
	assert.Equal(t, nil, Replacement{Write: WriteBytes([]byte("new"))}.Replace(file))
	body, err := os.ReadFile(file)
	assert.Equal(t, []any{"new", nil}, []any{string(body), err})
}

func TestReplacementOnAShareThatRefusesChanges(t *testing.T) {
	need.Root(t)
	need.Programs(t, "bindfs", "umount")
	disk, share := t.TempDir(), t.TempDir()
	if err := exec.Command("bindfs", "--chmod-deny", "--chown-deny", "-p", "0777", disk, share).Run(); err != nil {
		need.Missing(t, "FUSE")
	}
	defer func() { assert.Equal(t, nil, exec.Command("umount", "-l", share).Run()) }()
	file := filepath.Join(share, "backup")
	assert.Equal(t, nil, os.WriteFile(file, nil, 0o600))
	assert.Equal(t, nil, os.Chown(file, -1, 7)) // only the group may change
	assert.Equal(t, nil, Replacement{Write: WriteBytes([]byte("new"))}.Replace(file))
	body, err := os.ReadFile(file)
	assert.Equal(t, []any{"new", nil}, []any{string(body), err})
}

// The server derives each ACL from the mode, and sets none. The file "shared" has a further entry, which must not be lost.
func TestReplacementAtAnNFSServerThatSetsNoACL(t *testing.T) {
	t.Chdir(t.TempDir())
	defer func() { getxattr, fsetxattr = unix.Getxattr, unix.Fsetxattr }()
	fsetxattr = func(int, string, []byte, int) error { return unix.EOPNOTSUPP }
	getxattr = func(file, name string, value []byte) (int, error) {
		info, err := os.Stat(file)
		if err != nil || name != nfsACL {
			return 0, unix.ENODATA
		}
		acl := info.Mode().String()
		if info.Name() == "shared" {
			acl += " and alice"
		}
		return copy(value, acl), nil
	}
	for file, isReplaced := range map[string]bool{"plain": true, "shared": false} {
		assert.Equal(t, nil, os.WriteFile(file, nil, 0o700))
		err := Replacement{Write: WriteBytes([]byte("new"))}.Replace(file)
		assert.Equal(t, isReplaced, err == nil, file, err)
	}
}

func TestPrivateModeLetsADefaultACLTakeEffect(t *testing.T) {
	need.Programs(t, "setfacl")
	dir := t.TempDir()
	name := filepath.Join(dir, "new", "key")
	assert.Equal(t, os.FileMode(0o600), PrivateMode(name, 0o666))
	assert.Equal(t, nil, exec.Command("setfacl", "-d", "-m", "u:0:r", dir).Run())
	assert.Equal(t, os.FileMode(0o660), PrivateMode(name, 0o666))
}
