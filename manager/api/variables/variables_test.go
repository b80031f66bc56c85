package variables

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/compose-spec/compose-go/v2/template"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/route"
)

func TestRenderAgreesWithCompose(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	values := map[string]string{"A": "a$B", "B": "b c", "EMPTY": ""}
	pieces := []string{"x", " ", ":", "$$", "$A/", "${B}", "${EMPTY}", "${EMPTY:-d}", "${EMPTY-d}", "${NONE-${A}}", "${A:+y}", "${NONE+y}", "${B:?no}", "${EMPTY:?no}"}
	for range 2000 {
		text := ""
		for range random.IntN(5) {
			text += pieces[random.IntN(len(pieces))]
		}
		want, wantErr := template.Substitute(text, func(name string) (string, bool) {
			value, ok := values[name]
			return value, ok
		})
		got, err := Render(text, values)
		if (err != nil) != (wantErr != nil) || err == nil && got != want {
			t.Fatalf("%q: got %q, %v; want %q, %v", text, got, err, want, wantErr)
		}
	}
}

func TestRecover(t *testing.T) {
	for _, row := range []struct{ text, have, want string }{
		{"${A}", "x\ny", "map[A:x\ny]"},
		{"pg://${A}:${B}@db", "pg://ann:p@ss@db", "map[A:ann B:p@ss]"},
		{"${A}:${B}", "x:y:z", "map[]"},
		{"${KNOWN}:${B}", "x:y:z", "map[B:y:z]"},
		{"${A:-d}/${B}", "d/b", "map[B:b]"},
		{"pg://${A}", "mysql://a", "map[]"},
	} {
		got := Recover(project.Use{Text: []string{row.text}}, []string{row.have}, map[string]string{"KNOWN": "x"})
		if fmt.Sprint(got) != row.want {
			t.Errorf("%+v: got %v", row, got)
		}
	}
}

func TestRewrite(t *testing.T) {
	for _, row := range []struct {
		text       string
		split      bool
		have, want string // words with | between them
	}{
		{"pg://${NEW}@${HOST}", false, "pg://old@db", "pg://n w@db"},
		{"pg://${NEW}@${HOST}", false, "pg://old@by-hand", "pg://n w@by-hand"},
		{"pg://${NEW}@db", false, "pg://old@by-hand", ""},
		{`run --pass "${NEW}"`, true, "run|--pass|old", "run|--pass|n w"},
		{"run ${NEW}", true, "run|old", "run|n|w"},
		{"run ${NEW}", true, "run|old|--by-hand", ""},
	} {
		use := project.Use{Text: []string{row.text}, Split: row.split}
		got, err := Rewrite(use, strings.Split(row.have, "|"), map[string]string{"NEW": "n w", "HOST": "db"}, []string{"NEW"})
		if strings.Join(got, "|") != row.want || (err != nil) != (row.want == "") {
			t.Errorf("%+v: got %q, %v", row, got, err)
		}
	}
}

func TestWhoGetsANewKey(t *testing.T) {
	inFile := func(service, key, text string) []project.Use {
		return []project.Use{{Kind: project.UseEnv, Object: service, Key: key, Text: []string{text}}}
	}
	for name, row := range map[string]struct {
		source       project.Source
		routed, want string
	}{
		"nothing marks the app":    {},
		"built, and its image":     {project.Source{Built: []string{"web"}}, "proxy", "web worker"},
		"behind a route":           {project.Source{}, "web", "web worker"},
		"reads .env":               {project.Source{ReadsDotEnv: []string{"db"}}, "", "db"},
		"a key of the file":        {project.Source{Built: []string{"web"}, Uses: inFile("db", "KEY", "literal")}, "", "db"},
		"the file says where":      {project.Source{Built: []string{"web"}, Uses: inFile("db", "KEY", "${KEY}")}, "", "db"},
		"a literal beside its use": {project.Source{Uses: append(inFile("web", "KEY", "${KEY}"), inFile("worker", "KEY", "own")...)}, "", "web"},
	} {
		app := App{Source: row.source, Services: map[string]*swarm.ServiceSpec{}}
		for service, image := range map[string]string{"web": "app", "worker": "app:latest@sha256:1", "db": "postgres", "proxy": "nginx"} {
			app.Services[service] = &swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: image}}}
		}
		if row.routed != "" {
			app.Services[row.routed].Labels = map[string]string{route.Key(0, "host"): "shop.test"}
		}
		app.Apply(map[string]string{"KEY": "new"}, []string{"KEY"})
		var got []string
		for service, spec := range app.Services {
			if slices.Contains(spec.TaskTemplate.ContainerSpec.Env, "KEY=new") {
				got = append(got, service)
			}
		}
		slices.Sort(got)
		if strings.Join(got, " ") != row.want {
			t.Errorf("%s: got %v, want %s", name, got, row.want)
		}
	}
}
