// Package packages has the sources of what users install: archives, Debian packages and container images. The tests
// install them.
package packages

import (
	"debug/buildinfo"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/internal/test/reaper"
	"github.com/ha/doozerd/internal/version"
)

// What the script build has made for this machine.
var (
	programs e2e.Binaries
	archive  string
	deb      string
)

func TestMain(m *testing.M) { os.Exit(runTests(m)) }

func runTests(m *testing.M) int {
	if !need.SlowTestsRun() {
		return 0
	}
	reaper.Supervise()
	if _, err := exec.LookPath("dpkg-deb"); err != nil {
		if err := need.Report("the program dpkg-deb, which builds the packages"); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return 1
		}
		return 0
	}
	dir, err := os.MkdirTemp("", "doozer-packages-")
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	defer os.RemoveAll(dir)
	bin := filepath.Join(dir, "bin")
	if programs, err = e2e.Build(bin); err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	build := exec.Command("./build", version.Version, "linux/"+runtime.GOARCH, bin, dir)
	build.Env = append(os.Environ(), "DPKG_DEB_COMPRESSOR_TYPE=none")
	if out, err := build.CombinedOutput(); err != nil {
		fmt.Fprintf(os.Stderr, "%v\n%s", err, out)
		return 1
	}
	archive = filepath.Join(dir, fmt.Sprintf("doozerd-%s-linux-%s.tar.gz", version.Version, runtime.GOARCH))
	deb = filepath.Join(dir, fmt.Sprintf("doozerd_%s_%s.deb", version.Version, runtime.GOARCH))
	return m.Run()
}

// run returns what a command prints.
func run(t *testing.T, command string, args ...string) string {
	t.Helper()
	out, err := exec.Command(command, args...).CombinedOutput()
	if err != nil {
		t.Fatalf("%s %q: %v\n%s", command, args, err, out)
	}
	return string(out)
}

func TestArchive(t *testing.T) {
	need.Programs(t, "man")
	dir := t.TempDir()
	run(t, "tar", "-C", dir, "-xzf", archive)
	dir = filepath.Join(dir, strings.TrimSuffix(filepath.Base(archive), ".tar.gz"))
	for _, program := range []string{"doozerd", "doozer"} {
		assert.Equal(t, program+" "+version.Full()+"\n", run(t, filepath.Join(dir, program), "-v"))
		run(t, "man", "-l", filepath.Join(dir, "man", program+".1"))
	}
	for _, shell := range []string{"bash", "zsh", "fish"} {
		script, err := os.ReadFile(filepath.Join(dir, "completion", "doozer."+shell))
		assert.Equal(t, nil, err)
		assert.Equal(t, run(t, programs.Doozer, "completion", shell), string(script))
	}
	checkLicences(t, filepath.Join(dir, "LICENSE"))
	checkLinks(t, dir, "README.md")
	checkLinks(t, dir, "doc/*.md")
	checkLinks(t, dir, "doc/dev/*.md")
}

// checkLicences checks that a file has our licence, that of Go, and a section for each module in the programs.
func checkLicences(t *testing.T, file string) {
	t.Helper()
	text := run(t, "cat", file)
	assert.T(t, strings.HasPrefix(text, run(t, "cat", "../../LICENSE")))
	assert.T(t, strings.Contains(text, "\nGo: LICENSE\n") && strings.Contains(text, "The Go Authors"))
	for _, program := range []string{programs.Doozerd, programs.Doozer} {
		info, err := buildinfo.ReadFile(program)
		assert.T(t, err == nil && len(info.Deps) > 0, program, err)
		for _, module := range info.Deps {
			assert.T(t, strings.Contains(text, "\n"+module.Path+" "+module.Version+": LICENSE"), module.Path)
		}
	}
}

// A Go from a distribution has its licence outside GOROOT.
func TestLicencesWithAPackagedGo(t *testing.T) {
	dir := t.TempDir()
	packagedGo, file := filepath.Join(dir, "go"), filepath.Join(dir, "licences")
	script := "#!/bin/sh\nif [ \"$*\" = 'env GOROOT' ]; then dirname \"$0\"; else exec go \"$@\"; fi\n"
	assert.Equal(t, nil, os.WriteFile(packagedGo, []byte(script), 0o755))
	run(t, "sh", "-c", `GO=$1 ./licences >"$2"`, "sh", packagedGo, file)
	checkLicences(t, file)
}

