package variables

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"skein/manager/api/project"
	"skein/manager/api/redact"
)

// hiddenBy returns values that know one use. The variable SET is one of "skein env set".
func hiddenBy(use project.Use) *redact.Values {
	values := &redact.Values{}
	if template, isHidden := TemplateOf(use, map[string]string{"N": "1", "V": "v1", "MODE": "prod"}, func(name string) bool { return name == "SET" }); isHidden {
		values.AddTemplate(template)
	}
	return values
}

func TestPlansHideShortValuesByTheirPlace(t *testing.T) {
	env := func(text string) project.Use {
		return project.Use{Kind: project.UseEnv, Object: "shop_web", Key: "A", Text: []string{text}}
	}
	other := func(key, text string) project.Use {
		return project.Use{Kind: project.UseOther, Key: "services.web." + key, Text: []string{text}}
	}

	for _, test := range []struct {
		name              string
		use               project.Use
		path, value, want string
	}{
		{"a plain value", env("${N}"), "C.Env.A", "1", "1"},
		{"a whole value", env("${V}"), "C.Env.A", "v1", "(hidden)"},
		{"in a history", env("${V}"), "C.Env[0]", "A=v1", "A=(hidden)"},
		{"a part", env("v1-${N}-1"), "C.Env.A", "v1-1-1", "v1-(hidden)-1"},
		{"another key", env("${V}"), "C.Env.B", "v1", "v1"},
		{"a default", env("${LEVEL:-info}"), "C.Env.A", "info", "info"},
		{"a default beside a value", env("${LEVEL:-info}/${MODE}"), "C.Env.A", "info/prod", "info/(hidden)"},
		{"any value of a variable that was set", env("a${SET}z"), "C.Env.A", "a77z", "a(hidden)z"},
		{"an env file", project.Use{Kind: project.UseEnvFile, Object: "shop_web", Key: "A"}, "C.Env.A", "eu1", "(hidden)"},
		{"the env file of another service", project.Use{Kind: project.UseEnvFile, Object: "shop_db", Key: "A"}, "C.Env.A", "eu1", "eu1"},
		{"a label", other("labels.a.b", "${N}"), "Labels.a.b", "1", "(hidden)"},
		{"a label in a list", other("deploy.labels", "a=${N}"), "Labels.a", "1", "(hidden)"},
		{"a count", other("deploy.replicas", "${N}"), "Mode.Replicated.Replicas", "1", "1"},
		{"an image", other("image", "web:${N}"), "C.Image", "web:1", "web:1"},
	} {
		t.Run(test.name, func(t *testing.T) {
			hide := hiddenBy(test.use).InDiff(redact.Diff{After: map[string]string{"Name": "shop_web", test.path: test.value}})
			if _, got := hide(test.path, "", test.value); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestReadersSeeNoShortValuesInCommands(t *testing.T) {
	for _, test := range []struct{ name, command, args, want string }{
		{"one of two equal words", "serve -v 1 -n ${N}", "serve -v 1 -n 1", "serve -v 1 -n <hidden>"},
		{"quotes", `sh -c "run '${MODE}' now"`, "sh -c run prod now", "sh -c run <hidden> now"},
		{"after an entrypoint", "serve -n ${N}", "init -- serve -n 1", "init -- serve -n <hidden>"},
		{"without the program", "serve -n ${N}", "-n 1", "-n <hidden>"},
		{"a variable that was set", "serve -n ${SET} -v", "serve -n 8 -v", "serve -n <hidden> -v"},
		{"another command", "serve -n ${N}", "sleep 1", "sleep 1"},
		{"a spelled-out password", "redis", "redis --requirepass abc", "redis --requirepass <hidden>"},
	} {
		t.Run(test.name, func(t *testing.T) {
			response, err := json.Marshal(hiddenBy(project.Use{Kind: project.UseCommand, Text: []string{test.command}}).Exposed())
			if err != nil {
				t.Fatal(err)
			}
			onNode := &redact.Values{}
			if err := onNode.AddExposed(response); err != nil {
				t.Fatal(err)
			}

			var args []any
			for word := range strings.FieldsSeq(test.args) {
				args = append(args, word)
			}
			onNode.Object(map[string]any{"Args": args})

			if got := fmt.Sprint(args); got != "["+test.want+"]" {
				t.Errorf("got %s, want [%s]", got, test.want)
			}
		})
	}
}
