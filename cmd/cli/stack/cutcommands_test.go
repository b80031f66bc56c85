package stack

import (
	"cmp"
	"strings"
	"testing"
)

func TestWarningOfCutCommands(t *testing.T) {
	const extends = "extends: {file: base.yml, service: web}"
	for _, tc := range []struct{ name, keys, override, want string }{
		{name: "and", keys: "command: a && b", want: `dropped: write [sh, -c, "a && b"]`},
		{name: "pipe", keys: "command: a | b", want: "a.yml:4: services.web.command: warning"},
		{name: "entrypoint", keys: "entrypoint: a; b", want: "a.yml:4: services.web.entrypoint: warning"},
		{name: "after an entrypoint", keys: "entrypoint: [httpd]\n    command: -f >log", want: "put both into one such line"},
		{name: "hook", keys: "command: a 2>log\n    x-skein: {hook: before}", want: `"a 2>log"`},
		{name: "quotes", keys: `command: a "b" 'c\n' $$D >>log`, want: `[sh, -c, "a \"b\" 'c\\n' $$D >>log"]`},
		{name: "variable", keys: "command: a $WORD && b", want: `dropped: write [sh, -c, "a $WORD && b"]`},
		{name: "operator in a value", keys: "command: a ${URL}", want: "quote the variable"},
		{name: "quoted value", keys: `command: a "${URL}"`},
		{name: "unused default", keys: "command: a ${WORD:-b&c}"},
		{name: "quoted", keys: `command: sh -c "a && b"`},
		{name: "escaped", keys: `command: find -exec a \;`},
		{name: "list", keys: `command: [a, "&&", b]`},
		{name: "disabled", keys: "command: a && b\n    profiles: [debug]"},
		{name: "overridden", keys: "command: a && b", override: "command: a"},
		{name: "in the override", keys: "command: a", override: "command: a && b", want: "b.yml:1:"},
		{name: "inherited", keys: extends, want: `"base $WORD && b"`},
		{name: "inherited and replaced", keys: extends + "\n    command: a"},
		{name: "variable in the path", keys: `extends: {file: "${BASE:-base.yml}", service: web}`, want: `"COMMAND"`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inDir(t,
				"a.yml", "services:\n  web:\n    image: a\n    "+tc.keys,
				"b.yml", webWith(cmp.Or(tc.override, "user: app")),
				"base.yml", webWith("command: base $WORD && b"))
			source := must(Open(Input{Files: []string{"a.yml", "b.yml"}, Env: []string{"WORD=hidden", "URL=hidden&hidden"}}))

			stack := must(source.ReadCompose(t.Context(), "shop"))

			got := warningsOfMisreadKeys(source, stack)
			if (got == "") != (tc.want == "") || !strings.Contains(got, tc.want) || strings.Contains(got, "hidden") {
				t.Errorf("got %q, want %q", got, tc.want)
			}
			if len(stack.Ignored)+len(stack.Refused) > 0 {
				t.Errorf("--strict would refuse: %v %v", stack.Ignored, stack.Refused)
			}
		})
	}
}
