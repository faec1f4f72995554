// Command mutate shows that the simulation can fail. It breaks one rule at a time in a copy of the source, and simulates
// clusters until one fails.
//
//	mutate [-seeds 10000] [-only TEXT]       break each rule, or those whose text contains this
//
// It ends with status 1 if neither the simulation nor the tests of the package notice a mutation.
package main

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
)

func main() {
	seeds := flag.Int("seeds", 10000, "how many seeds to try for each rule; a rule that belongs to a drill runs only the seeds of that drill")
	only := flag.String("only", "", "break only rules whose text contains this")
	flag.Parse()
	err := breakRules(*only, *seeds)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func breakRules(only string, seeds int) error {
	work, err := os.MkdirTemp("", "mutate")
	if err != nil {
		return err
	}
	defer os.RemoveAll(work)
	tried, found := 0, map[finder]int{}
	for _, m := range mutations {
		if !strings.Contains(m.rule, only) {
			continue
		}
		verdict, by, err := m.try(".", work, seeds)
		if err != nil {
			return err
		}
		tried++
		found[by]++
		fmt.Printf("%-72s %s\n", m.rule, verdict)
	}
	fmt.Printf("%d rules broken: the simulation noticed %d, only tests %d, nothing %d\n", tried, found[bySimulation], found[byTest], found[byNothing])
	if found[byNothing] > 0 {
		return fmt.Errorf("%d mutations survived", found[byNothing])
	}
	return nil
}

// finder is what noticed a mutation.
type finder int

const (
	byNothing finder = iota
	bySimulation
	byTest
)

var (
	failedSeed = regexp.MustCompile(`seed (\d+) .*?: FAILED: (.*?) \(\d+ instances`)
	seedsRun   = regexp.MustCompile(`(?m)^(\d+) seeds, \d+ failures$`)
	failedTest = regexp.MustCompile(`--- FAIL: (\w+)`)
)

// try returns what notices the mutation, and after how many clusters. It runs the tests of the package only if no
// cluster fails.
func (m mutation) try(top, work string, seeds int) (verdict string, by finder, err error) {
	program, overlay, err := m.build(top, work)
	if err != nil {
		return "", byNothing, err
	}
	out, _ := exec.Command(program, "-seeds", fmt.Sprint(seeds), "-only", m.only, "-until").Output() // the output has all that the exit status says
	failed, ran := failedSeed.FindSubmatch(out), seedsRun.FindSubmatch(out)
	if failed != nil && ran != nil {
		return fmt.Sprintf("%s clusters: %.90s", ran[1], failed[2]), bySimulation, nil
	}
	for _, c := range m.changes {
		tests := []string{"test", "-overlay", overlay, "./" + path.Clean(c.pkg)}
		if strings.HasPrefix(c.pkg, "peer/") {
			tests = append(tests, "./peer") // tests of whole nodes hold what their parts do
		}
		test := exec.Command("go", tests...)
		test.Dir = top
		test.Env = append(os.Environ(), "RAPID_NOFAILFILE=1") // a failure shows a fault of the mutation, not of the source
		out, _ := test.CombinedOutput()
		if name := failedTest.FindSubmatch(out); name != nil {
			return fmt.Sprintf("not by seeds 1 to %d, but by %s", seeds, name[1]), byTest, nil
		}
	}
	return "SURVIVED", byNothing, nil
}

// build builds the simulation with the mutation. It returns the program, and the overlay for go test.
func (m mutation) build(top, work string) (program, overlay string, err error) {
	if top, err = filepath.Abs(top); err != nil {
		return "", "", err
	}
	sources, err := m.apply(top)
	if err != nil {
		return "", "", err
	}
	replace := map[string]string{}
	for file, source := range sources {
		changed := filepath.Join(work, strings.ReplaceAll(file, "/", "_"))
		if err := os.WriteFile(changed, []byte(source), 0o600); err != nil {
			return "", "", err
		}
		replace[filepath.Join(top, file)] = changed
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", "", err
	}
	program, overlay = filepath.Join(work, "simulate"), filepath.Join(work, "overlay.json")
	if err := os.WriteFile(overlay, text, 0o600); err != nil {
		return "", "", err
	}
	build := exec.Command("go", "build", "-ldflags=-s -w", "-overlay", overlay, "-o", program, "./internal/test/sim/simulate")
	build.Dir = top
	if out, err := build.CombinedOutput(); err != nil {
		return "", "", fmt.Errorf("%s: the mutation does not compile: %s", m.rule, out)
	}
	return program, overlay, nil
}
