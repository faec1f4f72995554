package render

import (
	"errors"
	"text/template"
	"text/template/parse"
)

// A null is that of JSON. It is false and has no elements, like nil, but it is printed as nothing.
type null []any

func (null) String() string { return "" }

// printable is the name under which checkPrintable ends each pipeline whose result is printed.
const printable = "value"

var errNoValue = errors.New("there is none: for a field that may be missing, add | default TEXT")

func checkPrintable(value any) (any, error) {
	if value == nil {
		return nil, errNoValue
	}
	return value, nil
}

// refuseMissing makes a template fail where it would print "<no value>". The option missingkey does not cover index.
func refuseMissing(t *template.Template) {
	t.Funcs(template.FuncMap{printable: checkPrintable})
	for _, defined := range t.Templates() {
		if defined.Tree != nil {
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
				checkActions(tree, n.List, n.ElseList)
			case *parse.WithNode:
				checkActions(tree, n.List, n.ElseList)
			}
		}
	}
}
