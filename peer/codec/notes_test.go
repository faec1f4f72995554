package codec

import (
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/bmizerany/assert"

	"github.com/ha/doozerd/consensus"
	"github.com/ha/doozerd/internal/wire"
	"github.com/ha/doozerd/peer/internal/flow"
	"github.com/ha/doozerd/store"
)

// aNoteOfEach returns a note of each kind, and each kind of message of an assembly.
func aNoteOfEach() []Note {
	founding := &Founding{Cluster: "MZXW6YTBOI2TGNBV", Voters: []Voter{{testLink.From, "10.0.0.1:8046"}, {testLink.To, "[fd00::2]:8046"}}, Slots: 3}
	list := "10.0.0.1:8046 10.0.0.3:8046 [fd00::2]:8046"
	notes := []Note{
		{Kind: Forward, Mutations: [][]byte{[]byte("one"), []byte("two")}},
		{Kind: Report, Silent: []string{testOther}, Heard: []string{"OBSERVER"}},
		{Kind: FetchPart, Fetch: Fetch{Instance: 1000, Offset: 4096, Above: 500}},
		{Kind: PartOf, Part: &Part{
			Snapshot: consensus.Snapshot{Instance: 1000, Eras: []consensus.Era{{From: 1, Voters: []string{testLink.From}}, {From: 1024, Voters: []string{testLink.From, testLink.To}}}},
			Rev:      77, Files: 4100, Offset: 4096,
			Content: []File{{Path: "/ctl/name", Rev: 1, Body: []byte("local")}, {Path: "/empty", Rev: 2}},
		}},
		{Kind: PartOf, Part: &Part{
			Snapshot: consensus.Snapshot{Instance: 1000, Eras: []consensus.Era{{From: 1, Voters: []string{testLink.From}}}},
			Rev:      78, Files: 1, Content: []File{{Path: "/ctl/name", Rev: 1, Body: []byte("local")}}, Deleted: "/a",
		}},
		{Kind: Assembling, Assemble: &Assemble{Kind: AssemblePrepare, Addr: "10.0.0.1:8046", List: list, Ballot: 4}},
		{Kind: Assembling, Assemble: &Assemble{Kind: AssemblePromise, Addr: "10.0.0.1:8046", List: list, Ballot: 4, Accepted: 3, Value: founding}},
		{Kind: Assembling, Assemble: &Assemble{Kind: AssembleAccept, Addr: "10.0.0.1:8046", List: list, Ballot: 4, Value: founding}},
		{Kind: Assembling, Assemble: &Assemble{Kind: AssembleAccepted, Addr: "10.0.0.1:8046", List: list, Ballot: 4}},
		{Kind: Assembling, Assemble: &Assemble{Kind: AssembleMember, Addr: "10.0.0.1:8046", Cluster: founding.Cluster}},
		{Kind: Assembling, Assemble: &Assemble{Kind: AssembleGreet, Addr: "10.0.0.1:8046", List: list}},
		{Kind: Assembling, Assemble: &Assemble{Kind: AssembleGreeted, Addr: "10.0.0.1:8046", List: list}},
		{Kind: Renew, Renewals: []Renewal{{Number: 7, Session: "S"}, {Number: 8, Session: "T"}}},
		{Kind: VotesOf, Votes: &Votes{Cluster: "LOST", Above: 7}},
		{Kind: VotesOf, Votes: &Votes{Cluster: "LOST", Above: 7, Offset: 3, Total: 9, Messages: []byte("frame")}},
		{Kind: Journals, Journals: []JournalReport{
			{Name: "db1:/j", Member: "A", Stored: 1 << 33, Age: 3 * time.Second, Behind: 40 * time.Second, Problem: "no space left on device"},
			{Name: "db2:/j", Member: "B", Ended: true},
		}},
		{Kind: Confirm, Confirmation: Confirmation{Round: 7}},
		{Kind: Confirmed, Confirmation: Confirmation{Round: 7, Marked: true}},
		{Kind: Confirmed, Confirmation: Confirmation{Durable: true, HasJournal: true, Host: "A:1", Disk: "D", Stored: 9, Committed: 8}},
		{Kind: EpochOf, Epoch: &EpochState{
			Number: 3, Disk: "D", EpochData: EpochData{"C", 9, "B 4\n", "mode on\n", 0},
			EpochStance: EpochStance{Asks: true, Ready: true, Member: true, Open: true, Promised: 2, Leader: "L", Shown: true, Source: "S"},
		}},
		{Kind: Renewed, Renewals: []Renewal{{Number: 7, Left: 9900 * time.Millisecond}, {Number: 8, Ended: true}, {Number: 9}}},
		{Kind: FetchPart, Sequence: flow.Sequence{Attempt: 7, Parts: 3}},
		{Kind: PartOf, Fetch: Fetch{Instance: 1000}, Sequence: flow.Sequence{Attempt: 7, Parts: 5}},
	}
	recovery, journal := *founding, &Journal{Cluster: "OLD", Rev: 1<<32 + 7, Time: 1767355200000, Origin: "OLDER 55\n"}
	recovery.Source, recovery.Journal = testLink.To, journal
	notes = append(notes,
		Note{Kind: Assembling, Assemble: &Assemble{Kind: AssembleGreeted, Addr: "10.0.0.1:8046", List: list, Journal: &Journal{}}},
		Note{Kind: Assembling, Assemble: &Assemble{Kind: AssembleGreeted, Addr: "10.0.0.1:8046", List: list, Journal: &Journal{Damaged: true}}},
		Note{Kind: Assembling, Assemble: &Assemble{Kind: AssembleAccept, Addr: "10.0.0.1:8046", List: list, Ballot: 4, Value: &recovery, Journal: journal}},
		Note{Kind: EpochOf, Epoch: &EpochState{Number: 3, EpochData: EpochData{Cluster: "C", Rev: 9, Committed: 8}}},
		Note{Kind: FetchPart, Fetch: Fetch{After: 70}, Sequence: flow.Sequence{Attempt: 7}},
		Note{Kind: PartOf, Sequence: flow.Sequence{Attempt: 7}, Part: &Part{
			Snapshot: consensus.Founding(testLink.From), Rev: 77, Offset: 2, DifferenceSize: 9, Difference: []byte("piece"),
		}},
		Note{Kind: Barrier, Confirmation: Confirmation{Round: 7}},
		Note{Kind: Passed, Confirmation: Confirmation{Round: 7, Committed: 9}},
		Note{Kind: Renewed, Handover: Handover{Term: 7, Timers: []Timer{{Session: "S", Rev: 5, Age: time.Second}, {Lease: -3, Rev: 6, Age: time.Hour}}}},
	)
	for k := range notes {
		notes[k].From, notes[k].To = testLink.From, testLink.To
	}
	return notes
}

