package apidoc

import (
	"go/ast"
	"go/parser"
	"go/token"
	"regexp"
	"strings"
	"testing"

	"skein/manager/api/endpoint"
)

// declared is a row of Skein's own routes with its variable, and the comment on its group.
type declared struct {
	*endpoint.Row
	name, group string
}

func table(t *testing.T) (list []declared) {
	file, err := parser.ParseFile(token.NewFileSet(), "../../manager/api/endpoint/table.go", nil, parser.ParseComments)
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range file.Decls {
		if group, ok := d.(*ast.GenDecl); ok && group.Tok == token.VAR {
			for _, spec := range group.Specs {
				list = append(list, declared{name: spec.(*ast.ValueSpec).Names[0].Name, group: strings.TrimSpace(group.Doc.Text())})
			}
		}
	}
	rows := endpoint.All()
	if len(rows) != len(list) {
		t.Fatalf("table.go has %d variables, the package %d rows", len(list), len(rows))
	}
	for i := range list {
		list[i].Row = rows[i]
	}
	return list
}

// TestEveryRowIsBound reads the code, because only a running daemon has all handlers. The compiler has checked their types.
func TestEveryRowIsBound(t *testing.T) {
	const binding = `endpoint\.Bind(?:Body)?\(\s*endpoint\.(\w+)`
	onLeader, onNode := words(t, binding, "manager"), words(t, binding, "agent", "cmd/daemon")
	for _, r := range table(t) {
		want, other := onNode[r.name], onLeader[r.name]
		if r.By == endpoint.Leader {
			want, other = other, want
		}
		if r.Row == (*endpoint.Row)(endpoint.SearchAudit) { // a node in no cluster answers too
			other--
		}
		if want != 1 || other != 0 {
			t.Errorf("%s is answered by %s: it has %d handlers there and %d elsewhere, want one there", r.name, r.By, want, other)
		}
	}
}

// A router or a feature that names a pattern by itself has a handler without a row.
func TestPatternsAreInTheTableOnly(t *testing.T) {
	const pattern = `"((?:GET|HEAD|POST|PUT|DELETE) /skein/[^" ]*)"`
	inTable := words(t, pattern, "manager/api/endpoint")
	for found, n := range words(t, pattern, "agent", "manager", "cmd/daemon") {
		if n != inTable[found] {
			t.Errorf("%s is named outside of manager/api/endpoint: declare a row, and bind the handler to it", found)
		}
	}
}

// TestParametersAreRead finds names that no code mentions, and those in a row's text that it does not list.
func TestParametersAreRead(t *testing.T) {
	known := words(t, `(?:Get\(|Has\(|\[|number\(r, |number\(|Query = )"([\w-]+)"`, "agent", "manager", "cmd/daemon")
	for _, r := range table(t) {
		for name := range strings.FieldsSeq(r.Query) {
			if known[name] == 0 {
				t.Errorf("%s has the parameter %s, but no code reads it", r.name, name)
			}
		}
		for _, m := range regexp.MustCompile("`([a-z-]+)=").FindAllStringSubmatch(r.Doc, -1) {
			if !strings.Contains(" "+r.Query+" ", " "+m[1]+" ") {
				t.Errorf("%s explains the parameter %s, but does not list it", r.name, m[1])
			}
		}
	}
}
