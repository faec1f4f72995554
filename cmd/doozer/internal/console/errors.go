package console

import (
	"errors"
	"fmt"
	"io"
	"strings"
)

// An Error says more about an error than its text does.
type Error struct {
	Err    error
	Path   string // that it is about
	Why    string // better than the server's answer
	Advice string // what the user should type instead, or has to know. That is the last line

	IsInDoubt bool // a write of the command may take effect, whatever Err says
}

func (e Error) Error() string { return e.Err.Error() }
func (e Error) Unwrap() error { return e.Err }

// Known returns what is known about err.
func Known(err error) (known Error) {
	errors.As(err, &known)
	known.Err = err
	return known
}

// Explain adds a path and a reason to err.
func Explain(err error, path, why string) error {
	known := Known(err)
	known.Path, known.Why = path, why
	return known
}

// WithPath adds a path to err, unless err is already explained.
func WithPath(path string, err error) error {
	if known := Known(err); err == nil || path == "" || known.Path != "" || known.Why != "" {
		return err
	}
	return Explain(err, path, "")
}

// Advise adds an advice to err.
func Advise(err error, advice string) error {
	known := Known(err)
	known.Advice = advice
	return known
}

// InDoubt records that a write may take effect although the command fails with err. It returns nil for nil.
func InDoubt(err error) error {
	if err == nil {
		return nil
	}
	known := Known(err)
	known.IsInDoubt = true
	return known
}

// An OutputError is a failed write to standard output.
type OutputError struct{ Err error }

func (e OutputError) Error() string { return e.Err.Error() }
func (e OutputError) Unwrap() error { return e.Err }

// AsOutputError marks err as one of writing to standard output.
func AsOutputError(err error) error {
	if err == nil {
		return nil
	}
	return OutputError{err}
}

var simplify = strings.NewReplacer(
	"no answer in time: i/o timeout", "no answer in time",
	"context deadline exceeded", "no answer in time",
	"tls: tls: ", "tls: ",
)

// Simplify removes repetitions and internal terms of libraries from the text of an error.
func Simplify(text string) string { return simplify.Replace(text) }

// Problems lists files that cannot be copied, with the reasons.
type Problems []string

// Add adds a file if why is not empty.
func (p *Problems) Add(name, why string) {
	if why != "" {
		*p = append(*p, Printable(name)+": "+why)
	}
}

// Err returns an error with all problems, one per line behind the headline, or nil.
func (p Problems) Err(headline string) error {
	if len(p) == 0 {
		return nil
	}
	return fmt.Errorf("%s:\n  %s", headline, strings.Join(p, "\n  "))
}

// A FailureLog prints failures that may come again and again.
type FailureLog struct {
	Stderr io.Writer
	last   string // what was printed last
}

// LogFailure prints a failure, unless it is the same as the last one. After a success, call it with nil.
func (l *FailureLog) LogFailure(failure error) {
	said := ""
	if failure != nil {
		said = "doozer: " + Simplify(failure.Error())
		if advice := Known(failure).Advice; advice != "" {
			said += "\n" + advice
		}
	}
	if said != "" && said != l.last {
		fmt.Fprintln(l.Stderr, said)
	}
	l.last = said
}