func encodeNote(t testing.TB, n Note) []byte {
	t.Helper()
	body, err := mustEncoder(t, testLink).AppendNote(nil, &n)
	if err != nil {
		t.Fatalf("%v: %v", n.Kind, err)
	}
	return body
}

// Otherwise a lock would stay after its session, and files would have no times, on members that took a snapshot.
func TestPartHasSessionsAndTimes(t *testing.T) {
	n := aNoteOfEach()[3]
	n.Part.Content[0].Changed, n.Part.Content[1].Session = 1767355200000, "S"
	r, err := Decode(encodeNote(t, n), testLink)
	assert.Equal(t, nil, err)
	assert.Equal(t, n.Part.Content, r.Notes[0].Part.Content)
}

func TestNoteSaysThatSomebodyWaits(t *testing.T) {
	n := Note{Kind: Journals, From: testLink.From, To: testLink.To, Sync: true}
	r, err := Decode(encodeNote(t, n), testLink)
	assert.Equal(t, nil, err)
	assert.Equal(t, []Note{n}, r.Notes)
}

func TestNoteSaysThatAJournalIsABackup(t *testing.T) {
	n := Note{Kind: Assembling, From: testLink.From, To: testLink.To, Assemble: &Assemble{Kind: AssembleGreet, Journal: &Journal{Cluster: "OLD", Backup: true}}}
	r, err := Decode(encodeNote(t, n), testLink)
	assert.Equal(t, nil, err)
	assert.Equal(t, []Note{n}, r.Notes)
}

