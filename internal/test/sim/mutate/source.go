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

// A part names what a mutation changes in a function: the n-th condition, for example, counted from 1. So a mutation
// still applies after identifiers were renamed.
type part struct {
	kind    string // one of the kinds below
	n       int
	operand int // of a condition with && or ||, counted from 1; 0 means the whole condition
}

const (
	condition = "condition" // of an if, or a case of a switch that compares nothing
	statement = "statement" // an assignment or a call
	result    = "result"    // of a return
	field     = "field"     // the value of a field in a composite literal
)

// A piece is the source of a part.
type piece struct {
	part
	from, to int // offsets in the file
}

// A function is a function or a method, and the file that has it.
type function struct {
	file   string // path in the module
	source string
	pieces []piece
}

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
		source, err := os.ReadFile(file)
		if err != nil {
			return nil, err
		}
		set := token.NewFileSet()
		tree, err := parser.ParseFile(set, file, source, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		for _, d := range tree.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && nameOf(f) == name {
				path, err := filepath.Rel(top, file)
				return &function{path, string(source), piecesOf(set, f)}, err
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

// piecesOf returns all parts of f.
func piecesOf(set *token.FileSet, f *ast.FuncDecl) (pieces []piece) {
	count := map[string]int{}
	add := func(kind string, n ast.Node) {
		count[kind]++
		whole := piece{part: part{kind: kind, n: count[kind]}, from: set.Position(n.Pos()).Offset, to: set.Position(n.End()).Offset}
		pieces = append(pieces, whole)
		if e, ok := n.(ast.Expr); ok && kind == condition {
			for k, o := range operandsOf(e) {
				p := whole
				p.operand = k + 1
				p.from, p.to = set.Position(o.Pos()).Offset, set.Position(o.End()).Offset
				pieces = append(pieces, p)
			}
		}
	}
	ast.Inspect(f.Body, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.IfStmt:
			add(condition, n.Cond)
		case *ast.SwitchStmt:
			for _, s := range n.Body.List {
				for _, e := range s.(*ast.CaseClause).List {
					if n.Tag == nil {
						add(condition, e)
					}
				}
			}
		case *ast.AssignStmt, *ast.ExprStmt:
			add(statement, n)
		case *ast.ReturnStmt:
			for _, e := range n.Results {
				add(result, e)
			}
		case *ast.KeyValueExpr:
			add(field, n.Value)
		}
		return true
	})
	return pieces
}

// operandsOf returns the operands that && or || connects in e, or nil.
func operandsOf(e ast.Expr) (operands []ast.Expr) {
	b, ok := e.(*ast.BinaryExpr)
	if !ok || b.Op != token.LAND && b.Op != token.LOR {
		return nil
	}
	for left := ast.Expr(b); ; {
		l, ok := left.(*ast.BinaryExpr)
		if !ok || l.Op != b.Op {
			return append([]ast.Expr{left}, operands...)
		}
		operands = append([]ast.Expr{l.Y}, operands...)
		left = l.X
	}
}

func (f *function) piece(p part) (piece, error) {
	k := slices.IndexFunc(f.pieces, func(x piece) bool { return x.part == p })
	if k < 0 {
		return piece{}, fmt.Errorf("%s has no such %s: %+v", f.file, p.kind, p)
	}
	return f.pieces[k], nil
}

// list prints the parts of a function, with their numbers.
func list(top, pkg, name string) error {
	f, err := find(top, pkg, name)
	if err != nil {
		return err
	}
	for _, p := range f.pieces {
		number := fmt.Sprint(p.n)
		if p.operand > 0 {
			number += fmt.Sprint(", ", p.operand)
		}
		fmt.Printf("%s %s\t%s\n", p.kind, number, strings.Join(strings.Fields(f.source[p.from:p.to]), " "))
	}
	return nil
}

// show prints the source that each mutation replaces.
func show(top string) error {
	for _, m := range mutations {
		for _, c := range m.changes {
			f, err := find(top, c.pkg, c.function)
			if err != nil {
				return err
			}
			p, err := f.piece(c.part)
			if err != nil {
				return err
			}
			fmt.Printf("%s\t%s\n", m.rule, strings.Join(strings.Fields(f.source[p.from:p.to]), " "))
		}
	}
	return nil
}
