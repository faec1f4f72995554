package main

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

// After a reboot of the host, docker starts only containers whose policy is always or unless-stopped.
func TestContainersStartAfterReboot(t *testing.T) {
	pages, err := filepath.Glob("../../doc/*.md")
	assert.Equal(t, nil, err)
	found := 0
	for _, page := range append(pages, "../../README.md") {
		text, err := os.ReadFile(page)
		assert.Equal(t, nil, err)
		for _, command := range regexp.MustCompile(`docker run -d .*`).FindAllString(string(text), -1) {
			assert.T(t, strings.Contains(command, " --restart unless-stopped "), page, command)
			found++
		}
	}
	assert.T(t, found > 0)
}

// With a limit of 0, Linux still gives the memory and the environment of a process that has crashed to a program such as
// systemd-coredump. Both have secrets.
func TestServicesLeaveNoCoreDump(t *testing.T) {
	units, err := filepath.Glob("../../internal/packages/root/usr/lib/systemd/system/*.service")
	assert.Equal(t, []any{2, nil}, []any{len(units), err})
	for _, unit := range units {
		text, err := os.ReadFile(unit)
		assert.Equal(t, nil, err)
		assert.Equal(t, []string{"LimitCORE=1"}, regexp.MustCompile(`(?m)^LimitCORE=.*$`).FindAllString(string(text), -1), unit)
	}
}

// Linux lists the addresses of the interfaces only by a netlink socket, and a node needs them to find itself in -a.
func TestServiceMayListItsAddresses(t *testing.T) {
	unit, err := os.ReadFile("../../internal/packages/root/usr/lib/systemd/system/doozerd.service")
	assert.Equal(t, nil, err)
	assert.T(t, regexp.MustCompile(`(?m)^RestrictAddressFamilies=.*\bAF_NETLINK\b`).Match(unit))
}

// A new installation is durable.
func TestServiceWaitsForDisks(t *testing.T) {
	text, err := os.ReadFile("../../internal/packages/root/etc/doozer/doozerd.conf")
	assert.Equal(t, nil, err)
	line := regexp.MustCompile(`(?m)^DOOZERD_DISK="(.*)"$`).FindStringSubmatch(string(text))
	assert.T(t, line != nil)
	o := optionsOf(t, append(strings.Fields(line[1]), "-l", "A:8046", "-a", "A:8046")...)
	assert.Equal(t, []any{nil, true}, []any{o.Validate(), o.Durable})
	unit, err := os.ReadFile("../../internal/packages/root/usr/lib/systemd/system/doozerd.service")
	assert.Equal(t, nil, err)
	assert.T(t, strings.Contains(string(unit), " $DOOZERD_OPTIONS $DOOZERD_DISK\n"))
}

// The examples for the service, for containers and for Kubernetes are valid options, and -l is spelled as in the list.
// The settings of the service are the same on all hosts.
func TestInstallationExamples(t *testing.T) {
	const settings = `DOOZERD_OPTIONS="([^"]*)"`
	for _, v := range []struct{ file, options string }{
		{"doc/install.md", settings},
		{"doc/containers.md", `(?s) doozerd (-listen .*?)\n\n`},
		{"internal/packages/root/etc/doozer/doozerd.conf", settings},
		{"doc/compose.yml", `(?s) command: >-\n(.*?) ports:`},
		{"doc/kubernetes.yml", `(?s) args:\n(.*?) volumeMounts:`},
	} {
		text, err := os.ReadFile("../../" + v.file)
		assert.Equal(t, nil, err)
		found := regexp.MustCompile(v.options).FindStringSubmatch(string(text))
		assert.T(t, found != nil, v.file)
		options := strings.NewReplacer("$(POD)", "doozer-2", "#disk", "", " - ", " ", "\\\n", " ").Replace(found[1])
		o := optionsOf(t, strings.Fields(options)...)
		assert.Equal(t, nil, o.Validate())
		assert.Equal(t, v.options != settings, o.Durable, v.file) // the service has DOOZERD_DISK
		assert.Equal(t, 3, len(o.Attach), v.file)
		assert.Equal(t, v.options == settings, o.IsUnnamed, v.file)
		assert.Equal(t, !o.IsUnnamed, slices.Contains(o.Attach, o.Name), v.file)
	}
}