func TestPartHasHistoryAfterItsFiles(t *testing.T) {
	undo := []store.Undo{
		{Event: store.Event{Rev: 9, Op: store.Del, Path: "/a", Session: "S", Changed: 5}, Before: store.Event{Rev: 3, Body: []byte("x"), Session: "S", Changed: 4}},
		{Event: store.Event{Rev: 8, Op: store.Set, More: true, Path: "/b"}},
	}
	for _, c := range []struct {
		offset, changes int
		content         []File
		ok              bool
	}{
		{1, 2, []File{{Path: "/b", Rev: 8}}, true},
		{3, 3, nil, true},
		{0, 2, []File{{Path: "/b", Rev: 8}}, false}, // a file is missing
		{2, 3, []File{{Path: "/b", Rev: 8}}, false},
		{3, 2, nil, false},
	} {
		n := Note{Kind: PartOf, From: testLink.From, To: testLink.To, Part: &Part{
			Snapshot: consensus.Founding("A"), Rev: 9, Files: 2, Offset: c.offset, Content: c.content, History: &History{Changes: c.changes, Undo: undo},
		}}
		if assert.Equal(t, c.ok, checkNote(&n) == nil, c); c.ok {
			r, err := Decode(encodeNote(t, n), testLink)
			assert.Equal(t, []any{[]Note{n}, nil}, []any{r.Notes, err})
		}
	}
}

// A later release may add fields, and put several notes into a frame.
func TestRenewalsAmongUnknownFields(t *testing.T) {
	unknown := slices.Concat(number(9, 1), field(15, 'x'), []byte{5<<3 | 5, 1, 2, 3, 4})
	note := func(kind wire.PeerNote_Kind, renewal ...[]byte) []byte {
		return field(6, slices.Concat(number(1, uint64(kind)), number(10, 3), field(10, slices.Concat(renewal...)...))...)
	}
	r, err := Decode(envelope(
		note(wire.PeerNote_RENEW, unknown, field(2, 'S'), number(1, 6), number(1, 7), number(2, 1)),
		number(6, 1),
		note(99, number(1, 8)),
		note(wire.PeerNote_RENEWED, number(1, 9), number(3, 1<<62)),
		note(wire.PeerNote_RENEWED, number(4, 2), unknown, number(1, 10), field(3, 1)),
	), testLink)
	assert.Equal(t, nil, err)
	assert.Equal(t, []int{2, 1, 1}, []int{len(r.Notes), r.Unknown, r.Impossible})
	assert.Equal(t, []Renewal{{Number: 7, Session: "S"}}, r.Notes[0].Renewals)
	assert.Equal(t, []Renewal{{Number: 10, Ended: true}}, r.Notes[1].Renewals)
}

func TestAllNoteKindsAreEncoded(t *testing.T) {
	kinds, assembles := map[NoteKind]bool{}, map[AssembleKind]bool{}
	for _, n := range aNoteOfEach() {
		r, err := Decode(encodeNote(t, n), testLink)
		assert.Equal(t, nil, err)
		assert.Equal(t, []Note{n}, r.Notes)
		kinds[n.Kind] = true
		if n.Assemble != nil {
			assembles[n.Assemble.Kind] = true
		}
	}
	assert.Equal(t, int(noteKinds)-1, len(kinds))
	assert.Equal(t, int(assembleKinds)-1, len(assembles))
	assert.Equal(t, "?", noteKinds.String())
}

// This test fails for every change of the encoding: see TestGoldenFrames.
func TestGoldenNotes(t *testing.T) {
	const file = "testdata/notes.txt"
	var b strings.Builder
	for _, n := range aNoteOfEach() {
		fmt.Fprintf(&b, "%v\n%s\n", n.Kind, hex.Dump(encodeNote(t, n)))
	}
	if *rewrite {
		assert.Equal(t, nil, os.WriteFile(file, []byte(b.String()), 0o644))
	}
	want, err := os.ReadFile(file)
	assert.Equal(t, nil, err)
	assert.Equal(t, string(want), b.String())
}

