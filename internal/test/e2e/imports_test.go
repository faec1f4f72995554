package e2e

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/bmizerany/assert"
)

const module = "github.com/ha/doozerd/"

// mayImport lists, for each package, the packages of this module that its code
// imports (tests apart), and no others may be. Arrows go one way:
// cmd → peer, server, web, client → consensus, store, wire.
var mayImport = map[string]string{
	"cmd/doozerd":                "server client store internal/logbuf internal/version cmd/doozerd/internal/daemon internal/memory internal/duration",
	"cmd/doozer":                 "client peer/membership store internal/journal/salvage cmd/doozer/internal/archive cmd/doozer/internal/console cmd/doozer/internal/input cmd/doozer/internal/job cmd/doozer/internal/leased cmd/doozer/internal/oneprocessor cmd/doozer/internal/parallel cmd/doozer/internal/paths cmd/doozer/internal/render cmd/doozer/internal/shell cmd/doozer/internal/transfer internal/journal internal/journal/recorder internal/secret internal/socket internal/version internal/wire internal/resume cmd/doozer/internal/foreign internal/undo internal/etcd/etcdfile internal/access internal/memory cmd/doozer/internal/etcdsource internal/past internal/past/history internal/duration",
	"peer":                       "internal/hooks internal/successor peer/bootstrap peer/codec peer/internal/disks peer/link peer/membership peer/session consensus store internal/boottime internal/logbuf internal/wire internal/version internal/ctl internal/journal/diskmark peer/internal/epoch peer/internal/flow peer/internal/recovery internal/access internal/memory internal/etcd/etcdfile internal/keyspace internal/health internal/journal",
	"peer/session":               "peer/codec store internal/ctl internal/keyspace",
	"peer/bootstrap":             "peer/codec peer/link store internal/ctl peer/internal/recovery",
	"peer/codec":                 "consensus store internal/ctl peer/internal/flow internal/wire internal/keyspace",
	"peer/membership":            "peer/codec consensus store internal/ctl internal/keyspace internal/version",
	"peer/link":                  "internal/logbuf internal/socket internal/wire",
	"server":                     "store internal/logbuf internal/socket internal/wire internal/ctl internal/resume internal/memory internal/access internal/keyspace internal/health internal/past",
	"web":                        "store internal/ctl internal/resume internal/access internal/memory internal/undo internal/etcd/etcdfile internal/keyspace internal/past",
	"client":                     "store internal/boottime internal/socket internal/wire internal/ctl internal/keyspace internal/health",
	"consensus":                  "",
	"store":                      "internal/etcd/etcdfile internal/keyspace",
	"cmd/doozerd/internal/certs": "internal/localfile",
	"internal/logbuf":            "",
	"internal/test/manual":       "",
	"internal/socket":            "",
	"internal/wire":              "",
	"internal/version":           "",
	"internal/test/e2e":          "internal/test/reaper",
	"internal/test/sim":          "peer consensus peer/codec peer/link peer/session store internal/ctl internal/journal internal/journal/diskmark internal/keyspace internal/memory internal/hooks internal/journal/salvage",

	"internal/access":             "store internal/ctl internal/etcd/etcdfile internal/keyspace",
	"internal/keyspace":           "",
	"internal/boottime":           "",
	"internal/hooks":              "internal/journal/diskmark",
	"internal/health":             "",
	"internal/duration":           "",
	"internal/journal":            "store internal/ctl internal/keyspace",
	"internal/etcd":               "store internal/etcd/etcdfile internal/ctl internal/resume internal/socket internal/memory internal/access internal/etcd/level2 internal/etcd/recipepb internal/journal internal/keyspace internal/wire",
	"internal/test/etcdtest":      "store internal/ctl internal/keyspace",
	"internal/etcd/level2":        "internal/ctl internal/etcd/etcdfile internal/keyspace store",
	"internal/etcd/recipepb":      "",
	"internal/etcd/etcdfile":      "",
	"internal/test/isolated":      "internal/test/reaper",
	"internal/localfile":          "",
	"internal/journal/recorder":   "client store internal/journal internal/localfile internal/socket internal/wire internal/ctl internal/journal/diskmark",
	"internal/packages":           "",
	"internal/ctl":                "",
	"internal/journal/salvage":    "store internal/ctl internal/journal internal/journal/diskmark internal/journal/loader internal/journal/recorder internal/localfile internal/successor",
	"internal/journal/diskmark":   "internal/localfile",
	"cmd/doozerd/internal/daemon": "client internal/successor cmd/doozerd/internal/certs cmd/doozerd/internal/discovery internal/etcd internal/journal/recorder internal/logbuf internal/secret internal/socket internal/version internal/wire peer peer/link server store web internal/ctl internal/journal/diskmark internal/journal/loader internal/resume internal/memory internal/journal internal/past",
	"internal/journal/loader":     "internal/ctl internal/journal internal/journal/diskmark internal/journal/recorder internal/localfile store",
	"internal/test/need":          "",
	"internal/test/reaper":        "",
	"internal/resume":             "store",
	"peer/internal/recovery":      "consensus internal/ctl peer/codec peer/membership store",
	"peer/internal/flow":          "",
	"peer/internal/epoch":         "internal/ctl peer/codec store",
	"peer/internal/disks":         "internal/ctl peer/internal/epoch internal/wire peer/codec peer/membership store",
	"internal/successor":          "internal/ctl peer/membership store",
	"internal/memory":             "",
	"internal/undo":               "store internal/etcd/etcdfile internal/keyspace",
	"cmd/doozer/internal/rights":  "client store internal/access internal/wire",
	"internal/past":               "store internal/ctl internal/etcd/etcdfile internal/journal internal/keyspace internal/localfile internal/undo",
	"internal/past/history":       "client store internal/ctl internal/journal internal/journal/recorder internal/localfile internal/past internal/wire",
	"internal/secret":             "",

	"cmd/doozerd/internal/discovery": "client store internal/socket",
	"internal/test/testnode":         "peer server store",

	"cmd/doozer/internal/archive":      "client store cmd/doozer/internal/console cmd/doozer/internal/input internal/journal internal/etcd/etcdfile internal/keyspace internal/access",
	"cmd/doozer/internal/console":      "",
	"cmd/doozer/internal/foreign":      "cmd/doozer/internal/console cmd/doozer/internal/input cmd/doozer/internal/paths internal/etcd/etcdfile internal/keyspace",
	"cmd/doozer/internal/input":        "cmd/doozer/internal/console internal/wire",
	"cmd/doozer/internal/job":          "client cmd/doozer/internal/console cmd/doozer/internal/leased cmd/doozer/internal/shell internal/ctl store",
	"cmd/doozer/internal/leased":       "internal/boottime cmd/doozer/internal/console",
	"cmd/doozer/internal/oneprocessor": "",
	"cmd/doozer/internal/parallel":     "",
	"cmd/doozer/internal/paths":        "store internal/etcd/etcdfile",
	"cmd/doozer/internal/render":       "client store cmd/doozer/internal/console cmd/doozer/internal/input cmd/doozer/internal/paths cmd/doozer/internal/shell internal/localfile internal/access cmd/doozer/internal/rights",
	"cmd/doozer/internal/shell":        "cmd/doozer/internal/console",
	"cmd/doozer/internal/etcdsource":   "internal/access internal/keyspace",
	"cmd/doozer/internal/transfer":     "client peer/membership store cmd/doozer/internal/archive cmd/doozer/internal/console cmd/doozer/internal/foreign cmd/doozer/internal/input cmd/doozer/internal/parallel cmd/doozer/internal/paths cmd/doozer/internal/shell internal/journal internal/localfile internal/ctl internal/etcd/etcdfile internal/wire internal/keyspace internal/access cmd/doozer/internal/rights internal/memory internal/undo cmd/doozer/internal/etcdsource",

	"internal/test/sim/simulate": "internal/test/sim",
	"internal/test/sim/mutate":   "",

	"internal/test/e2e/raw":                "",
	"internal/test/e2e/report":             "internal/test/e2e",
	"internal/test/e2e/browser":            "",
	"internal/test/e2e/scripts":            "",
	"internal/test/e2e/screenshots":        "internal/test/e2e internal/test/e2e/browser internal/test/e2e/raw",
	"internal/test/e2e/cluster":            "client internal/test/e2e internal/test/e2e/raw internal/journal internal/test/need internal/test/reaper",
	"internal/test/e2e/cluster/faults":     "client internal/boottime internal/ctl internal/journal internal/journal/recorder internal/test/e2e internal/test/e2e/cluster internal/test/need",
	"internal/test/e2e/cluster/upgrade":    "",
	"internal/test/e2e/cluster/procedures": "",
	"internal/test/e2e/bench":              "client store internal/test/e2e internal/test/e2e/browser internal/test/e2e/raw internal/test/e2e/report internal/access internal/wire",

	"internal/test/compare/differential": "internal/test/e2e internal/test/e2e/cluster",
	"internal/test/compare/etcdclient":   "",
	"internal/test/compare/migration":    "",
	"internal/test/compare/faultrun":     "internal/test/e2e internal/test/e2e/cluster internal/test/e2e/cluster/faults",
	"internal/test/compare/figures":      "client internal/test/e2e internal/test/e2e/cluster internal/test/e2e/cluster/faults internal/test/e2e/report internal/journal",
}