// With a directory vendor, Go names no directory for a module.
func TestLicencesOfVendoredModules(t *testing.T) {
	dir := t.TempDir()
	run(t, "sh", "-ec", `
		cd ../..
		cp -R LICENSE go.mod go.sum client cmd consensus internal peer server store web "$0"
		cd "$0"
		GOWORK=off go mod vendor
		internal/packages/licences >licences`, dir)
	checkLicences(t, filepath.Join(dir, "licences"))
}

var link = regexp.MustCompile(`\]\(([^)#]+)[^)]*\)`)

// checkLinks checks that all links of the pages to other files lead somewhere.
func checkLinks(t *testing.T, dir, pages string) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, pages))
	assert.Equal(t, nil, err)
	links := 0
	for _, file := range files {
		text, err := os.ReadFile(file)
		assert.Equal(t, nil, err)
		for _, l := range link.FindAllStringSubmatch(string(text), -1) {
			if strings.HasPrefix(l[1], "https://") {
				continue
			}
			links++
			if _, err := os.Stat(filepath.Join(filepath.Dir(file), l[1])); err != nil {
				t.Errorf("%s: %v", filepath.Base(file), err)
			}
		}
	}
	assert.T(t, links > 0, "no links in "+pages)
}

// checkIndex checks that the index of the manual in dir leads to each page for users.
func checkIndex(t *testing.T, dir string) {
	index := run(t, "cat", filepath.Join(dir, "README.md"))
	pages, err := filepath.Glob(filepath.Join(dir, "*.md"))
	assert.Equal(t, nil, err)
	for _, page := range pages {
		name := filepath.Base(page)
		assert.T(t, name == "README.md" || strings.Contains(index, "]("+name+")"), "not in the index: "+name)
	}
}

// A debian is the root directory of a minimal Debian.
type debian string

func newDebian(t *testing.T) debian {
	t.Helper()
	need.Root(t)
	need.Programs(t, "mmdebstrap", "chroot", "systemd-analyze")
	const files = "../../bin/debian-systemd.tar"
	run(t, "../../.ci/debian", files)
	root := t.TempDir()
	run(t, "tar", "-C", root, "-xf", files)
	return debian(root)
}

func (d debian) path(name string) string { return filepath.Join(string(d), name) }

// sh runs a shell command there, and returns what it prints.
func (d debian) sh(t *testing.T, script string) string {
	t.Helper()
	return run(t, "chroot", string(d), "env", "-i", "PATH=/usr/sbin:/usr/bin:/sbin:/bin", "sh", "-ec", script)
}

// install installs a package file.
func (d debian) install(t *testing.T, file string) string {
	t.Helper()
	run(t, "cp", file, d.path("doozerd.deb"))
	defer os.Remove(d.path("doozerd.deb"))
	return d.sh(t, "dpkg --install /doozerd.deb </dev/null") // a prompt makes it fail
}

const (
	config   = "/etc/doozer/doozerd.conf"
	template = "/usr/share/doozerd/doozerd.conf"
)

func TestDebianPackage(t *testing.T) {
	d := newDebian(t)
	said := d.install(t, deb)
	assert.T(t, strings.Contains(said, "Set its addresses in "+config), said)
	assert.Equal(t, "600 root\n", d.sh(t, "stat -c '%a %U' "+config))
	assert.Equal(t, "-journal /var/lib/doozer/journal -durable\n", d.sh(t, ". "+config+"; echo $DOOZERD_DISK"))
	assert.Equal(t, "doozer\n", d.sh(t, "id -un doozer"))
	assert.Equal(t, "doozerd "+version.Full()+"\n", d.sh(t, "doozerd -v"))
	for _, file := range []string{"man/man1/doozer.1.gz", "man/man1/doozerd.1.gz", "bash-completion/completions/doozer",
		"zsh/vendor-completions/_doozer", "fish/vendor_completions.d/doozer.fish", "doc/doozerd/copyright"} {
		_, err := os.Stat(d.path("/usr/share/" + file))
		assert.Equal(t, nil, err)
	}
	checkLinks(t, d.path("/usr/share/doc/doozerd"), "*.md")
	checkIndex(t, d.path("/usr/share/doc/doozerd"))
	checkLicences(t, d.path("/usr/share/doc/doozerd/copyright"))
	t.Run("units", func(t *testing.T) { checkUnits(t, d) })
	t.Run("start", func(t *testing.T) { checkStart(t, d) })

	const data = "/var/lib/doozer/journal"
	d.sh(t, "echo 'DOOZER_RWSECRET=ours' >>"+config+"; install -D /dev/null "+data)
	d.install(t, nextRelease(t))
	assert.Equal(t, "next\n", d.sh(t, "dpkg-query --show --showformat='${Version}\\n' doozerd | sed 's/.*+//'"))
	assert.Equal(t, "DOOZER_RWSECRET=ours\n", d.sh(t, "tail -n 1 "+config))
	assert.Equal(t, "600 root\n", d.sh(t, "stat -c '%a %U' "+config))

	d.sh(t, "dpkg --remove doozerd")
	assert.Equal(t, config+"\n"+data+"\n", d.sh(t, "! command -v doozerd; ls "+config+" "+data))
	d.sh(t, "dpkg --purge doozerd")
	assert.Equal(t, "", d.sh(t, "find / -xdev -path '*doozer*'"))
}

