package stack

import (
	"strings"
	"testing"
)

func TestSettings(t *testing.T) {
	const web = "services:\n  web:\n    image: web\n"
	for name, c := range map[string]struct {
		file string
		want []string
	}{
		"nested keys":        {web + "    x-skein: {node: {down-grace: 5m}, freeze: on}", []string{`"skein.node.down-grace":"5m"`, `"skein.freeze":"on"`, "!start-first"}},
		"a list":             {web + "    routes: [a.test, '${B:-b.test}/api']", []string{`"skein.routes":"a.test,b.test/api"`, "start-first"}},
		"a mixed list":       {web + "    x-skein: {routes: [a.test, {host: b.test, port: 81}]}", []string{`"skein.routes.0":"a.test"`, `"skein.routes.1.port":"81"`}},
		"with a volume":      {web + "    routes: a.test\n    volumes: [./db:/db]", []string{"skein.routes", "!start-first"}},
		"by extends":         {web + "    extends: {file: b.yml, service: base}", []string{`"skein.routes":"base.test"`}},
		"by include":         {web + "include: [b.yml]", []string{`"skein.routes":"base.test"`}},
		"a tab in another":   {web + "include: [tab.yml]", []string{"tab.yml:2: indented with a tab"}},
		"a typo":             {web + "    x-skein:\n      freeze: on\n      rebalanse: on", []string{"refused: a.yml:6: services.web.x-skein.rebalanse: "}},
		"wrong in a list":    {web + "    routes:\n    - host: a.test\n    - host: b.test\n      port: many", []string{"refused: a.yml:7: services.web.routes.1.port: "}},
		"twice":              {web + "    x-skein: {freeze: on}\n    deploy: {labels: {skein.freeze: off}}", []string{"refused: a.yml:4: ", "twice"}},
		"no keys":            {web + "    x-skein: before", []string{"refused: a.yml:4: "}},
		"in the wrong place": {web + "    deploy: {x-skein: {freeze: on}}", []string{"a.yml:4: services.web.deploy.x-skein: ignored"}},
		"unknown at the top": {web + "x-skein: {freeze: on}", []string{"refused: a.yml:4: x-skein.freeze: "}},
		"an end to wait for": {web + "    depends_on: {init: {condition: service_completed_successfully}}\n  init: {image: init}", []string{"ReplicatedJob", `"Condition":"none"`, "!ignored"}},
	} {
		t.Run(name, func(t *testing.T) {
			inDir(t, "a.yml", c.file, "b.yml", "services: {base: {image: base, routes: [base.test]}}", "tab.yml", "services:\n\tdb: {}")
			cluster := testCluster()
			contains(t, outcome(t, cluster, "new", Input{}), c.want...)
		})
	}
}

func TestSettingsAreNeverDropped(t *testing.T) {
	for _, key := range []string{"routes: [a.test]", "x-skein: {routes: [a.test]}"} {
		inDir(t, "a.yml", "services: {web: {image: web, "+key+"}}")
		contains(t, outcome(t, testCluster(), "new", Input{}), `"skein.routes":"a.test"`)
		contains(t, outcome(t, testCluster(), "docker", Input{Reader: readerDocker}), "refused: ")
		merged := must(must(Open(Input{Files: []string{"a.yml"}})).Config(t.Context(), false))
		again := must(Open(Input{Files: []string{"-"}, Stdin: strings.NewReader(string(merged))}))
		contains(t, asJSON(must(again.ReadCompose(t.Context(), "new"))), `"skein.routes":"a.test"`)
	}
}

func TestDefaultFilesAndName(t *testing.T) {
	for env, want := range map[string]string{"": "myshop", "COMPOSE_PROJECT_NAME=cafe": "cafe", "COMPOSE_FILE=compose.yaml": "base"} {
		inDir(t, "compose.yaml", "name: base\nservices: {web: {image: web}}", "compose.override.yaml", "name: MyShop", ".env", env)
		if got := must(must(Find(Input{})).Name(t.Context())); got != want {
			t.Errorf("with %q the stack is %s, want %s", env, got, want)
		}
	}
}

func TestSplitVolumes(t *testing.T) {
	inDir(t, "a.yml", `services:
  a: {image: a, volumes: [shared:/s, own:/o, own:/p, nfs:/n]}
  b: {image: b, volumes: [shared:/s, nfs:/n]}
  c: &pinned {image: c, volumes: [pinned:/p], deploy: {placement: {constraints: [node.hostname==n1]}}}
  d: *pinned
volumes: {shared: , own: , pinned: , nfs: {driver_opts: {type: nfs}}}
`)
	source := must(Open(Input{Files: []string{"a.yml"}}))
	notes := must(source.ReadDocker("new")).splitVolumes()
	if len(notes) != 1 || len(must(source.ReadCompose(t.Context(), "new")).splitVolumes()) != 0 {
		t.Fatal(notes)
	}
	contains(t, notes[0].String(), "a.yml:2: ", "new_shared", "a, b")
}