// mayRequire lists the modules that go.mod may name, the indirect ones below: all of them are in the module graph of each program that
// imports package client. What only internal/test/compare needs, such as the client libraries of other servers, is in the go.mod there.
const mayRequire = `
github.com/anishathalye/porcupine github.com/bmizerany/assert github.com/chromedp/cdproto github.com/chromedp/chromedp
github.com/grpc-ecosystem/grpc-gateway/v2 github.com/kr/pretty github.com/prometheus/client_golang github.com/rogpeppe/go-internal
go.etcd.io/etcd/api/v3 golang.org/x/net golang.org/x/sync golang.org/x/sys golang.org/x/text google.golang.org/grpc
github.com/golang/protobuf google.golang.org/protobuf pgregory.net/rapid github.com/KimMachineGun/automemlimit
github.com/magiconair/properties github.com/pelletier/go-toml/v2 go.yaml.in/yaml/v3 gopkg.in/ini.v1 github.com/cespare/xxhash/v2

github.com/BurntSushi/toml github.com/beorn7/perks github.com/go-json-experiment/json
github.com/kr/text github.com/munnerz/goautoneg github.com/pbnjay/memory github.com/prometheus/client_model
github.com/prometheus/common github.com/prometheus/procfs golang.org/x/exp/typeparams golang.org/x/mod golang.org/x/tools
google.golang.org/genproto/googleapis/api google.golang.org/genproto/googleapis/rpc honnef.co/go/tools
`

