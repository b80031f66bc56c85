package endpoint

import (
	"context"
	"encoding/json"
	"reflect"
	"strings"
	"testing"

	"skein/manager/api/rotation"
)

func TestFind(t *testing.T) {
	for request, want := range map[string]string{
		"GET /skein/stacks/shop":                         "GET /skein/stacks/{id} shop",
		"GET /skein/stacks/diff":                         "GET /skein/stacks/{id} diff",
		"GET /skein/stacks/shop/diff":                    "GET /skein/stacks/{id}/diff shop",
		"DELETE /skein/images/a.test/shop/web:1":         "DELETE /skein/images/{id...} a.test/shop/web:1",
		"DELETE /skein/registries/https://r.example/v1/": "DELETE /skein/registries/{id...} https://r.example/v1/",
		"POST /skein/volumes/move":                       "POST /skein/volumes/move ",
		"POST /skein/stacks/plan":                        "",
		"GET /skein/stacks/":                             "",
		"GET /skein/stacks/..":                           "",
		"GET /skein/stacks/shop/":                        "",
		"GET /skein/stacks//diff":                        "",
		"GET /skein/stacks/shop/../bank/diff":            "",
		"GET //skein/users":                              "",
		"HEAD /skein/backup":                             "",
		"DELETE /skein/images/":                          "",
	} {
		method, path, _ := strings.Cut(request, " ")
		got := ""
		if row, ref := Find(method, path); row != nil {
			got = row.Pattern() + " " + ref
			if row.PathOf(ref) != path {
				t.Errorf("%s: the path comes back as %s", request, row.PathOf(ref))
			}
		}
		if got != want {
			t.Errorf("%s: got %q, want %q", request, got, want)
		}
	}
}

// The order of the table must not decide a right.
func TestNoPathHasTwoRows(t *testing.T) {
	for _, a := range rows {
		for _, b := range rows {
			for segment := range strings.SplitSeq(b.PathOf("x"), "/") {
				if _, ok := b.match(a.PathOf(segment)); ok && segment != "" && a != b && a.Method == b.Method && strings.Contains(a.Path, "{") {
					t.Errorf("%s is of %s and of %s", a.PathOf(segment), a.Pattern(), b.Pattern())
				}
			}
			if _, ok := b.match(a.Path); ok && a != b && a.Method == b.Method {
				t.Errorf("%s is also of %s", a.Pattern(), b.Pattern())
			}
		}
	}
}

func TestRowsAreWhole(t *testing.T) {
	for _, r := range rows {
		_, wildcard, after := r.split()
		switch {
		case r.By == "" || r.Doc == "":
			t.Errorf("%s needs By and Doc", r.Pattern())
		case (r.Out == reflect.TypeFor[any]()) != (r.OneOf != nil):
			t.Errorf("%s: OneOf goes with the answer any", r.Pattern())
		case strings.Contains(after, "{") || wildcard != "" && wildcard != "id" && wildcard+after != "id...":
			t.Errorf("%s: want one {id}, or {id...} at the end", r.Pattern())
		case r.By == Leader && (r.Created || r.Out == reflect.TypeFor[None]() || r.Out == reflect.TypeFor[Bytes]()):
			t.Errorf("%s: the leader answers in JSON, with 200", r.Pattern())
		case r.OptionalBody && r.By != Leader:
			t.Errorf("%s: only the leader tells an empty body from a broken one", r.Pattern())
		case r.Method == "GET" && r.In != reflect.TypeFor[None]():
			t.Errorf("%s has a body", r.Pattern())
		}
	}
}

type body string

func (b body) Decode(into any) error {
	return json.NewDecoder(strings.NewReader(string(b))).Decode(into)
}

func TestBindBody(t *testing.T) {
	handle := func(_ context.Context, _ body, r rotation.Rollback) (rotation.Result, error) {
		return rotation.Result{Version: r.To}, nil
	}
	optional, required := BindBody(RollBackSecret, handle), BindBody(&Of[rotation.Rollback, rotation.Result]{}, handle)
	if got, err := required.Handle(t.Context(), `{"To":2}`); err != nil || got.(rotation.Result).Version != 2 {
		t.Errorf("got %v, %v", got, err)
	}
	if _, err := required.Handle(t.Context(), ""); err == nil {
		t.Error("a required body may be missing")
	}
	if _, err := optional.Handle(t.Context(), ""); err != nil {
		t.Errorf("without an optional body: %v", err)
	}
	if _, err := optional.Handle(t.Context(), `{"To":`); err == nil {
		t.Error("half of a body is taken for none")
	}
}

func TestOneOf(t *testing.T) {
	for answer, declared := range map[any]bool{None{}: true, VolumeRestored{}: true, &VolumeRestored{}: false, nil: false} {
		bound := Bind(RestoreVolume, func(context.Context, body) (any, error) { return answer, nil })
		if _, err := bound.Handle(t.Context(), ""); (err == nil) != declared {
			t.Errorf("%T: %v", answer, err)
		}
	}
}
