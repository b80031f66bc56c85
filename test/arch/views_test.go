package arch

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// A document that does not decode ends the function of a View half-way. Code that drops the error then goes on with zero values, and takes,
// say, a damaged lease for no lease.
//
// The check follows calls by their names, without types, so that it compiles nothing. It does not follow a function that is held in a variable.
func TestNoViewOfADocumentDropsItsError(t *testing.T) {
	for _, place := range droppedViews(t, os.DirFS("../.."), "manager", "cmd/daemon") {
		t.Errorf("%s: handle the error of View, or read the document inside store.Try", place)
	}
}

func TestDroppedViewsAreFound(t *testing.T) {
	const library = `package library
		func Read(tx T) { leases.Get(tx, "a") }
		func Count(tx T) { leases.Names(tx, "") }
		func (c Catalog) Load() { Read(c.tx) }`
	for body, want := range map[string]int{
		`s.View(func(tx T) { leases.Get(tx, "a") })`:                    1,
		`_ = s.View(func(tx T) { leases.List(tx, "") })`:                1,
		`if s.View(func(tx T) { library.Read(tx) }); ok {}`:             1,
		`s.View(func(tx T) { catalog.Load() })`:                         1,
		`err = s.View(func(tx T) { library.Read(tx) })`:                 0,
		`s.View(func(tx T) { library.Count(tx) })`:                      0,
		`s.View(func(tx T) { store.Try(func() { library.Read(tx) }) })`: 0,
	} {
		source := fstest.MapFS{
			"library/a.go": {Data: []byte(library)},
			"user/a.go":    {Data: []byte(`package user; import "skein/library"; func f() {` + body + `}`)},
		}
		if found := droppedViews(t, source, "library", "user"); len(found) != want {
			t.Errorf("%s: found %q, want %d", body, found, want)
		}
	}
}

// callee is a function of a package, or all of the package's methods that have the name.
type callee struct {
	dir, name string
	isMethod  bool
}

// decode stands for the store's Collection.Get and Collection.List.
var decode = callee{name: "a document"}

// parsedFile is a parsed file with the directories of the module's packages that it imports, by their names.
type parsedFile struct {
	*ast.File
	dir     string
	imports map[string]string
}

// droppedViews describes each call of View that drops the error although its function can reach a document.
func droppedViews(t *testing.T, module fs.FS, roots ...string) (places []string) {
	positions := token.NewFileSet()
	files := parseSources(t, positions, module, roots)
	calls := map[callee][]callee{}
	for _, file := range files {
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok {
				caller := callee{file.dir, f.Name.Name, f.Recv != nil}
				calls[caller] = append(calls[caller], file.callees(f)...)
			}
		}
	}
	for _, file := range files {
		for node := range ast.Preorder(file.File) {
			view := droppedView(node)
			if view == nil {
				continue
			}
			if chain := chainToDecode(calls, file.callees(view.Args[0]), map[callee]bool{}); chain != nil {
				places = append(places, fmt.Sprintf("%s reaches %s", positions.Position(view.Pos()), strings.Join(chain, " > ")))
			}
		}
	}
	return places
}

func parseSources(t *testing.T, positions *token.FileSet, module fs.FS, roots []string) (files []parsedFile) {
	parse := func(name string, _ fs.DirEntry, err error) error {
		isProduct := strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") && !strings.HasSuffix(name, ".pb.go")
		if err != nil || !isProduct {
			return err
		}
		text, err := fs.ReadFile(module, name)
		if err != nil {
			return err
		}
		parsed, err := parser.ParseFile(positions, name, text, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		files = append(files, parsedFile{parsed, path.Dir(name), ownImports(parsed)})
		return nil
	}
	for _, root := range roots {
		if err := fs.WalkDir(module, root, parse); err != nil {
			t.Fatal(err)
		}
	}
	return files
}

func ownImports(file *ast.File) map[string]string {
	imports := map[string]string{}
	for _, spec := range file.Imports {
		dir, isOurs := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), "skein/")
		switch {
		case isOurs && spec.Name != nil:
			imports[spec.Name.Name] = dir
		case isOurs:
			imports[path.Base(dir)] = dir
		}
	}
	return imports
}

// droppedView returns the call of a statement like "s.View(f)" or "_ = s.View(f)", and nil for any other node.
func droppedView(node ast.Node) *ast.CallExpr {
	var dropped ast.Expr
	switch statement := node.(type) {
	case *ast.ExprStmt:
		dropped = statement.X
	case *ast.AssignStmt:
		if target, ok := statement.Lhs[0].(*ast.Ident); ok && target.Name == "_" {
			dropped = statement.Rhs[0]
		}
	}
	if call, ok := dropped.(*ast.CallExpr); ok && selectedName(call) == "View" && len(call.Args) == 1 {
		return call
	}
	return nil
}

// selectedName returns "f" for the call "x.f()", and "" for one without a dot.
func selectedName(call *ast.CallExpr) string {
	if selector, ok := call.Fun.(*ast.SelectorExpr); ok {
		return selector.Sel.Name
	}
	return ""
}

// callees returns what some code may call, apart from what it calls inside a function that catches the failure of a document.
func (f parsedFile) callees(code ast.Node) (list []callee) {
	ast.Inspect(code, func(node ast.Node) bool {
		call, ok := node.(*ast.CallExpr)
		if !ok {
			return true
		}
		if slices.Contains([]string{"Try", "try", "View"}, selectedName(call)) {
			return false
		}
		list = append(list, f.resolve(call)...)
		return true
	})
	return list
}

func (f parsedFile) resolve(call *ast.CallExpr) []callee {
	if function, ok := call.Fun.(*ast.Ident); ok {
		return []callee{{dir: f.dir, name: function.Name}}
	}
	selector, ok := call.Fun.(*ast.SelectorExpr)
	if !ok {
		return nil
	}
	name := selector.Sel.Name
	if left, ok := selector.X.(*ast.Ident); ok && f.imports[left.Name] != "" {
		return []callee{{dir: f.imports[left.Name], name: name}}
	}
	if (name == "Get" || name == "List") && len(call.Args) == 2 {
		return []callee{decode}
	}
	methods := []callee{{f.dir, name, true}}
	if ast.IsExported(name) {
		for _, dir := range f.imports {
			methods = append(methods, callee{dir, name, true})
		}
	}
	return methods
}

// chainToDecode returns the names of the calls that lead from one of some callees to a document, nil if none does.
func chainToDecode(calls map[callee][]callee, from []callee, seen map[callee]bool) []string {
	for _, next := range from {
		if next == decode {
			return []string{decode.name}
		}
		if seen[next] {
			continue
		}
		seen[next] = true
		if rest := chainToDecode(calls, calls[next], seen); rest != nil {
			return append([]string{next.name}, rest...)
		}
	}
	return nil
}
