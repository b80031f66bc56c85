package stack

import (
	"fmt"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
)

// read prepares a new checkout with these files, and deploys nothing.
func (tm *team) read(files ...string) *Stack {
	tm.Helper()
	inDir(tm.T, files...)
	d, _, _ := prepared(tm.T, tm.cluster, Options{Build: BuildNone, Record: func() (*project.Record, error) { return &tm.record, nil }})
	return d.stack
}

func TestCutValues(t *testing.T) {
	const cut = "PW=Xk9$mQ2v\n"
	byVariable := webWith(`environment: {URL: "pg://${PW}@db"}`)
	byEnvFile := webWith("env_file: app.env")
	removed := func(tm *team) { tm.cluster.services = []swarm.Service{} }
	withoutRecord := func(tm *team) { tm.record.Source = nil }
	stored := func(name string) func(*team) {
		return func(tm *team) { tm.record.Variables = []project.Variable{{Name: name, Value: "stored"}} }
	}

	for _, test := range []struct {
		name, file, dotEnv, appEnv string
		deployed                   string // both env files of an earlier deploy
		then                       func(*team)
		refusedIn                  string
	}{
		{name: "a variable", file: byVariable, dotEnv: cut, refusedIn: ".env"},
		{name: "in double quotes", file: byVariable, dotEnv: `PW="Xk9$mQ2v"`, refusedIn: ".env"},
		{name: "through another key", file: webWith("environment: [URL]"), dotEnv: cut + "URL=pg://${PW}@db", refusedIn: ".env"},
		{name: "through an env_file", file: byEnvFile, dotEnv: cut, appEnv: "URL=pg://${PW}@db", refusedIn: ".env"},
		{name: "a secret", file: `{secrets: {pw: {environment: PW}}, services: {web: {image: a, secrets: [pw]}}}`, dotEnv: cut, refusedIn: ".env"},
		{name: "an env_file", file: byEnvFile, appEnv: cut, refusedIn: "app.env"},
		{name: "the env file of an include", file: "include: [{path: b.yml, env_file: app.env}]", appEnv: cut, refusedIn: "app.env"},
		{name: "another value is deployed", file: byVariable, dotEnv: cut, deployed: "PW=old", refusedIn: ".env"},

		{name: "single quotes", file: byVariable, dotEnv: "PW='Xk9$mQ2v'"},
		{name: "escapes", file: byEnvFile, appEnv: "A=a$$b\nB=\"a\\$b\"\nC=a$1 # $c"},
		{name: "braces and a bare key", file: byEnvFile, appEnv: "DIR=${NOWHERE}/data\nNAME\n"},
		{name: "a defined name", file: byEnvFile, dotEnv: "HOST=db", appEnv: "PORT=1\nURL=$HOST:$PORT"},
		{name: "a later line", file: byVariable, dotEnv: cut + "PW=whole"},
		{name: "format raw", file: webWith("env_file: [{path: app.env, format: raw}]"), appEnv: cut},
		{name: "an unused variable", file: webWith("environment: {A: b}"), dotEnv: cut},
		{name: "a profile that is off", file: "services: {web: {image: a}, off: {image: a, profiles: [x], environment: [PW]}}", dotEnv: cut},
		{name: "environment wins", file: webWith("env_file: app.env, environment: {PW: own}"), appEnv: cut},
		{name: "the variable is stored", file: byVariable, dotEnv: cut, then: stored("PW")},
		{name: "the key is stored", file: byVariable, dotEnv: cut, then: stored("URL")},
		{name: "the key of an env_file is stored", file: byEnvFile, appEnv: cut, then: stored("PW")},
		{name: "the variable is deployed", file: byVariable, dotEnv: cut, deployed: "PW=Xk9"},
		{name: "the key is deployed", file: byEnvFile, appEnv: cut, deployed: "PW=Xk9"},
		{name: "deployed without a record", file: byVariable, dotEnv: cut, deployed: "PW=Xk9", then: withoutRecord},
		{name: "deployed and removed", file: byVariable, dotEnv: cut, deployed: "PW=Xk9", then: removed},
	} {
		t.Run(test.name, func(t *testing.T) {
			tm := newTeam(t)
			if test.deployed != "" {
				tm.deploy("a.yml", test.file, ".env", test.deployed, "app.env", test.deployed)
			}
			if test.then != nil {
				test.then(tm)
			}

			risks := tm.read("a.yml", test.file, "b.yml", byVariable, ".env", test.dotEnv, "app.env", test.appEnv).risks

			if test.refusedIn == "" && len(risks) > 0 {
				t.Fatalf("refused: %v", risks)
			}
			if test.refusedIn != "" {
				contains(t, fmt.Sprint(risks), "[{cut-value PW "+test.refusedIn+": the value of PW is cut", "single quotes", "!mQ2v", "!Xk9")
			}
		})
	}
}
