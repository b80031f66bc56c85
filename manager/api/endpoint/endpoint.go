// Package endpoint has the table of Skein's own routes in the HTTP API: table.go. A row says who answers, who may ask, what is audited,
// and which types travel. The gateway, the access check and docs/openapi.yaml follow it.
//
// To add a route, add a row, give it a handler with Bind or BindBody, and run: go test ./test/apidoc -update
package endpoint

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"slices"
	"strings"
)

// Row is one route. With only By and Doc it is for admins, and audited unless it is a GET.
type Row struct {
	By    Answerer
	Right Right
	Shows Shows
	Audit Audit

	Doc          string
	Query        string // the names of its parameters, with spaces between them
	Created      bool   // it answers with 201
	OptionalBody bool   // for the Leader only
	OneOf        []any  // values of the types of the answer, where Out is any

	// From the declaration. Path may have {id} for one segment, or end in {id...}, which may have slashes.
	Method, Path string
	In, Out      reflect.Type
}

// Of is a Row with the types of its body and its answer, so that the compiler checks its handler. It has no methods: each package that
// names a row would compile them again.
type Of[In, Out any] Row

// Bodies and answers that are not decoded or encoded as JSON. A handler reads Bytes, and writes Bytes, Progress and Upgrade, by itself.
type (
	// None is no body, and as an answer status 204.
	None struct{}
	// Bytes is a stream of any length.
	Bytes struct{}
	// Progress is a stream of Docker's JSON messages.
	Progress struct{}
	// Upgrade is status 101, after which the connection carries another protocol.
	Upgrade struct{}
)

// Raw is the JSON of a T that a node passes on unread, so that it loses no field that only the managers know.
type Raw[T any] struct {
	_ [0]T
	json.RawMessage
}

// rows is filled by the declarations of table.go, and by nothing else.
var rows []*Row

func add[In, Out any](pattern string, r Row) *Of[In, Out] {
	r.Method, r.Path, _ = strings.Cut(pattern, " ")
	r.In, r.Out = reflect.TypeFor[In](), reflect.TypeFor[Out]()
	rows = append(rows, &r)
	return (*Of[In, Out])(&r)
}

// All returns the rows in the order of the table.
func All() []*Row { return slices.Clone(rows) }

// Find returns the row of a request, or nil, and what stands for its {id}. The path is decoded and has no version.
func Find(method, path string) (*Row, string) {
	for _, r := range rows {
		if r.Method != method {
			continue
		}
		if ref, ok := r.match(path); ok {
			return r, ref
		}
	}
	return nil, ""
}

func (r *Row) match(path string) (string, bool) {
	before, wildcard, after := r.split()
	if wildcard == "" {
		return "", path == r.Path
	}
	rest, begins := strings.CutPrefix(path, before)
	ref, ends := strings.CutSuffix(rest, after)
	isSegment := ref != "." && ref != ".." && !strings.Contains(ref, "/")
	return ref, begins && ends && ref != "" && (isSegment || wildcard == "id...")
}

func (r *Row) split() (before, wildcard, after string) {
	before, rest, _ := strings.Cut(r.Path, "{")
	wildcard, after, _ = strings.Cut(rest, "}")
	return before, wildcard, after
}

// PathOf returns the decoded path with ref for {id}.
func (r *Row) PathOf(ref string) string {
	before, _, after := r.split()
	return before + ref + after
}

// Pattern is "METHOD PATH". It names the route to the leader, which may be of another version.
func (r *Row) Pattern() string { return r.Method + " " + r.Path }

// Audited reports whether a request is recorded though it was not refused.
func (r *Row) Audited() bool {
	return r.Audit == Always || r.Audit == UnlessGet && r.Method != http.MethodGet
}

// Binding is a row with its handler. R is a request in the form that its server has: of feature, skeinapi or gateway.
type Binding[R any] struct {
	Row    *Row
	Handle func(context.Context, R) (any, error)
}

// Bind gives a row without a body in JSON its handler.
func Bind[In None | Bytes, Out, R any](row *Of[In, Out], handle func(context.Context, R) (Out, error)) Binding[R] {
	return Binding[R]{(*Row)(row), func(ctx context.Context, r R) (any, error) {
		answer, err := handle(ctx, r)
		return (*Row)(row).check(answer, err)
	}}
}

// Decoder is a request with a body in JSON. For OptionalBody, its error for an empty one wraps io.EOF.
type Decoder interface{ Decode(into any) error }

// BindBody gives a row its handler, which gets the decoded body.
func BindBody[In, Out any, R Decoder](row *Of[In, Out], handle func(context.Context, R, In) (Out, error)) Binding[R] {
	return Binding[R]{(*Row)(row), func(ctx context.Context, r R) (any, error) {
		var body In
		if err := r.Decode(&body); err != nil && (!row.OptionalBody || !errors.Is(err, io.EOF)) {
			return nil, err
		}
		answer, err := handle(ctx, r, body)
		return (*Row)(row).check(answer, err)
	}}
}

// check does for OneOf what the compiler does for other answers.
func (r *Row) check(answer any, err error) (any, error) {
	declared := func(v any) bool { return reflect.TypeOf(v) == reflect.TypeOf(answer) }
	if err == nil && r.OneOf != nil && !slices.ContainsFunc(r.OneOf, declared) {
		return nil, fmt.Errorf("%s answered with a %T, which its row does not have", r.Pattern(), answer)
	}
	return answer, err
}
