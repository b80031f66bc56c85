package orchestrator

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"testing"
)

// A value that is built anywhere else lacks fields, and its methods then give wrong answers or panic.
func TestOnlyConstructorsBuildPassesAndViews(t *testing.T) {
	for _, tt := range []struct{ name, constructor string }{
		{name: "pass", constructor: "newPass"},
		{name: "serviceView", constructor: "viewOf"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := buildersOf(t, tt.name); !slices.Equal(got, []string{tt.constructor}) {
				t.Errorf("%v build a %s, want only %s", got, tt.name, tt.constructor)
			}
		})
	}
}

// buildersOf returns the functions of this package that make a value of a type, once for each place.
func buildersOf(t *testing.T, typeName string) (functions []string) {
	paths, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}

	for _, path := range paths {
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		for _, declaration := range file.Decls {
			name := path
			if function, ok := declaration.(*ast.FuncDecl); ok {
				name = function.Name.Name
			}
			for node := range ast.Preorder(declaration) {
				if typeBuiltBy(node) == typeName {
					functions = append(functions, name)
				}
			}
		}
	}
	return functions
}

// typeBuiltBy returns T for T{}, new(T) and "var x T".
func typeBuiltBy(node ast.Node) string {
	switch node := node.(type) {
	case *ast.CompositeLit:
		return types.ExprString(node.Type)
	case *ast.ValueSpec:
		return types.ExprString(node.Type)
	case *ast.CallExpr:
		if types.ExprString(node.Fun) == "new" {
			return types.ExprString(node.Args[0])
		}
	}
	return ""
}