// The script runs as nobody, who can no more remove the directory than root can remove a mount point.
func TestPurgeFailsIfDataMayRemain(t *testing.T) {
	d := newDebian(t)
	run(t, "install", "debian/postrm", d.path("/postrm"))
	const purge = "; setpriv --reuid=nobody /postrm purge 2>/said && echo purged || echo failed"
	assert.Equal(t, "purged\n", d.sh(t, "chmod 755 /; mkdir -m 755 /var/lib/doozer"+purge))
	assert.Equal(t, "failed\n", d.sh(t, "touch /var/lib/doozer/journal"+purge))
	assert.Equal(t, "failed\n", d.sh(t, "chmod 700 /var/lib/doozer"+purge), "the directory cannot be listed")
}

// An unattended upgrade asks nothing. It keeps edited settings, and replaces those that nobody has edited. It turns
// no option on.
func TestUpgradeOfReleasedPackages(t *testing.T) {
	d := newDebian(t)
	for _, release := range []string{"ec746590", "deef122c"} {
		old := releasedPackage(t, release)
		for _, edited := range []bool{true, false} {
			d.install(t, old)
			const want = "/wanted"
			d.sh(t, "sed 's/^DOOZERD_DISK=/#&/' >"+want+" <<'END'\n"+run(t, "cat", "root"+config)+"END")
			if edited {
				d.sh(t, "echo DOOZER_RWSECRET=ours >>"+config+"; cp "+config+" "+want)
			}
			d.install(t, deb)
			assert.Equal(t, d.sh(t, "cat "+want), d.sh(t, "cat "+config), release, edited)
			assert.Equal(t, config+" 600 root\n", d.sh(t, "stat -c '%n %a %U' /etc/doozer/*"), release, edited)
			d.sh(t, "dpkg --purge doozerd; test ! -e /etc/doozer")
		}
	}
}

// releasedPackage returns a package with only the conffiles of a release.
func releasedPackage(t *testing.T, release string) string {
	t.Helper()
	dir := t.TempDir()
	run(t, "sh", "-ec", `
		cp -R "testdata/$0" "$1/root"
		cd "$1/root"
		mkdir DEBIAN
		chmod -R u=rwX,go=rX .
		chmod 600 etc/doozer/doozerd.conf
		find etc -type f -printf '/%p\n' >DEBIAN/conffiles
		printf 'Package: doozerd\nVersion: 1.2.0\nArchitecture: all\nMaintainer: none\nDescription: old\n' >DEBIAN/control
		dpkg-deb -Znone --root-owner-group --build . ../old.deb`, release, dir)
	return filepath.Join(dir, "old.deb")
}

// nextRelease returns a package of a later release with another configuration file.
func nextRelease(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	run(t, "dpkg-deb", "--raw-extract", deb, dir)
	run(t, "sed", "-i", "s/^Version: .*/&+next/", filepath.Join(dir, "DEBIAN/control"))
	run(t, "sed", "-i", "1i # The next release has another text.", filepath.Join(dir, template))
	next := filepath.Join(t.TempDir(), "next.deb")
	run(t, "dpkg-deb", "-Znone", "--root-owner-group", "--build", dir, next)
	return next
}

// checkUnits lets systemd check the units. The units that those need come from this machine.
func checkUnits(t *testing.T, d debian) {
	const units = "/usr/lib/systemd/system"
	run(t, "cp", "-R", "--no-clobber", units+"/.", d.path(units))
	names := []string{"doozerd.service", "doozer-journal.service"}
	assert.Equal(t, "", run(t, "systemd-analyze", append([]string{"verify", "--man=no", "--root=" + string(d)}, names...)...))
	for _, unit := range names {
		run(t, "systemd-analyze", "security", "--offline=yes", "--threshold=30", d.path(units+"/"+unit)) // 3.0 of 10
	}

	// A node is ready only with a quorum, which other hosts of a rolling restart rely on. The boot must not wait for that.
	run(t, "systemctl", "--root="+string(d), "enable", "doozerd.service")
	dump := run(t, "env", "SYSTEMD_LOG_LEVEL=debug", "systemd-analyze", "verify", "--man=no", "--root="+string(d), "multi-user.target")
	run(t, "systemctl", "--root="+string(d), "disable", "doozerd.service")
	assert.T(t, strings.Contains(dump, "Wants: doozerd.service"), "the target does not start the service")
	assert.T(t, !strings.Contains(dump, "After: doozerd.service"), "the target waits for the service")
	assert.T(t, strings.Contains(run(t, "cat", d.path(units+"/doozerd.service")), "\nType=notify\n"))
}

