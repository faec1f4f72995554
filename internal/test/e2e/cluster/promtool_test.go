package cluster

import (
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"
)

// This file applies the alert rules to the metrics of real nodes. One scrape stands for a whole phase, so that no test
// waits for the duration of a rule.

const scrapeInterval = 15 * time.Second // as in run.md

// A phase is a time in which the metrics stay as they were scraped.
type phase struct {
	lasts   time.Duration
	metrics map[string]string // by the number of the host; empty if the scrape has failed

	// grows reports whether a series rises by 1 each second instead. It may be nil.
	grows func(series string, value float64) bool
}

// scrapeWords adds to remedyWords. The file targets lists the hosts that Prometheus knows.
const scrapeWords = `
	scrape() {
		local n url=http://
		[ ! -e ca.pem ] || url=https://
		rm -rf scraped; mkdir scraped
		for n in $(<targets); do
			[[ $(ps -o stat= -p $(pid $n) || :) != T* ]] && # saves the timeout of a stopped process
				curl -fs --noproxy '*' -m $patience --cacert ca.pem -u :${DOOZER_ROSECRET-} $url$net.$n:8000/metrics >scraped/$n || : >scraped/$n
		done
	}
	keep_phase() { echo $1 >scraped/seconds; mkdir -p phases; mv scraped phases/$((100 + $(ls phases | wc -l))); }

	# A passing trouble, as on a busy machine, must not be stretched.
	writable() { scrape; ! grep -q '^doozerd_writes_blocked 1' scraped/*; }
	calm() {
		scrape
		for n in $(<targets); do [ -s scraped/$n ] || return; done
		! grep -E '^doozerd_(troubles [1-9]|member_lag.* .{4,}$|disk_healthy.* 0$|warning.*(overload|clock))' scraped/* >said
	}

	# These add a phase of SECONDS: with any metrics, with a cluster that takes writes, or with one that has no problem.
	lasts() { scrape; keep_phase $1; }
	serves_for() { retry writable; keep_phase $1; }
	rests_for() { retry calm; keep_phase $1; }
`

// readScrapes returns what the shell function scrape has written to a directory.
func readScrapes(t *testing.T, dir string) map[string]string {
	files, err := filepath.Glob(filepath.Join(dir, "[0-9]"))
	assert.Equal(t, nil, err)
	metrics := map[string]string{}
	for _, file := range files {
		metrics[filepath.Base(file)] = contentOf(t, file)
	}
	return metrics
}

// readPhases returns the phases that scripts have added.
func readPhases(t *testing.T, c *Cluster) (phases []phase) {
	dirs, err := filepath.Glob(filepath.Join(c.dir, "phases", "*"))
	assert.Equal(t, nil, err)
	for _, dir := range dirs {
		lasts, err := time.ParseDuration(strings.TrimSpace(contentOf(t, filepath.Join(dir, "seconds"))) + "s")
		assert.Equal(t, nil, err)
		phases = append(phases, phase{lasts: lasts, metrics: readScrapes(t, dir)})
	}
	return phases
}

func contentOf(t *testing.T, file string) string {
	content, err := os.ReadFile(file)
	assert.Equal(t, nil, err)
	return string(content)
}

func docFile(name string) string { return filepath.Join("..", "..", "..", "..", "doc", name) }

// ruleNames returns the names of all alerts.
func ruleNames(t *testing.T) (names []string) {
	for _, match := range regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(contentOf(t, docFile("prometheus-rules.yml")), -1) {
		names = append(names, match[1])
	}
	return names
}

var sampleLine = regexp.MustCompile(`(?m)^(doozerd_\w+|up)(?:\{(.*)\})? (\S+)$`)

