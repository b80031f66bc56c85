package stack

import (
	"maps"
	"strings"
	"testing"

	"skein/manager/api/route"
)

func TestResponseHeadersSurviveComposeAndConfig(t *testing.T) {
	const options = `{host: a.test, response-headers: {Policy: 'a=("b"), c; d', Zero: 0, Flag: true, Word: off, Gone: null, Empty: "", List: [a, b]}}`
	want := map[string]string{"Policy": `a=("b"), c; d`, "Zero": "0", "Flag": "true", "Word": "off", "Gone": "", "Empty": "", "List": "a,b"}

	tests := []struct{ name, key string }{
		{"a list of routes", "routes: [" + options + "]"},
		{"one route", "routes: " + options},
		{"under x-skein", "x-skein: {routes: [" + options + "]}"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inDir(t, "a.yml", "services: {web: {image: web, "+test.key+"}}")
			file := Input{Files: []string{"a.yml"}}
			merged := must(must(Open(file)).Config(t.Context(), false))

			for _, input := range []Input{file, {Files: []string{"-"}, Stdin: strings.NewReader(string(merged))}} {
				stack := must(must(Open(input)).ReadCompose(t.Context(), "new"))
				got := must(route.Parse(stack.Services["web"].Labels))[0].ResponseHeaders
				if !maps.Equal(got, want) {
					t.Errorf("from %s: got %q, want %q", input.Files, got, want)
				}
			}
		})
	}
}
