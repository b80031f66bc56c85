package apidoc

import (
	"encoding"
	"encoding/json"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"skein/manager/api/endpoint"
)

// schemas describes Go's types as encoding/json writes them.
type schemas struct {
	t        *testing.T
	named    object
	types    map[string]reflect.Type
	comments map[string]map[string]string // by package; by "Type" and "Type.Field"
}

func newSchemas(t *testing.T) *schemas {
	return &schemas{t, object{}, map[string]reflect.Type{}, map[string]map[string]string{}}
}

// plain returns what a pointer or an endpoint.Raw stands for.
func plain(t reflect.Type) reflect.Type {
	switch {
	case t.Kind() == reflect.Pointer:
		return plain(t.Elem())
	case t.PkgPath() == reflect.TypeFor[endpoint.Row]().PkgPath() && strings.HasPrefix(t.Name(), "Raw["):
		return t.Field(0).Type.Elem()
	}
	return t
}

func isText(t reflect.Type) bool {
	return reflect.PointerTo(t).Implements(reflect.TypeFor[encoding.TextMarshaler]())
}

var typeArgument = regexp.MustCompile(`\[.*\.(\w+)\]`)

func nameOf(t reflect.Type) string {
	if t.PkgPath() == "github.com/moby/moby/api/types/volume" { // we have a package of that name too
		return "docker" + t.String()
	}
	return typeArgument.ReplaceAllString(t.String(), "Of$1")
}

func (s *schemas) of(t reflect.Type) object {
	t = plain(t)
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[time.Time]():
		return object{"type": "string", "format": "date-time"}
	case t == reflect.TypeFor[time.Duration]():
		return object{"type": "integer", "format": "nanoseconds"}
	case t == reflect.TypeFor[json.RawMessage](), kind == reflect.Interface:
		return object{}
	case isText(t), kind == reflect.String:
		return object{"type": "string"}
	case reflect.PointerTo(t).Implements(reflect.TypeFor[json.Marshaler]()):
		s.t.Errorf("%s writes its own JSON: describe it here", t)
		return object{}
	case kind == reflect.Bool:
		return object{"type": "boolean"}
	case kind >= reflect.Int && kind <= reflect.Uint64:
		return object{"type": "integer"}
	case kind == reflect.Float32, kind == reflect.Float64:
		return object{"type": "number"}
	case kind == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return object{"type": []string{"string", "null"}, "contentEncoding": "base64"}
	case kind == reflect.Slice, kind == reflect.Array:
		return object{"type": []string{"array", "null"}, "items": s.of(t.Elem())}
	case kind == reflect.Map:
		return object{"type": []string{"object", "null"}, "additionalProperties": s.of(t.Elem())}
	case t.Name() == "":
		return s.ofStruct(t)
	}
	name := nameOf(t)
	if released, hasMoved := releasedNames[name]; hasMoved {
		name = released
	}
	switch s.types[name] {
	case t:
	case nil:
		s.types[name] = t
		s.named[name] = s.ofStruct(t)
	default:
		s.t.Errorf("two types are called %s", name)
	}
	return object{"$ref": "#/components/schemas/" + name}
}

func (s *schemas) ofStruct(t reflect.Type) object {
	return s.described(object{"type": "object", "properties": s.properties(t)}, t, "")
}

func (s *schemas) properties(t reflect.Type) object {
	all, own := object{}, object{} // own fields hide embedded ones
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case name == "" && f.Anonymous && plain(f.Type).Kind() == reflect.Struct:
			maps.Copy(all, s.properties(plain(f.Type)))
			continue
		case name == "-" || !f.IsExported():
			continue
		case name == "":
			name = f.Name
		}
		schema := s.of(f.Type)
		switch {
		case strings.Contains(options, "string"):
			schema = object{"type": "string"}
		case f.Type.Kind() == reflect.Pointer && !strings.Contains(options, "omit"):
			schema = object{"anyOf": []object{schema, {"type": "null"}}}
		}
		own[name] = s.described(schema, t, "."+f.Name)
	}
	maps.Copy(all, own)
	return all
}

// described adds the comment on a type of Skein's, or on its ".Field".
func (s *schemas) described(schema object, t reflect.Type, field string) object {
	dir, ours := strings.CutPrefix(t.PkgPath(), "skein/")
	if !ours {
		return schema
	}
	if s.comments[dir] == nil {
		s.comments[dir] = comments(s.t, "../../"+dir)
	}
	name, _, _ := strings.Cut(t.Name(), "[")
	if text := s.comments[dir][name+field]; text != "" {
		schema["description"] = strings.Join(strings.Fields(text), " ")
	}
	return schema
}

func comments(t *testing.T, dir string) map[string]string {
	found := map[string]string{}
	files, _ := filepath.Glob(dir + "/*.go") // the pattern is well-formed
	for _, name := range files {
		file, err := parser.ParseFile(token.NewFileSet(), name, nil, parser.ParseComments)
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range file.Decls {
			decl, ok := d.(*ast.GenDecl)
			if !ok || decl.Tok != token.TYPE {
				continue
			}
			for _, spec := range decl.Specs {
				typ := spec.(*ast.TypeSpec)
				fields, ok := typ.Type.(*ast.StructType)
				if !ok {
					continue
				}
				found[typ.Name.Name] = decl.Doc.Text() + typ.Doc.Text()
				for _, f := range fields.Fields.List {
					for _, field := range f.Names {
						found[typ.Name.Name+"."+field.Name] = f.Doc.Text() + f.Comment.Text()
					}
				}
			}
		}
	}
	return found
}

// releasedNames keeps the names of types that have moved to another package, since generated clients use them.
var releasedNames = map[string]string{"backup.Account": "destination.Account"}