// The service must not create a cluster of its own because its addresses are missing.
func checkStart(t *testing.T, d debian) {
	for _, v := range []struct {
		command string // without the program
		starts  bool
	}{
		{"", false},
		{"-w false", false},
		{"-l A:8046", false},
		{"-a A:8046", false},
		{"-listen A:8046 -a A:8046", false},
		{"-l A:8046 -a A:8046", true},
		{"-a A,B,C", true},
		{"-a=A -w false --a B", true},
		{"-web-name A,B -a A", false},
		{"--l=A:8046 -w false --a=A:8046", true},
		{"-l A:8046 -b doozer:?ca=B", true},
	} {
		want := "78\n"
		if v.starts {
			want = "doozerd " + version.Full() + "\n0\n"
		}
		assert.Equal(t, want, d.sh(t, "/usr/lib/doozerd/start "+v.command+" -v 2>/said && echo 0 || echo $?"), v.command)
		said, err := os.ReadFile(d.path("/said"))
		assert.Equal(t, nil, err)
		assert.Equal(t, v.starts, !strings.Contains(string(said), "set DOOZERD_OPTIONS in "+config), v.command)
	}
	assert.Equal(t, "doozerd "+version.Full()+"\n", d.sh(t, "DOOZER_BOOT_URI='doozer:?ca=B' /usr/lib/doozerd/start -l A:8046 -v"))
}

// The programs run with nothing else than the files of the image, and as its user. Writes can wait for the disk.
func TestImage(t *testing.T) {
	need.Root(t)
	text, err := os.ReadFile("Dockerfile")
	assert.Equal(t, nil, err)
	lines := strings.Split(string(text), "\n")
	last := lines[slices.Index(lines, "FROM scratch"):]
	root := t.TempDir()
	assert.Equal(t, nil, os.Chmod(root, 0o755))
	var user string
	var entry []string
	for _, line := range last {
		words := strings.Fields(line)
		switch {
		case strings.HasPrefix(line, "COPY --from=build /src/bin/ "):
			dir := filepath.Join(root, words[3])
			run(t, "install", "-D", "-t", dir, programs.Doozerd, programs.Doozer)
		case strings.HasPrefix(line, "COPY --from=build /copyright "):
			made := regexp.MustCompile(`(\S+) >/copyright`).FindStringSubmatch(string(text))
			run(t, "sh", "-ec", `mkdir -p "$1"; "../../$0" >"$1/copyright"`, made[1], filepath.Join(root, words[3]))
		case strings.HasPrefix(line, "COPY --from=build --chown="):
			dir := filepath.Join(root, words[4])
			run(t, "install", "-d", dir)
			run(t, "chown", strings.TrimPrefix(words[2], "--chown="), dir)
		case strings.HasPrefix(line, "USER "):
			user = words[1]
		case strings.HasPrefix(line, "ENTRYPOINT "):
			assert.Equal(t, nil, json.Unmarshal([]byte(strings.TrimPrefix(line, "ENTRYPOINT ")), &entry))
		}
	}
	assert.Equal(t, 1, len(entry))
	checkLicences(t, filepath.Join(root, "usr/share/doc/doozerd/copyright"))
	script := filepath.Join(t.TempDir(), "doozerd")
	container := fmt.Sprintf("#!/bin/sh\nexec chroot --userspec=%s %s %s -journal /var/lib/doozer/journal -durable \"$@\"\n", user, root, entry[0])
	assert.Equal(t, nil, os.WriteFile(script, []byte(container), 0o755))
	n, err := e2e.Binaries{Doozerd: script}.Start(e2e.Options{})
	assert.Equal(t, nil, err)
	t.Cleanup(func() { n.Kill() })
	run(t, "chroot", "--userspec="+user, root, "/usr/bin/doozer", "-a", "doozer:?ca="+n.Addr, "put", "/x", "is on the disk")
	assert.Equal(t, nil, n.Stop())
}
