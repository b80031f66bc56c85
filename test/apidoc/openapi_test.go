package apidoc

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"reflect"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/common"
	"github.com/moby/moby/api/types/jsonstream"
	"go.yaml.in/yaml/v3"

	"skein/manager/api/account"
	"skein/manager/api/endpoint"
)

type object = map[string]any

func TestOpenAPIIsCurrent(t *testing.T) {
	s, paths := newSchemas(t), map[string]object{}
	for _, r := range table(t) {
		path := strings.Replace(r.Path, "...", "", 1)
		if paths[path] == nil {
			paths[path] = object{}
		}
		paths[path][strings.ToLower(r.Method)] = s.operation(r)
	}
	failure := object{"description": "An error. The status tells its kind.", "content": s.content(reflect.TypeFor[common.ErrorResponse]()),
		"headers": object{endpoint.ReasonHeader: object{"description": "The cause for programs: JSON with `Code`, escaped like a query.", "schema": object{"type": "string"}}}}
	text := bytes.NewBufferString("# Generated from manager/api/endpoint by: go test ./test/apidoc -update\nopenapi: 3.1.0\n")
	enc := yaml.NewEncoder(text)
	enc.SetIndent(2)
	err := enc.Encode(object{
		"info":     object{"title": "Skein's own routes", "version": "1", "description": "What Skein serves beside the Docker Engine API."},
		"paths":    paths,
		"security": []object{{}, {"token": []string{}}, {"certificate": []string{}}},
		"components": object{
			"schemas":   s.named,
			"responses": object{"Error": failure},
			"securitySchemes": object{
				"token":       object{"type": "apiKey", "in": "header", "name": account.TokenHeader, "description": "On a node's socket."},
				"certificate": object{"type": "mutualTLS", "description": "On a manager's --api-addr."},
			},
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	current(t, "docs/openapi.yaml", text.String())
}

func (s *schemas) operation(r declared) object {
	op := object{
		"operationId": r.name, "tags": []string{r.group}, "description": r.Doc,
		"x-answered-by": r.By, "x-right": rightOf(r), "x-audited": r.Audited(),
	}
	var parameters []object
	text := object{"type": "string"}
	if strings.Contains(r.Path, "{") {
		parameters = append(parameters, object{"name": "id", "in": "path", "required": true, "schema": text})
	}
	for name := range strings.FieldsSeq(r.Query) {
		parameters = append(parameters, object{"name": name, "in": "query", "schema": text})
	}
	if parameters != nil {
		op["parameters"] = parameters
	}
	if r.In != reflect.TypeFor[endpoint.None]() {
		op["requestBody"] = object{"required": !r.OptionalBody, "content": s.content(r.In)}
	}
	responses := object{"default": object{"$ref": "#/components/responses/Error"}}
	var bodies []reflect.Type
	for _, out := range answers(r) {
		switch out {
		case reflect.TypeFor[endpoint.None]():
			responses["204"] = object{"description": "Done."}
		case reflect.TypeFor[endpoint.Upgrade]():
			responses["101"] = object{"description": "The connection carries the stream."}
		default:
			bodies = append(bodies, out)
		}
	}
	switch {
	case r.Created:
		responses["201"] = object{"description": "Created.", "content": s.content(bodies...)}
	case bodies != nil:
		responses["200"] = object{"description": "Done.", "content": s.content(bodies...)}
	}
	op["responses"] = responses
	return op
}

func (s *schemas) content(types ...reflect.Type) object {
	var schema object
	switch {
	case len(types) > 1:
		var list []object
		for _, t := range types {
			list = append(list, s.of(t))
		}
		schema = object{"anyOf": list}
	case types[0] == reflect.TypeFor[endpoint.Bytes]():
		return object{"application/octet-stream": object{}}
	case types[0] == reflect.TypeFor[endpoint.Progress]():
		schema = s.of(reflect.TypeFor[jsonstream.Message]())
		schema["description"] = "One such object a line."
	default:
		schema = s.of(types[0])
	}
	return object{"application/json": object{"schema": schema}}
}

func answers(r declared) (types []reflect.Type) {
	if r.OneOf == nil {
		return []reflect.Type{r.Out}
	}
	for _, v := range r.OneOf {
		types = append(types, reflect.TypeOf(v))
	}
	return types
}

func rightOf(r declared) string {
	right := cmp.Or(string(r.Right), "admin")
	if r.Shows != "" {
		right += "; users see " + string(r.Shows)
	}
	return right
}

// The page's text before this line is written by hand.
const generatedBelow = "<!-- generated below: go test ./test/apidoc -update -->\n"

func TestPageOfOwnRoutesIsCurrent(t *testing.T) {
	const file = "docs/reference/skein-api.md"
	head, _, _ := strings.Cut(read(t, "../../"+file), generatedBelow)
	page, group := bytes.NewBufferString(head+generatedBelow), ""
	for _, r := range table(t) {
		if r.group != group {
			group = r.group
			fmt.Fprintf(page, "\n## %s\n\n| Route | Does | Body → answer | Answered by | Right | Audited |\n|---|---|---|---|---|---|\n", group)
		}
		does := r.Doc
		if r.Query != "" {
			does += " Query: `" + strings.ReplaceAll(r.Query, " ", "`, `") + "`."
		}
		var outs []string
		for _, out := range answers(r) {
			outs = append(outs, inWords(out))
		}
		types, audited := "→ "+strings.Join(outs, " or "), "no"
		if r.In != reflect.TypeFor[endpoint.None]() {
			types = inWords(r.In) + " " + types
		}
		if r.Audited() {
			audited = "yes"
		}
		fmt.Fprintf(page, "| `%s` | %s | %s | %s | %s | %s |\n", r.Pattern(), does, types, r.By, rightOf(r), audited)
	}
	current(t, file, page.String())
}

func inWords(t reflect.Type) string {
	t = plain(t)
	word, ok := map[reflect.Type]string{
		reflect.TypeFor[endpoint.None](): "204", reflect.TypeFor[endpoint.Upgrade](): "101", reflect.TypeFor[endpoint.Bytes](): "bytes",
		reflect.TypeFor[endpoint.Progress](): "Docker's progress messages", reflect.TypeFor[struct{}](): "`{}`",
	}[t]
	switch {
	case ok:
		return word
	case t.Kind() == reflect.Slice:
		return "list of " + inWords(t.Elem())
	case isText(t):
		return "string"
	}
	return "`" + nameOf(t) + "`"
}

func current(t *testing.T, file, want string) {
	if *update {
		if err := os.WriteFile("../../"+file, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if read(t, "../../"+file) != want {
		t.Errorf("%s is out of date: run go test ./test/apidoc -update", file)
	}
}
