package cluster

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/test/need"
)

// A copy of all files, those in /ctl included, is restored after the nodes were restarted, in any order of files. The
// entries of dead processes must not become voters again, and must disappear soon.
func TestRestoreOfCtlIsHarmless(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	for _, hosts := range []int{1, 3} {
		for _, order := range []string{"sort", "sort -r"} {
			t.Run(fmt.Sprintf("%d, %s", hosts, order), func(t *testing.T) {
				t.Parallel()
				c := newCluster(t, Options{Hosts: hosts, Flags: testFlags})
				c.sh(t, fmt.Sprintf(`
					all=$(seq %d)
					began() { start $all; voting $all; }
					began
					for path in /app/x /zoo/y; do doozer set $path -1 <<<kept; done
					mkdir copy
					for path in $(doozer find /); do
						[[ $(doozer stat $path) = d* ]] || doozer get $path >copy/${path//\//_}
					done
					for n in $all; do kill -9 $(pid $n); done
					ended $all
					began
					for file in $(cd copy; ls | %s); do
						doozer -timeout 5s set ${file//_/\/} -1 <copy/$file >>restored 2>&1 || echo "$file: $?" >>refused
					done
					[ "$(sort refused)" = "$(cd copy; ls | grep -E '_(addr|level|level4)$' | sed 's/$/: 2/' | sort)" ]
					[ $(grep -c 'would register a process' restored) = ${all##*[^0-9]} ]
					for path in /app/x /zoo/y; do [ "$(doozer get $path)" = kept ]; done
					ids=$(for n in $all; do id $n; done)
					clean() { ! doozer find /ctl | grep -E '/[A-Z2-7]{16}$' | grep -vF "$ids"; }
					eventually clean
					for n in $all; do eventually voter $n; eventually ask $n status; done`, hosts, order))
			})
		}
	}
}

// The commands of the manual for a backup, and to restore it, do what it says.
func TestBackupOfTheManual(t *testing.T) {
	t.Parallel()
	scripts := regexp.MustCompile(`(?m)^ *\$ (doozer (?:backup|restore) )/var/backups/doozer$`).FindAllStringSubmatch(readDoc(t, "backup.md"), -1)
	assert.Equal(t, 2, len(scripts))
	c := newCluster(t, Options{Hosts: 1, Flags: testFlags})
	c.sh(t, `
		start 1
		doozer set /app/a.b/-c -1 <<<one
		doozer set /app/empty -1 </dev/null
		doozer set /ctlx -1 <<<two
		`+scripts[0][1]+`copy
		kill $(pid 1)
		ended 1
		start 1
		`+scripts[1][1]+`copy
		[ "$(doozer get /app/a.b/-c)" = one ]
		[ "$(doozer get /ctlx)" = two ]
		[[ $(doozer stat /app/empty) = *' 0' ]]
		[ "$(doozer find /ctl/node | wc -l)" = 7 ]`)
}

// The host that an import works with dies, and later the one that a delete works with. Both commands go on with another.
func TestImportOutlivesItsServer(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	c := newCluster(t, Options{Hosts: 3, Flags: testFlags})
	c.sh(t, `
		outlives() {
			local before server
			before=$(doozer rev)
			command doozer "$@" & # no function, so $! is the process
			while
				server=$(ss -tnpH | sed -n "s/.* $net\.\([0-9]*\):.* .*pid=$!,.*/\1/p")
				[ -z "$server" ]
			do kill -0 $!; done # until it is connected
			doozer -r $((before + 1000)) wait '/many/**' >/dev/null
			kill -9 $(pid $server)
			ended $server
			wait $!
			start $server
			voting 1 2 3 # the next read may go to any of them
		}
		start 1 2 3
		voting 1 2 3
		mkdir files
		for n in $(seq 3000); do echo $n; done | split -l 1 -a 5 - files/x
		outlives import /many files
		doozer export /many copy
		diff -r files copy
		outlives del -r /many
		! doozer stat /many 2>said
		grep -qx 'No such file or directory: /many' said # on a busy machine, a warning may precede it`)
}
