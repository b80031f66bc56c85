package stack

import (
	"strings"
	"testing"

	"skein/manager/api/project"
)

func TestStrictRefusesABlankPasswordAfterRemoval(t *testing.T) {
	const password = `environment: {A: "${DB_PASSWORD}"}`
	for _, test := range []struct {
		name, keys         string
		shell              []string
		lenient, stillRuns bool
		refused            string
	}{
		{name: "by its name", keys: password, refused: "DB_PASSWORD"},
		{name: "by its key", keys: `environment: {PASSWORD: "${WORD}"}`, refused: "WORD"},
		{name: "in a URL", keys: `environment: {URL: "postgres://shop:${WORD}@db"}`, refused: "WORD"},
		{name: "from an env file", keys: `env_file: [{path: .env, required: false}]`, refused: "DB_PASSWORD"},
		{name: "without --strict", keys: password, lenient: true},
		{name: "not removed", keys: password, stillRuns: true},
		{name: "given again", keys: password, shell: []string{"DB_PASSWORD=new"}},
		{name: "blank on purpose", keys: password, shell: []string{"DB_PASSWORD="}},
		{name: "no credential", keys: `environment: {MOTTO: "${WORD}"}`},
		{name: "never had a value", keys: `environment: {A: "${SMTP_PASSWORD}"}`},
	} {
		t.Run(test.name, func(t *testing.T) {
			tm := newTeam(t)
			tm.deploy("a.yml", webWith(test.keys), ".env", "DB_PASSWORD=quickfox\nWORD=sleepyfox")
			if !test.stillRuns {
				tm.cluster.services = nil
			}

			inDir(t, "a.yml", webWith(test.keys))
			d := &Deployment{cluster: tm.cluster, cli: &terminal{}, Options: Options{
				Name: "compose", ComposeFirst: true, Build: BuildNone, Strict: !test.lenient,
				Record: func() (*project.Record, error) { return &tm.record, nil },
			}}
			err := d.prepare(t.Context(), must(Open(Input{Files: []string{"a.yml"}, Env: test.shell})))

			if (err != nil) != (test.refused != "") {
				t.Fatalf("got the error %v", err)
			}
			if err != nil && !strings.Contains(err.Error(), test.refused) {
				t.Errorf("the error does not name %s: %v", test.refused, err)
			}
		})
	}
}