func TestMalformedNotesAreRefused(t *testing.T) {
	for name, spoil := range map[string]func(*Note){
		"kind":               func(n *Note) { n.Kind = noteKinds },
		"timer of no term":   func(n *Note) { n.Handover = Handover{Timers: []Timer{{Rev: 1}}} },
		"timer of no file":   func(n *Note) { n.Handover = Handover{Term: 1, Timers: []Timer{{}}} },
		"age of a timer":     func(n *Note) { n.Handover = Handover{Term: 1, Timers: []Timer{{Rev: 1, Age: -1}}} },
		"no kind":            func(n *Note) { n.Kind = 0 },
		"mutations":          func(n *Note) { n.Mutations = make([][]byte, MaxForward+1) },
		"empty id":           func(n *Note) { n.Silent = []string{""} },
		"long id":            func(n *Note) { n.Heard = []string{strings.Repeat("x", wire.MaxPeerID+1)} },
		"ids":                func(n *Note) { n.Heard = make([]string, wire.MaxPeerIDs+1) },
		"instance":           func(n *Note) { n.Fetch.Instance = consensus.MaxInstance + 1 },
		"offset":             func(n *Note) { n.Fetch.Offset = -1 },
		"part in another":    func(n *Note) { n.Part = &Part{} },
		"no part":            func(n *Note) { n.Kind = PartOf },
		"part without eras":  func(n *Note) { n.Kind, n.Part = PartOf, &Part{Files: 1} },
		"assembling nothing": func(n *Note) { n.Kind = Assembling },
		"source without journal": func(n *Note) {
			n.Kind, n.Assemble = Assembling, &Assemble{Kind: AssembleAccept, Value: &Founding{Cluster: "C", Voters: []Voter{{ID: "A"}}, Slots: 1, Source: "A"}}
		},
		"source that is no voter": func(n *Note) {
			n.Kind, n.Assemble = Assembling, &Assemble{Kind: AssembleAccept, Value: &Founding{Cluster: "C", Voters: []Voter{{ID: "A"}}, Slots: 1, Source: "B", Journal: &Journal{Cluster: "D"}}}
		},
		"assemble in another": func(n *Note) { n.Assemble = &Assemble{Kind: AssemblePrepare} },
	} {
		n := Note{Kind: Report, From: testLink.From, To: testLink.To}
		spoil(&n)
		if _, err := mustEncoder(t, testLink).AppendNote(nil, &n); !errors.Is(err, ErrImpossible) {
			t.Errorf("%s: %v", name, err)
		}
	}
	n := Note{Kind: Report, From: testLink.From, To: testOther}
	_, err := mustEncoder(t, testLink).AppendNote(nil, &n)
	assert.T(t, errors.Is(err, ErrAddressee), err)
}

func TestMalformedPartsAreRefused(t *testing.T) {
	good := func() *Part { return aNoteOfEach()[3].Part }
	for name, spoil := range map[string]func(*Part){
		"more files than there are": func(p *Part) { p.Files = 4097 },
		"no voters":                 func(p *Part) { p.Snapshot.Eras[0].Voters = nil },
		"too many voters":           func(p *Part) { p.Snapshot.Eras[0].Voters = strings.Split("a b c d e f g h i j", " ") },
		"rev of a file":             func(p *Part) { p.Content[0].Rev = 0 },
		"path":                      func(p *Part) { p.Content[0].Path = strings.Repeat("/x", wire.MaxPeerPath) },
		"deleted path":              func(p *Part) { p.Deleted = strings.Repeat("/x", wire.MaxPeerPath) },
	} {
		p := good()
		spoil(p)
		if partOK(p) {
			t.Error(name)
		}
	}
	assert.T(t, partOK(good()))
}

func TestMalformedFoundingsAreRefused(t *testing.T) {
	for name, spoil := range map[string]func(*Assemble){
		"no voters":            func(a *Assemble) { a.Value.Voters = nil },
		"too few slots":        func(a *Assemble) { a.Value.Slots = 1 },
		"too many slots":       func(a *Assemble) { a.Value.Slots = MaxAssembly + 1 },
		"no cluster":           func(a *Assemble) { a.Value.Cluster = "" },
		"accepted later":       func(a *Assemble) { a.Accepted = a.Ballot + 1 },
		"accepted nothing":     func(a *Assemble) { a.Value = nil },
		"ballot":               func(a *Assemble) { a.Ballot = 1 << 63 },
		"member of no cluster": func(a *Assemble) { a.Kind = AssembleMember },
	} {
		a := aNoteOfEach()[6].Assemble
		spoil(a)
		if assembleOK(a) {
			t.Error(name)
		}
	}
}

// A note is refused, or stays the same when it is encoded again.
func FuzzNote(f *testing.F) {
	for _, n := range aNoteOfEach() {
		f.Add(encodeNote(f, n)[wire.PeerOverhead:])
	}
	f.Fuzz(func(t *testing.T, payload []byte) {
		r, err := Decode(sealed(payload), testLink)
		if err != nil {
			return
		}
		for _, n := range r.Notes {
			again, err := Decode(encodeNote(t, n), testLink)
			if err != nil || len(again.Notes) != 1 || fmt.Sprintf("%+v", again.Notes[0].Kind) != fmt.Sprintf("%+v", n.Kind) {
				t.Fatalf("%v came back as %v: %v", n, again, err)
			}
		}
	})
}