// seriesOf returns the samples of each series in the notation of promtool, and their number.
func seriesOf(t *testing.T, phases []phase) (samples map[string]string, steps int) {
	samples = map[string]string{}
	absent := func(steps int) string { return strings.Repeat(" stale", steps) }
	for _, p := range phases {
		n := int(p.lasts / scrapeInterval)
		present := map[string]bool{}
		for host, metrics := range p.metrics {
			metrics += fmt.Sprintf("\nup %d\n", min(len(metrics), 1))
			for _, sample := range sampleLine.FindAllStringSubmatch(metrics, -1) {
				series := fmt.Sprintf(`%s{job="doozerd",instance="host%s",%s}`, sample[1], host, sample[2])
				value, err := strconv.ParseFloat(sample[3], 64)
				assert.Equal(t, nil, err)
				if strings.HasSuffix(sample[1], "_timestamp_seconds") { // the clock of promtool begins at 0
					value += float64(steps)*scrapeInterval.Seconds() - float64(time.Now().Unix())
				}
				rise := 0.0
				if p.grows != nil && p.grows(series, value) {
					rise = scrapeInterval.Seconds()
				}
				samples[series] = cmp.Or(samples[series], absent(steps)) + fmt.Sprintf(" %f+%fx%d", value, rise, n-1)
				present[series] = true
			}
		}
		for series := range samples {
			if !present[series] {
				samples[series] += absent(n)
			}
		}
		steps += n
	}
	return samples, steps
}

// A firing is an alert at one evaluation of the rules.
type firing struct {
	name   string // without the prefix Doozerd
	host   string // the number of the host whose metrics have raised the alert, or ""
	isPage bool
	at     time.Duration
	text   string // the summary and the description, in two lines
}

var (
	reportedTest  = regexp.MustCompile(`^ *alertname: (\w+), time: (\w+)`)
	reportedLabel = regexp.MustCompile(`(\w+)=("(?:[^"\\]|\\.)*")`)
)

// evaluate returns the alerts of all evaluations. promtool prints alerts only if a test fails, so each test expects none.
func evaluate(t *testing.T, phases []phase) []firing {
	type object = map[string]any
	var inputs, tests []object
	samples, steps := seriesOf(t, phases)
	for series, values := range samples {
		inputs = append(inputs, object{"series": series, "values": strings.TrimSpace(values)})
	}
	for _, name := range ruleNames(t) {
		for step := range steps {
			tests = append(tests, object{"alertname": name, "eval_time": (time.Duration(step) * scrapeInterval).String()})
		}
	}
	rules, err := filepath.Abs(docFile("prometheus-rules.yml"))
	assert.Equal(t, nil, err)
	content, err := json.Marshal(object{"rule_files": []string{rules}, "evaluation_interval": scrapeInterval.String(), "tests": []object{
		{"interval": scrapeInterval.String(), "input_series": inputs, "alert_rule_test": tests},
	}})
	assert.Equal(t, nil, err)
	file := filepath.Join(t.TempDir(), "test.yml") // JSON is YAML
	assert.Equal(t, nil, os.WriteFile(file, content, 0o600))
	promtool := exec.Command("promtool", "test", "rules", file)
	promtool.Env = append(os.Environ(), "GOMAXPROCS=1", "GOGC=400") // saves a quarter of the CPU time
	out, err := promtool.CombinedOutput()
	alerts := parseAlerts(t, string(out))
	assert.Equal(t, err != nil, len(alerts) > 0, err, string(out))
	return alerts
}

// parseAlerts reads the output of promtool, which has a line of labels and a line of annotations for each alert.
func parseAlerts(t *testing.T, out string) (alerts []firing) {
	var alert firing
	fields := map[string]string{}
	for line := range strings.Lines(out) {
		assert.T(t, !strings.Contains(line, "error expanding template") && !strings.Contains(line, " err: "), line)
		if test := reportedTest.FindStringSubmatch(line); test != nil {
			at, err := time.ParseDuration(test[2])
			assert.Equal(t, nil, err)
			alert = firing{name: strings.TrimPrefix(test[1], "Doozerd"), at: at}
		}
		for _, label := range reportedLabel.FindAllStringSubmatch(line, -1) {
			value, err := strconv.Unquote(label[2])
			assert.Equal(t, nil, err)
			fields[label[1]] = value
		}
		if strings.Contains(line, "Annotations:") {
			alert.host = strings.TrimPrefix(fields["instance"], "host")
			alert.isPage = fields["severity"] == "page"
			alert.text = fields["summary"] + "\n" + fields["description"]
			alerts = append(alerts, alert)
			clear(fields)
		}
	}
	slices.SortStableFunc(alerts, func(a, b firing) int { return cmp.Compare(a.at, b.at) })
	return alerts
}
