package render

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"text/template"
	"text/template/parse"
)

// This file keeps the notations of Go out of the output, such as <no value>, map[a:1] and %!d(string=80).

// A null is that of JSON. It is false and has no elements, like nil, but it is printed as nothing.
type null []any

func (null) String() string { return "" }

// A missingField is a text that was made of a missing field, such as <nil>. A template can compare it, but not print it.
type missingField string

// MarshalJSON keeps the text out of the result of toJSON.
func (missingField) MarshalJSON() ([]byte, error) { return nil, errNoValue }

func isMissing(value any) bool {
	_, isText := value.(missingField)
	return isText || value == nil
}

// madeOf returns the text that a function has made of its arguments, as a missingField if one of them is missing.
func madeOf(text string, args ...any) (any, error) {
	err := checkSize(int64(len(text)))
	if slices.ContainsFunc(args, isMissing) {
		return missingField(text), err
	}
	return text, err
}

// ofText lets a function also take a missingField, so that a template can normalize a text before it compares.
func ofText(change func(string) string) func(any) (any, error) {
	return func(value any) (any, error) {
		switch value.(type) {
		case string, missingField:
			return madeOf(change(fmt.Sprint(value)), value)
		case nil:
			return nil, errNoValue
		}
		return nil, fmt.Errorf("expected string; got %T", value)
	}
}

// printable is the name under which checkPrintable ends each pipeline whose result is printed.
const printable = "value"

var errNoValue = errors.New("there is none: for a field that may be missing, add | default TEXT")

// checkPrintable returns an error for a value that has no obvious text.
func checkPrintable(value any) (any, error) {
	switch value.(type) {
	case nil, missingField:
		return nil, errNoValue
	case noData:
		return nil, errors.New("can't print . outside of range and with")
	case source:
		return nil, errors.New("a file is not text: use its .Name, .Path or .Body")
	case []source, []directory, []string, []any:
		return nil, errors.New("a list is not text: use range, join or toJSON")
	case map[string]any:
		return nil, errors.New("an object is not text: use one of its fields, or toJSON")
	}
	return value, nil
}

func checkAll(values []any) error {
	for _, value := range values {
		if _, err := checkPrintable(value); err != nil && !isMissing(value) {
			return err
		}
	}
	return nil
}

// checked returns a function like fmt.Sprint that takes only printable or missing values.
func checked(sprint func(...any) string) func(...any) (any, error) {
	return func(args ...any) (any, error) {
		if err := checkAll(args); err != nil {
			return "", err
		}
		return madeOf(sprint(args...), args...)
	}
}

var errFormat = errors.New("the arguments do not fit the format: each verb needs one, and %% is a percent sign. " +
	"%v takes any value, %d an integer such as (.Body | add 0), and %f a fraction such as (.Body | multiply 1.0)")

// printf fails where fmt would write a complaint, which begins with %!. The texts of the user may have these
// characters, too, so a trial without them decides.
func printf(format string, args ...any) (any, error) {
	if !asksForNotation(format, args) {
		if err := checkAll(args); err != nil {
			return "", err
		}
	}
	if slices.ContainsFunc(args, isMissing) {
		return madeOf(fmt.Sprintf(format, args...), args...)
	}
	blanks := slices.Clone(args)
	for i, arg := range args {
		switch arg.(type) {
		case string, null:
			blanks[i] = ""
		}
	}
	trial := fmt.Sprintf(strings.ReplaceAll(format, "!", "?"), blanks...)
	if strings.Contains(trial, "%!") {
		return "", errFormat
	}
	text := fmt.Sprintf(format, args...)
	return text, checkSize(int64(len(text)))
}

// asksForNotation reports whether printf is asked for the type of a value, or for a list of quoted texts.
func asksForNotation(format string, args []any) bool {
	if len(args) != 1 {
		return false
	}
	switch args[0].(type) {
	case []string, []any:
		return format == "%T" || format == "%q"
	}
	return format == "%T"
}

// addChecks makes a template check each value that it prints, and gives each loop and each call a checkpoint. The option
// missingkey would not cover index.
func addChecks(t *template.Template) {
	t.Funcs(template.FuncMap{printable: checkPrintable})
	for _, defined := range t.Templates() {
		if defined.Tree != nil {
			addCheckpoint(defined.Root)
			checkActions(defined.Tree, defined.Root)
		}
	}
}

func checkActions(tree *parse.Tree, lists ...*parse.ListNode) {
	for _, list := range lists {
		if list == nil {
			continue
		}
		for _, node := range list.Nodes {
			switch n := node.(type) {
			case *parse.ActionNode:
				if len(n.Pipe.Decl) == 0 {
					check := n.Pipe.Cmds[0].Copy().(*parse.CommandNode) // for its place, which errors name
					check.Args = []parse.Node{parse.NewIdentifier(printable).SetTree(tree).SetPos(n.Pos)}
					n.Pipe.Cmds = append(n.Pipe.Cmds, check)
				}
			case *parse.IfNode:
				checkActions(tree, n.List, n.ElseList)
			case *parse.RangeNode:
				addCheckpoint(n.List)
				checkActions(tree, n.List, n.ElseList)
			case *parse.WithNode:
				checkActions(tree, n.List, n.ElseList)
			}
		}
	}
}
