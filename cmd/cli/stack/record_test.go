package stack

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/variables"
)

// team is a cluster that checkouts deploy the stack "compose" to.
type team struct {
	*testing.T
	cluster *cluster
	record  project.Record
	folders map[string]string // by who has them
}

func newTeam(t *testing.T) *team { return &team{T: t, cluster: testCluster()} }

// deploy reads a new checkout with these files, and returns the specs and what the user was told.
func (tm *team) deploy(files ...string) (specs, said string) {
	tm.Helper()
	inDir(tm.T, files...)
	d, _, terminal := prepared(tm.T, tm.cluster, Options{Build: BuildNone, Record: func() (*project.Record, error) { return &tm.record, nil }})
	tm.cluster.services = nil
	for _, spec := range sorted(d.stack.Services) {
		tm.cluster.services = append(tm.cluster.services, swarm.Service{Spec: *spec})
	}
	tm.record.Source = d.stack.source
	return asJSON(tm.cluster.services), terminal.String()
}

func webWith(keys string) string { return "services: {web: {image: a, " + keys + "}}" }

func TestACheckoutWithoutEnvChangesNothing(t *testing.T) {
	for _, file := range []string{
		webWith(`environment: {KEY: "${A}", BLANK: "${NEVER}"}`),
		webWith(`environment: [A, NEVER, "URL=pg://$A:${B}@db"]`),
		webWith(`environment: {UNCLEAR: "${A}:${B}"}`),
		webWith(`command: "serve --pass '${B}'", entrypoint: [run, "${A}"], healthcheck: {test: "ping ${N}"}`),
		webWith(`env_file: .env, environment: {A: own}`),
		webWith(`env_file: [{path: .env, required: false}]`),
		webWith(`ports: ["${N}:80"], volumes: ["/srv/${A}:/data"], labels: {b: "${B}"}`),
		webWith(`routes: ["${A}.test"], deploy: {replicas: "${N}"}`),
		`services: {web: {image: "app:${A}"}}`,
	} {
		for _, hasRecord := range []bool{true, false} {
			tm := newTeam(t)
			want, _ := tm.deploy("a.yml", file, ".env", "A=live\nB='x:y z'\nN=81")
			if !hasRecord {
				tm.record.Source = nil
			}
			for i := range 2 {
				// Without a record, Skein has to guess at two values in one text, and once at the keys of an env_file.
				isGuessed := strings.Contains(file, "UNCLEAR") || i == 0 && strings.Contains(file, "env_file")
				isRoutine := hasRecord || !isGuessed
				got, said := tm.deploy("a.yml", file)
				tm.record.Source.Remarks = nil // Or the next deploy would not repeat a warning.
				if got != want || strings.Contains(said, "deployed value") == isRoutine {
					t.Errorf("%s, record %v: said %q\ngot  %s\nwant %s", file, hasRecord, said, got, want)
				}
			}
		}
	}
}

func TestWhatACheckoutStillChanges(t *testing.T) {
	before := webWith(`environment: {A: "${A}", URL: "pg://${A}@${B}", C: "${C:-default}", OPTS: "-a${NEVER}"}`)
	for _, row := range []struct{ file, env, want string }{
		{webWith(`environment: {A: "${A}"}`), "", `"Env":["A=a"]`},
		{webWith(`environment: {URL: "pg://${A}@elsewhere"}`), "", `"URL=pg://a@elsewhere"`},
		{webWith(`environment: {A: "${B}"}`), "", `"A=b"`},
		{webWith(`environment: {OPTS: "-b${NEVER}"}`), "", `"OPTS=-b"`},
		{before, "B=new", `"URL=pg://a@new"`},
		{before, "A=", `"A="`},
		{before, "", `"C=default"`},
	} {
		tm := newTeam(t)
		tm.deploy("a.yml", before, ".env", "A=a\nB=b\nC=c")
		got, _ := tm.deploy("a.yml", row.file, ".env", row.env)
		contains(t, got, row.want)
	}
}

func TestDeletedKeysGoBesideAnEnvFile(t *testing.T) {
	tm := newTeam(t)
	tm.deploy("a.yml", webWith("env_file: .env, environment: {OLD: x}"), ".env", "A=a\nB=b")
	got, _ := tm.deploy("a.yml", webWith("env_file: .env"))
	contains(t, got, `"Env":["A=a","B=b"]`)
	got, _ = tm.deploy("a.yml", webWith("env_file: .env"), ".env", "A=a")
	contains(t, got, `"Env":["A=a"]`)
}

func TestAValueFromAnUpdateByHandIsTheDeployedOne(t *testing.T) {
	tm, file := newTeam(t), webWith(`environment: {KEY: "${KEY}"}`)
	tm.deploy("a.yml", file, ".env", "KEY=leaked")
	tm.cluster.services[0].Spec.TaskTemplate.ContainerSpec.Env = []string{"KEY=rotated"}
	got, _ := tm.deploy("a.yml", file)
	contains(t, got, "KEY=rotated")
}

func TestAnIncludeHasItsOwnEnvFile(t *testing.T) {
	tm := newTeam(t)
	for _, value := range []string{"KEY=one", "KEY=two"} {
		got, said := tm.deploy("a.yml", "include: [{path: b.yml, env_file: b.env}]", "b.yml", webWith(`environment: {KEY: "${KEY}"}`), "b.env", value)
		contains(t, got+said, value, "!warning")
	}
}