// pure is the part of the standard library that consensus, store and peer/internal/recovery may use:
// no network, no files, no clock, no randomness of its own, no log. Nor do they
// start goroutines.
const pure = "bytes cmp container/heap encoding/binary encoding/hex errors fmt iter maps math math/bits slices sort strconv strings " +
	"sync sync/atomic unicode/utf8 unsafe time math/rand/v2"

// harmless is what they may use of packages that also hold a clock and a source of randomness: the types of what
// is handed to them.
var harmless = map[string]string{
	"time": "Duration ParseDuration Time UnixMilli Nanosecond Microsecond Millisecond Second Minute Hour",
	"rand": "Rand",
}

// listed is what `go list -json` says of a package.
type listed struct {
	ImportPath string
	Dir        string
	GoFiles    []string
	Imports    []string
}

func TestImports(t *testing.T) {
	for _, p := range listPackages(t) {
		name := strings.TrimPrefix(p.ImportPath, module)
		t.Run(name, func(t *testing.T) {
			allowed, known := mayImport[name]
			assert.T(t, known, "a package without a rule: say what it may import")
			isPure := slices.Contains([]string{"consensus", "store", "peer/internal/recovery", "peer/internal/epoch", "peer/internal/disks", "internal/successor", "internal/keyspace"}, name)
			for _, i := range p.Imports {
				if ours, ok := strings.CutPrefix(i, module); ok {
					assert.T(t, slices.Contains(strings.Fields(allowed), ours), "imports "+ours)
					continue
				}
				assert.T(t, !isPure || slices.Contains(strings.Fields(pure), i), "imports "+i)
			}
			for _, i := range strings.Fields(allowed) {
				assert.T(t, slices.Contains(p.Imports, module+i), "does not import "+i+": take that out of the rule")
			}
			for _, file := range p.GoFiles {
				if isPure {
					assert.Equal(t, []string(nil), impurities(t, filepath.Join(p.Dir, file)))
				}
			}
		})
	}
}

func TestRequirements(t *testing.T) {
	product, compare := requirements(t, "../../.."), requirements(t, "../compare")
	for path := range product {
		assert.T(t, slices.Contains(strings.Fields(mayRequire), path), "go.mod requires "+path)
	}
	for path, version := range compare {
		if ours, ok := product[path]; ok { // otherwise go.work builds the programs with other versions than go.mod has
			assert.Equal(t, ours, version, "internal/test/compare/go.mod requires another version of "+path)
		}
	}
}

// requirements returns the versions of the modules that the go.mod in a folder requires.
func requirements(t *testing.T, dir string) map[string]string {
	t.Helper()
	out, err := exec.Command("go", "mod", "edit", "-json", filepath.Join(dir, "go.mod")).Output()
	assert.Equal(t, nil, err)
	var file struct {
		Require []struct{ Path, Version string }
	}
	assert.Equal(t, nil, json.Unmarshal(out, &file))
	versions := map[string]string{}
	for _, r := range file.Require {
		versions[r.Path] = r.Version
	}
	return versions
}

// impurities returns where a file starts goroutines, and what it uses of the packages in harmless beyond what is listed there.
func impurities(t *testing.T, file string) (found []string) {
	t.Helper()
	files := token.NewFileSet()
	parsed, err := parser.ParseFile(files, file, nil, parser.SkipObjectResolution)
	assert.Equal(t, nil, err)
	ast.Inspect(parsed, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.GoStmt:
			found = append(found, "go statement at "+files.Position(n.Pos()).String())
		case *ast.SelectorExpr:
			pkg, _ := n.X.(*ast.Ident)
			if pkg != nil && harmless[pkg.Name] != "" && !slices.Contains(strings.Fields(harmless[pkg.Name]), n.Sel.Name) {
				found = append(found, pkg.Name+"."+n.Sel.Name)
			}
		}
		return true
	})
	return found
}

func listPackages(t *testing.T) (packages []listed) {
	t.Helper()
	out, err := exec.Command("go", "list", "-json=ImportPath,Dir,GoFiles,Imports", module+"...").Output()
	assert.Equal(t, nil, err)
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listed
		assert.Equal(t, nil, decoder.Decode(&p))
		packages = append(packages, p)
	}
	return packages
}
