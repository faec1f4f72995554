package clusterstatus

import (
	"slices"
	"time"
)

// A Problem is something that an operator should repair. Its texts do not change while it lasts.
type Problem struct {
	Text   string        `json:"text"`            // what is wrong, with the address of the host
	Member string        `json:"member"`          // the id of the member that is the problem, or empty
	For    time.Duration `json:"forNs"`           // how long it has lasted; 0 is unknown
	Urgent bool          `json:"urgent"`          // nothing can be written
	Steps  []Step        `json:"steps,omitempty"` // what helps, in this order
}

// A Step is part of the repair of a problem.
type Step struct {
	Text    string `json:"text"`
	Command string `json:"command,omitempty"` // for a shell
}

// Report adds problems that need no more than a sentence.
func (s *Status) Report(sentences ...string) {
	for _, text := range sentences {
		s.Summarize(text, Problem{Text: text})
	}
}

// Add adds a problem. Urgent ones come first.
func (s *Status) Add(p Problem) { s.Summarize(p.Text, p) }

// Warn adds a hint that is no problem.
func (s *Status) Warn(kind, text string) {
	s.Advice = append(s.Advice, text)
	s.WarningKinds = append(s.WarningKinds, kind)
}

// WriteProblem returns why nothing can be written, or nil.
func (s *Status) WriteProblem() *Problem {
	if k := slices.IndexFunc(s.Problems, func(p Problem) bool { return p.Urgent }); k >= 0 {
		return &s.Problems[k]
	}
	return nil
}

// Summarize adds a sentence, and the problems that it sums up. Unlike their texts, the sentence may have figures that change.
func (s *Status) Summarize(sentence string, problems ...Problem) {
	s.Trouble = append(s.Trouble, sentence)
	s.Problems = append(s.Problems, problems...)
	slices.SortStableFunc(s.Problems, func(a, b Problem) int { return a.rank() - b.rank() })
}

func (p Problem) rank() int {
	if p.Urgent {
		return 0
	}
	return 1
}