// Managers change the running specs, and the next deploy reads the files again. A difference would restart tasks for nothing.
func TestManagersAndReaderAgree(t *testing.T) {
	files := []string{".env", "A=a\nFILE=f", "a.yml", `services:
  web: {build: ., command: 'run "${A}" ${B:-b}', environment: [BARE, "URL=x${A}y", LITERAL=1], healthcheck: {test: "ping $$HOME ${A}"}}
  worker: {extends: web, env_file: .env}
  db: {image: db, environment: {A: own}}`}
	for _, name := range []string{"A", "B", "BARE", "FILE", "LITERAL", "URL", "NEW"} {
		tm := newTeam(t)
		before, _ := tm.deploy(files...)
		app := variables.App{Source: *tm.record.Source, Services: map[string]*swarm.ServiceSpec{}}
		for i, s := range tm.cluster.services {
			app.Services[s.Spec.Name] = &tm.cluster.services[i].Spec
		}
		app.Apply(map[string]string{name: "n $w"}, []string{name})
		byManagers := asJSON(tm.cluster.services)
		tm.record.Variables = []project.Variable{{Name: name, Value: "n $w", Origin: project.OriginSet}}
		if byReader, _ := tm.deploy(files...); byReader != byManagers || byReader == before {
			t.Errorf("%s:\nmanagers %s\nreader   %s", name, byManagers, byReader)
		}
		folderHasIt := slices.Contains([]string{"A", "FILE", "LITERAL", "URL"}, name)
		if slices.Contains(tm.record.Source.Overridden, name) != folderHasIt {
			t.Errorf("%s: overridden are %v", name, tm.record.Source.Overridden)
		}
	}
}

func TestTheRecordHasOnlyWhatTheAppUses(t *testing.T) {
	tm := newTeam(t)
	tm.deploy(".env", "A=a\nUNUSED=private\nTOKEN=private", "a.yml", webWith("environment: [A], build: {context: ., secrets: [npm]}")+"\nsecrets: {npm: {environment: TOKEN}}")
	contains(t, asJSON(tm.record.Source), `"Values":{"A":"a"}`, "!private")
}

func TestAVariableDoesNotBorrowGrants(t *testing.T) {
	tm := newTeam(t)
	tm.deploy("a.yml", webWith(`volumes: ["${DIR}:/data"]`), ".env", "DIR=/srv/shop")
	if err := os.Remove(".env"); err != nil {
		t.Fatal(err)
	}
	for value, allowed := range map[string]bool{"/srv/shop": true, "/srv/bank": false} {
		tm.record.Variables = []project.Variable{{Name: "DIR", Value: value, Origin: project.OriginSet, ByOtherDeployer: true}}
		source := must(Open(Input{Files: []string{"a.yml"}}))
		source.useRecord(&tm.record)
		if _, err := source.ReadCompose(t.Context(), "compose"); (err == nil) != allowed {
			t.Errorf("%s: %v", value, err)
		}
	}
}

func TestTheNameNeedsNoVariables(t *testing.T) {
	inDir(t, "a.yml", "name: shop\n"+webWith(`user: "${ONLY_IN_THE_CLUSTER:?}"`))
	if name, err := must(Open(Input{Files: []string{"a.yml"}})).Name(t.Context()); name != "shop" {
		t.Errorf("got %q, %v", name, err)
	}
}

func TestReadVariables(t *testing.T) {
	const text = "\uFEFFA=ä\r\n# note\r\nexport B='p$w'\r\nC=\"${A}\\n\"\r\nD=\r\n"
	var little, big []byte
	for _, unit := range utf16.Encode([]rune(text)) {
		little = append(little, byte(unit), byte(unit>>8))
		big = append(big, byte(unit>>8), byte(unit))
	}
	for _, encoded := range []string{text, string(little), string(big)} {
		got, err := ReadVariables("f", strings.NewReader(encoded))
		if !maps.Equal(got, map[string]string{"A": "ä", "B": "p$w", "C": "ä\n", "D": ""}) {
			t.Errorf("%q: got %q, %v", encoded, got, err)
		}
	}
	for text, want := range map[string]string{
		"A=${B:-x}":       "x",
		"A=${B-x}":        "x",
		"A=${B:+x}":       "",
		"A=${B+$B}":       "",
		"A=${B:-${C:-x}}": "x",
		"A='${B:-x}'":     "${B:-x}",
		"B=\nA=${B:-x}":   "x",
		"B=b\nA=${B:-$C}": "b",
		"B=b\nA=${B:+x}":  "x",
	} {
		if got, err := ReadVariables("f", strings.NewReader(text)); err != nil || got["A"] != want {
			t.Errorf("%q: got %q, %v; want %q", text, got, err, want)
		}
	}
	for _, line := range []string{"A=pa$word\n", "A\n", "A=${B:-$C}", "A=${B:-x}$B", "A=${B:?needed}", "A=\"${B:-x}"} {
		if got, err := ReadVariables("f", strings.NewReader(line)); err == nil {
			t.Errorf("%q: got %q", line, got)
		}
	}
}
