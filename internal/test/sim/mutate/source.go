package main

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// An edit is a change at its place in a file.
type edit struct {
	file     string // path in the module
	from, to int    // offsets in the file
	source   string // what replaces the bytes between them
}

// apply returns the changed source files, by their paths in the module.
func (m mutation) apply(top string) (map[string]string, error) {
	var edits []edit
	for _, c := range m.changes {
		e, err := c.locate(top)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", m.rule, err)
		}
		edits = append(edits, e)
	}
	slices.SortFunc(edits, func(a, b edit) int { return b.from - a.from }) // from the end, so that offsets stay valid
	sources := map[string]string{}
	for _, e := range edits {
		source, isRead := sources[e.file]
		if !isRead {
			b, err := os.ReadFile(filepath.Join(top, e.file))
			if err != nil {
				return nil, err
			}
			source = string(b)
		}
		sources[e.file] = source[:e.from] + e.source + source[e.to:]
	}
	return sources, nil
}

// locate finds the one expression or statement that c names.
func (c change) locate(top string) (edit, error) {
	f, err := find(top, c.pkg, c.function)
	if err != nil {
		return edit{}, err
	}
	begin := f.offset(f.body.Pos())
	if c.anchor != "" {
		body := f.source[begin:f.offset(f.body.End())]
		if n := strings.Count(body, c.anchor); n != 1 {
			return edit{}, c.notOnce(c.anchor, n)
		}
		begin += strings.Index(body, c.anchor) + len(c.anchor)
	}
	var found []edit
	ast.Inspect(f.body, func(n ast.Node) bool {
		if n == nil {
			return false
		}
		from, to := f.offset(n.Pos()), f.offset(n.End())
		old := f.source[from:to]
		if from < begin || withoutSpace(old) != withoutSpace(c.old) {
			return true
		}
		source := strings.ReplaceAll(c.new, "$", old)
		if _, isExpression := n.(ast.Expr); isExpression {
			source = "(" + source + ")"
		}
		found = append(found, edit{f.file, from, to, source})
		return false
	})
	if len(found) != 1 {
		return edit{}, c.notOnce(c.old, len(found))
	}
	return found[0], nil
}

func (c change) notOnce(text string, times int) error {
	return fmt.Errorf("%s in %s must have `%s` once, and has it %d times", c.function, c.pkg, text, times)
}

func withoutSpace(s string) string { return strings.Join(strings.Fields(s), "") }

// A function is a function or a method, and the file that has it.
type function struct {
	file   string // path in the module
	source string // of the file
	set    *token.FileSet
	body   *ast.BlockStmt
}

func (f *function) offset(p token.Pos) int { return f.set.Position(p).Offset }

// find returns the function of a package, written name or Type.name.
func find(top, pkg, name string) (*function, error) {
	files, err := filepath.Glob(filepath.Join(top, pkg, "*.go"))
	if err != nil {
		return nil, err
	}
	for _, file := range files {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		b, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		source := string(b)
		if !strings.Contains(source, " "+name[strings.LastIndex(name, ".")+1:]) {
			continue
		}
		set := token.NewFileSet()
		tree, err := parser.ParseFile(set, file, source, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, d := range tree.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && nameOf(f) == name {
				path, err := filepath.Rel(top, file)
				return &function{path, source, set, f.Body}, err
			}
		}
	}
	return nil, fmt.Errorf("%s has no function %s", pkg, name)
}

func nameOf(f *ast.FuncDecl) string {
	if f.Recv == nil {
		return f.Name.Name
	}
	receiver := f.Recv.List[0].Type
	if pointer, ok := receiver.(*ast.StarExpr); ok {
		receiver = pointer.X
	}
	if id, ok := receiver.(*ast.Ident); ok {
		return id.Name + "." + f.Name.Name
	}
	return f.Name.Name
}
