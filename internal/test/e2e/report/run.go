package report

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ha/doozerd/internal/test/e2e"
)

// A Part is a group of figures that are measured together.
type Part struct {
	Name    string
	Title   string
	Measure func(*Run) error
}

// A Run is one run of a program that measures.
type Run struct {
	Bins       e2e.Binaries
	figures    map[string]Figure // of the current part
	rows       map[string]int    // that the document has for the current part; nil without a document
	printsOnly bool              // see PrintOnly
}

// Add prints a figure, and keeps it for the document.
func (r *Run) Add(f Figure) {
	if !r.printsOnly {
		r.figures[f.What] = f
	}
	fmt.Println(f.Markdown())
}

// Wants reports whether a figure with this text in its name must be measured. A run for a document needs only its rows.
func (r *Run) Wants(text string) bool {
	for name := range r.rows {
		if strings.Contains(name, text) {
			return true
		}
	}
	return r.rows == nil
}

// PrintOnly keeps the figures of the current part out of the document, and prints the reason.
func (r *Run) PrintOnly(reason string) {
	r.printsOnly = true
	fmt.Println(reason)
}

// Main is the main function of a program that measures. If profile is set, there is the option -profile: it calls profile, which writes
// CPU profiles into dir.
func Main(program string, parts []Part, profile func(r *Run, dir string) error) {
	var names []string
	for _, p := range parts {
		names = append(names, p.Name)
	}
	out := flag.String("o", "-", "measure the rows of this document, and write them into it; - prints all figures")
	only := flag.String("only", "", "measure only these parts, separated by commas: "+strings.Join(names, ", "))
	profiles := new(string)
	if profile != nil {
		flag.StringVar(profiles, "profile", "", "write CPU profiles of nodes under load into this directory, and measure nothing")
	}
	flag.Parse()
	err := e2e.WithPrograms(func(bins e2e.Binaries) error {
		r := &Run{Bins: bins}
		if *profiles != "" {
			return profile(r, *profiles)
		}
		return r.measure(parts, *out, *only)
	})
	if err != nil {
		fmt.Fprintln(os.Stderr, program+":", err)
		os.Exit(1)
	}
}

var errPartialRun = errors.New("a document has the figures of one run, so -o measures all its rows: leave out -only")

// measure prints the chosen parts, or fills the document out. A part that fails does not keep the others from being printed.
func (r *Run) measure(parts []Part, out, only string) (failed error) {
	switch {
	case out == "-":
	case only != "":
		return errPartialRun
	default:
		return r.measureDocument(parts, out)
	}
	parts, err := choose(parts, only)
	if err != nil {
		return err
	}
	for _, p := range parts {
		failed = errors.Join(failed, r.measurePart(p))
	}
	return failed
}

// measureDocument changes the document only if each row has a new figure, because one label describes all rows.
func (r *Run) measureDocument(parts []Part, file string) error {
	d, err := readDocument(file)
	if err != nil {
		return err
	}
	for _, p := range parts {
		r.rows = d.rows(p.Name)
		if len(r.rows) == 0 {
			continue
		}
		err := r.measurePart(p)
		if err == nil {
			err = d.fill(p.Name, r.figures)
		}
		if err != nil {
			return fmt.Errorf("%s is unchanged: %w", file, err)
		}
	}
	return d.save(file)
}

func (r *Run) measurePart(p Part) error {
	fmt.Printf("\n## %s\n\n| what | figure | goal |\n|---|---|---|\n", p.Title)
	r.figures = map[string]Figure{}
	r.printsOnly = false
	err := p.Measure(r)
	if load, err := os.ReadFile("/proc/loadavg"); err == nil {
		fmt.Printf("\nLoad average at the end, with this part's own: %s\n", strings.Fields(string(load))[0])
	}
	if err != nil {
		return fmt.Errorf("%s: %w", p.Name, err)
	}
	return nil
}

// choose returns the parts in a list of names, or all if that is empty.
func choose(parts []Part, names string) (chosen []Part, err error) {
	if names == "" {
		return parts, nil
	}
	for name := range strings.SplitSeq(names, ",") {
		i := slices.IndexFunc(parts, func(p Part) bool { return p.Name == name })
		if i < 0 {
			return nil, fmt.Errorf("no part is named %q: -h lists them", name)
		}
		chosen = append(chosen, parts[i])
	}
	return chosen, nil
}

// Profile writes a CPU profile into a file. The node at the URL web must run with -web-pprof.
func Profile(web, file string, span time.Duration) error {
	answer, err := http.Get(fmt.Sprintf("%sdebug/pprof/profile?seconds=%d", web, int(span.Seconds())))
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("profile of %s: %s", web, answer.Status)
	}
	to, err := os.Create(filepath.Clean(file))
	if err != nil {
		return err
	}
	_, err = io.Copy(to, answer.Body)
	return errors.Join(err, to.Close())
}
