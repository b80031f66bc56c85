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

func TestHeadersAsPeopleWriteThem(t *testing.T) {
	tests := []struct{ name, written, header, want, warning string }{
		{name: "folded", written: "A: >\n  a;\n    b;\n\n  c\n", header: "A", want: "a; b; c"},
		{name: "literal", written: "A: |\n  a;\n  b  c\n", header: "A", want: "a; b  c"},
		{name: "one line", written: `A: " a  b "`, header: "A", want: " a  b "},
		{name: "a list for a CSP", written: "content-security-policy: [a, b]", header: "content-security-policy", want: "a,b", warning: "semicolons"},
		{name: "a list of one", written: "Content-Security-Policy: [a]", header: "Content-Security-Policy", want: "a"},
		{name: "a list that takes commas", written: "Cache-Control: [a, b]", header: "Cache-Control", want: "a,b"},
		{name: "a comma in braces", written: "{A: é, no-store }", header: "no-store", warning: "quote the whole value"},
		{name: "removals in braces", written: `{A: , "B": null, C : ~}`, header: "A"},
		{name: "a removal", written: "Server:", header: "Server"},
		{name: "a date", written: "Sunset: 2030-06-01", header: "Sunset", want: "2030-06-01 00:00:00 +0000 UTC", warning: "quote it"},
		{name: "a dash", written: "-Server:", header: "-Server", warning: `"Server: null"`},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			const start = "services:\n web:\n  image: web\n  routes:\n   host: a.test\n   future: 1\n   response-headers:"
			inDir(t, "a.yml", start+strings.ReplaceAll("\n"+test.written, "\n", "\n    "))
			source := must(Open(Input{Files: []string{"a.yml"}}))
			s := must(source.ReadCompose(t.Context(), "new"))

			got, isSet := s.Services["web"].Labels[route.Label+"."+route.HeaderOption+test.header]
			if !isSet || got != test.want {
				t.Errorf("got %q (set: %v), want %q", got, isSet, test.want)
			}

			warnings := warningsOfMisreadKeys(source, s)
			if !strings.Contains(warnings, test.warning) || test.warning == "" && warnings != "" {
				t.Errorf("warns %q, want %q", warnings, test.warning)
			}
			if len(s.Ignored)+len(s.Refused) > 0 {
				t.Errorf("--strict would refuse %v %v", s.Ignored, s.Refused)
			}
		})
	}
}
