package cluster

import (
	"bytes"
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/internal/journal"
	"github.com/ha/doozerd/internal/test/e2e"
	"github.com/ha/doozerd/internal/test/need"
	"github.com/ha/doozerd/store"
)

// durableWords are for three durable hosts whose history is short.
const durableWords = `
	up() { for n; do flags="$flags -hist 50 -journal $dir/journal$n -durable" launch $n; done; }
	crash() { kill -9 $(for n; do pid $n; done); ended "$@"; }
	says() { [[ $(ask $1 status -json) == *$2* ]]; }
	tolerant() { for n in 1 2 3; do eventually says $n '"tolerates":1,"durable":true'; done; }
	fill() { for k in $(seq $2); do echo "$1.$k=$k"; done >$dir/$1.properties; ask 1 import /$1 $dir/$1.properties; }
`

// No host fetches a snapshot or begins a segment: not after the restart of one, two or three hosts, and not
// if the changes have left the history of the others.
func TestRestartCostsWhatWasMissed(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	c := newCluster(t, Options{Hosts: 3, Flags: testFlags})
	c.sh(t, durableWords+`
		up 1 2 3; tolerant
		fill before 10
		for n in 1 2 3; do grep -c 'took a snapshot\|begins with rev' $dir/log.$n >$dir/count.$n; done
		crash 3; fill missed 600; up 3; tolerant
		logs 3 'took the missed changes'
		crash 2 3; up 2 3; tolerant
		crash 3; fill older 600; crash 1 2; up 1 2; serving 1 2; voting 1 2; fill newer 600; up 3; tolerant
		crash 1 2 3; up 1 2 3; tolerant
		for n in 1 2 3; do
			[ $(grep -c 'took a snapshot\|begins with rev' $dir/log.$n) = $(<$dir/count.$n) ]
			[ $(ask $n find / | grep -cE '^/(before|missed|older|newer)/.*[0-9]$') = 1810 ]
			[ $(doozer inspect $dir/journal$n /missed | grep -c '/missed/.*[0-9]') = 600 ]
		done`)
}

// One value differs in a journal whose checksums are right.
func TestDivergenceIsReportedAndRepaired(t *testing.T) {
	t.Parallel()
	c, err := New(bins, Options{Hosts: 3, Flags: testFlags})
	assert.Equal(t, nil, err)
	defer c.Close()
	file := c.sh(t, durableWords+`
		up 1 2 3; tolerant
		ask 3 put /a precious >/dev/null; eventually grep -q precious $dir/journal3
		crash 3; echo -n $dir/journal3`)
	replaceValue(t, file[strings.LastIndexByte(file, '\n')+1:], "precious", "previous")
	c.sh(t, durableWords+`
		up 3; serving 3
		[ $(ask 3 get /a) = precious ]
		eventually says 3 '`+e2e.Mismatch+`'
		eventually grep -qs previous $dir/journal3.corrupt-*
		eventually grep -q precious $dir/journal3
		crash 3; up 3; tolerant
		logs 3 'took the missed changes'`)
	assert.Equal(t, 1, strings.Count(c.Log(3), e2e.Mismatch+", and differed from that of the cluster: it has fetched"), c.Logs())
	assert.Equal(t, 2, strings.Count(c.Log(3), "loaded the journal"), c.Logs()) // once for each start, however many joins fail
	assert.NotEqual(t, nil, c.Complaints())
}

// The wrong host has the longest journal. Alone with one intact host it decides nothing, and with both it loses.
func TestOneHostNeverOutvotesTwo(t *testing.T) {
	need.Slow(t)
	t.Parallel()
	c, err := New(bins, Options{Hosts: 3, Flags: testFlags})
	assert.Equal(t, nil, err)
	defer c.Close()
	file := c.sh(t, durableWords+`
		up 1 2 3; tolerant
		ask 3 put /a precious >/dev/null
		for n in 1 2 3; do eventually grep -q precious $dir/journal$n; done
		crash 1; ask 3 put /later 1 >/dev/null; crash 2 3; echo -n $dir/journal3`)
	replaceValue(t, file[strings.LastIndexByte(file, '\n')+1:], "precious", "previous")
	c.sh(t, durableWords+`
		up 1 3
		logs 1 "the data of $(addr 1) differs from that of $(addr 3), and no quorum"
		grep -q precious $dir/journal1
		up 2; serving 1 2 3
		for n in 1 2 3; do [ $(ask $n get /a) = precious ]; [ $(ask $n get /later) = 1 ]; done
		eventually says 1 "the data of $(addr 3) has differed"
		eventually says 3 '`+e2e.Mismatch+`'
		eventually grep -qs previous $dir/journal3.corrupt-*`)
	assert.T(t, !strings.Contains(c.Log(1)+c.Log(2), e2e.Mismatch), c.Logs())
}

func replaceValue(t *testing.T, file, from, to string) {
	rewriteJournal(t, file, func(r *journal.Record) { r.Body = bytes.ReplaceAll(r.Body, []byte(from), []byte(to)) })
}

// rewriteJournal changes each record of a file, and keeps the checksums valid.
func rewriteJournal(t *testing.T, file string, change func(*journal.Record)) {
	content, err := os.ReadFile(file)
	assert.Equal(t, nil, err)
	r, err := journal.NewReader(bytes.NewReader(content))
	assert.Equal(t, nil, err)
	var changed bytes.Buffer
	w, err := journal.NewWriterFor(&changed, r.Header(), store.LevelKeys)
	for err == nil {
		var record journal.Record
		if record, err = r.Next(); err == nil {
			change(&record)
			err = w.Write(record)
		}
	}
	assert.T(t, errors.Is(err, io.EOF), err)
	assert.Equal(t, nil, errors.Join(w.Flush(), os.WriteFile(file, changed.Bytes(), 0o600)))
}
