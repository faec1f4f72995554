package verdict

import (
	"reflect"
	"slices"
	"testing"
	"time"
)

var (
	first  = Change{Path: "/a", Body: "1"}
	second = Change{Path: "/a", Body: "2"}
	del    = Change{Path: "/a", IsDel: true}
)

func TestJudgeFindsEachFault(t *testing.T) {
	for name, c := range map[string]struct {
		writers [][]Request
		history []Event
		want    Verdict
	}{
		"true answers": {
			[][]Request{{{Change: first, Rev: 5}, {Change: second, Rev: 6}, {Change: del}}},
			[]Event{{first, 5}, {second, 6}, {del, 7}}, Verdict{Writes: 3},
		},
		"a lost race is no failure": {
			[][]Request{{{Change: first, IsRace: true, Rev: 5}}, {{Change: second, IsRace: true, Outcome: Conflict}}},
			[]Event{{first, 5}}, Verdict{Writes: 2},
		},
		"races in turn": {
			[][]Request{{{Change: first, IsRace: true}}, {{Change: second, IsRace: true, Base: 5}}},
			[]Event{{first, 5}, {second, 6}}, Verdict{Writes: 2},
		},
		"two writers have no order": {
			[][]Request{{{Change: first}}, {{Change: second}}},
			[]Event{{second, 5}, {first, 6}}, Verdict{Writes: 2},
		},
		"a read is no write":         {[][]Request{{{IsRead: true, Outcome: Refused}}}, nil, Verdict{}},
		"refused":                    {[][]Request{{{Change: first, Outcome: Refused}}}, nil, Verdict{Writes: 1, Failed: 1}},
		"a conflict without a rival": {[][]Request{{{Change: first, Outcome: Conflict}}}, nil, Verdict{Writes: 1, Failed: 1}},
		"a session is not opened":    {[][]Request{{{Outcome: Unknown}}}, nil, Verdict{Writes: 1, Failed: 1}},
		"unknown, and applied in its turn": {
			[][]Request{{{Change: first, Outcome: Unknown}, {Change: second}}},
			[]Event{{first, 5}, {second, 6}}, Verdict{Writes: 2, Failed: 1},
		},
		"unknown, and applied late": {
			[][]Request{{{Change: first, Outcome: Unknown}, {Change: second}}},
			[]Event{{second, 5}, {first, 6}}, Verdict{Writes: 2, Failed: 1, Late: 1},
		},
		"doubled": {[][]Request{{{Change: first, Rev: 6}}}, []Event{{first, 5}, {first, 6}}, Verdict{Writes: 1, Doubled: 1}},
		"the old copy is applied late": {
			[][]Request{{{Change: first, Rev: 5}, {Change: second, Rev: 6}}},
			[]Event{{first, 5}, {second, 6}, {first, 7}}, Verdict{Writes: 2, Doubled: 1, Late: 1},
		},
		"lost":        {[][]Request{{{Change: first, Rev: 5}}}, nil, Verdict{Writes: 1, Untrue: 1}},
		"another rev": {[][]Request{{{Change: first, Rev: 4}}}, []Event{{first, 5}}, Verdict{Writes: 1, Untrue: 1}},
		"refused, but applied": {
			[][]Request{{{Change: first, Outcome: Refused}}}, []Event{{first, 5}}, Verdict{Writes: 1, Failed: 1, Untrue: 1},
		},
		"a second copy conflicts with the first": {
			[][]Request{{{Change: first, IsRace: true, Outcome: Conflict}}}, []Event{{first, 5}}, Verdict{Writes: 1, Untrue: 1},
		},
		"excused": {[][]Request{{{Change: first, Outcome: Refused, IsExcused: true}}}, nil, Verdict{Writes: 1}},
		"excused, but applied": {
			[][]Request{{{Change: first, Outcome: Refused, IsExcused: true}}}, []Event{{first, 5}}, Verdict{Writes: 1, Untrue: 1},
		},
		"both win a race": {
			[][]Request{{{Change: first, IsRace: true}}, {{Change: second, IsRace: true}}},
			[]Event{{first, 5}, {second, 6}}, Verdict{Writes: 2, Untrue: 1},
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := Judge(c.writers, c.history)
			faults := c.want.Failed + c.want.Doubled + c.want.Late + c.want.Untrue
			if got.IsClean() != (faults == 0) || len(got.Examples) != faults {
				t.Errorf("IsClean is %v, with the examples %q; want %d faults", got.IsClean(), got.Examples, faults)
			}
			got.Examples = nil
			if !reflect.DeepEqual(got, c.want) {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
		})
	}
}

func TestJudgeKeepsTheLongestWaits(t *testing.T) {
	got := Judge([][]Request{
		{{Took: time.Second}, {IsRead: true, Took: 2 * time.Second}, {Took: time.Second}},
		{{IsCommand: true, Took: 4 * time.Second}, {IsCommand: true, Took: 3 * time.Second}},
	}, nil)
	if got.ClientWait != 2*time.Second || got.CommandWait != 4*time.Second {
		t.Errorf("got %+v", got)
	}
}

func TestJudgeCountsBeyondItsExamples(t *testing.T) {
	got := Judge([][]Request{slices.Repeat([]Request{{Outcome: Unknown}}, 10)}, nil)
	if got.Failed != 10 || len(got.Examples) != maxExamples {
		t.Errorf("got %+v", got)
	}
}

func TestAddLosesNoFault(t *testing.T) {
	sum := Verdict{Writes: 1, Failed: 2, Doubled: 3, Late: 4, Untrue: 5, ClientWait: 6, CommandWait: 7, Examples: []string{"a"}}
	sum.Add(Verdict{Writes: 10, Failed: 20, Doubled: 30, Late: 40, Untrue: 50, ClientWait: 1, CommandWait: 70, Examples: []string{"b"}})
	want := Verdict{Writes: 11, Failed: 22, Doubled: 33, Late: 44, Untrue: 55, ClientWait: 6, CommandWait: 70, Examples: []string{"a", "b"}}
	if !reflect.DeepEqual(sum, want) {
		t.Errorf("got %+v, want %+v", sum, want)
	}
}
