package stack

import (
	"os"
	"strings"
	"testing"

	"skein/runtime/packed"
)

func TestAdviceOnBinds(t *testing.T) {
	writeTree(t, map[string]string{"Caddyfile": "c", "app.db": "\x00", "big/photo": tooLarge, "www/a": "a", "huge/a": ""})
	if err := os.Truncate("huge/a", packed.MaxBytes+1); err != nil {
		t.Fatal(err)
	}

	for _, c := range []struct {
		name, service string
		says          []string
	}{
		{"an absolute file", `image: a, volumes: ["PWD/Caddyfile:/c"]`, []string{"write ./Caddyfile", `!"files"`}},
		{"read-only", `image: a, volumes: ["PWD/Caddyfile:/c:ro"]`, []string{"write ./Caddyfile", `"files"`}},
		{"an absolute database", `image: a, volumes: ["PWD/app.db:/c"]`, []string{"!write ./"}},
		{"a database", `image: a, volumes: [./app.db:/c]`, []string{"copy the file to the node first"}},
		{"a small folder", `image: a, volumes: [./www:/c]`, []string{`"files"`, "!copy the file"}},
		{"a large folder", `image: a, volumes: [./big:/c]`, []string{`"files"`}},
		{"a folder past the limit", `image: a, volumes: [./huge:/c]`, []string{`!"files"`}},
		{"a missing file", `image: a, volumes: [./gone.conf:/c]`, []string{`!"files"`}},
		{"the build context", `build: www, volumes: [./www:/c]`, []string{"drop the bind"}},
		{"a large build context", `build: huge, volumes: ["./huge:/c:ro"]`, []string{"drop the bind", `!"files"`}},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := readText(t, "services: {web: {%s}}", strings.ReplaceAll(c.service, "PWD", must(os.Getwd())))
			binds := s.readBinds()
			s.adviseOnBinds(binds)

			contains(t, binds[0].Why, c.says...)
			if len(binds[0].Files) > 0 {
				t.Error("trying the cure has uploaded the bind")
			}
		})
	}
}
