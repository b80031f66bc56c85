package stack

import (
	"fmt"
	"strings"
	"testing"
)

// TestEveryEnvFileHasLimits takes each way by which a stack comes to an env file. Package stackfile tests the limits themselves.
func TestEveryEnvFileHasLimits(t *testing.T) {
	const service = "services: {a: {image: a}}"
	tooDeep := "A=" + strings.Repeat("${B:-", 101) + strings.Repeat("}", 101)
	tests := []struct {
		name, compose, envFile string
	}{
		{".env", service, ".env"},
		{"env_file", "services: {a: {image: a, env_file: a.env}}", "a.env"},
		{"label_file", "services: {a: {image: a, label_file: [a.env]}}", "a.env"},
		{".env of an include", "include: [sub/b.yml]", "sub/.env"},
		{"env_file of an include", "include: [{path: sub/b.yml, env_file: a.env}]", "a.env"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			writeTree(t, map[string]string{"a.yml": test.compose, "sub/b.yml": service, test.envFile: tooDeep})
			contains(t, outcome(t, testCluster(), "shop", Input{Reader: readerCompose}), ".env:1: defaults are nested more than 100 deep")
		})
	}
}

func TestTheNumberOfVariablesIsLimited(t *testing.T) {
	tests := []struct {
		name, reader, want string
		count              int
	}{
		{name: "at the limit", reader: readerCompose, count: maxEnvironment, want: "!at most"},
		{name: "past it", reader: readerCompose, count: maxEnvironment + 1, want: "services.a: the service has 10001 variables"},
		{name: "with Docker's reader", reader: readerDocker, count: maxEnvironment + 1, want: "services.a: the service has 10001 variables"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			var lines strings.Builder
			for i := range test.count {
				fmt.Fprintf(&lines, "K%d=1\n", i)
			}
			inDir(t, "a.yml", "services: {a: {image: a, env_file: a.env}}", "a.env", lines.String())

			contains(t, outcome(t, testCluster(), "shop", Input{Reader: test.reader}), test.want)
		})
	}
}

func TestExpansionOfAComposeFileIsLimited(t *testing.T) {
	inDir(t, "a.yml", "services: {a: {image: a, environment: {A: "+strings.Repeat("$LONG", 33)+"}}}")
	for _, reader := range []string{readerCompose, readerDocker} {
		t.Run(reader, func(t *testing.T) {
			in := Input{Reader: reader, Env: []string{"LONG=" + strings.Repeat("x", 1<<20)}}
			contains(t, outcome(t, testCluster(), "shop", in), "variables expand to more than 32 MiB at ${LONG}")
		})
	}
}
