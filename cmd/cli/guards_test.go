package cli

import (
	"context"
	"errors"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func runWords(words string) (code int, stderr string) {
	root := New("test")
	root.SetOut(io.Discard)
	var out strings.Builder
	return Run(context.Background(), root, strings.Fields(words), &out), out.String()
}

func TestEveryGroupRefusesUnknownVerbs(t *testing.T) {
	groups := []string{" completion"}
	visit(New("test"), func(c *cobra.Command) {
		if c.HasSubCommands() {
			groups = append(groups, strings.TrimPrefix(c.CommandPath(), "skein"))
		}
	})
	if len(groups) < 25 {
		t.Fatalf("found only the groups %q", groups)
	}
	for _, group := range groups {
		code, text := runWords(group + " frobnicate ID")
		if code != 1 || !strings.Contains(text, "unknown command: skein"+group+" frobnicate") {
			t.Errorf("skein%s frobnicate ID: exit code %d: %s", group, code, text)
		}
	}
}

func TestNearestVerb(t *testing.T) {
	for words, want := range map[string]string{
		"token revoke ID": "token rm", "user delete bob --force": "user rm", "token revoke --help": "token rm", "deplyo -f a.yaml": "deploy", "services": "service",
		"demote a": "node demote", "satus": "status", "service udpate": "service update", "swarm join-token revoke ID": "swarm join-token rm", "deploy rolback shop": "deploy rollback",
	} {
		code, text := runWords(words)
		if code != 1 || !strings.Contains(text, "'skein "+want+"'") {
			t.Errorf("%s: exit code %d, want 1 and %q: %s", words, code, want, text)
		}
	}
}

func TestErrorsOfFilesHideCredentials(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, c := range []struct{ reader, service, envFile, want string }{
		{"compose", `environment: {DB_PASSWORD: "a${hunter2"}`, "", "DB_PASSWORD"},
		{"docker", `environment: {DB_PASSWORD: "a${hunter2"}`, "", "DB_PASSWORD"},
		{"compose", `environment: ["DB_PASSWORD=a${hunter2"]`, "", "DB_PASSWORD="},
		{"docker", `environment: ["DB_PASSWORD=a${hunter2"]`, "", "DB_PASSWORD="},
		{"compose", `hostname: "a${b"`, "", "a${b"},
		{"compose", "env_file: app.env", `A="hunter2`, "unterminated"},
		{"compose", "env_file: app.env", "A$=hunter2", "app.env:1: the line is not NAME=VALUE"},
		{"compose", "label_file: app.env", "A hunter2!", "line 1: the line is not NAME=VALUE"},
		{"compose", "env_file: [{path: app.env, format: raw}]", "A hunter2!", "a name has spaces"},
		{"docker", "env_file: app.env", "A hunter2!", "a name has spaces"},
		{"docker", "env_file: app.env", "=hunter2", "no variable name"},
		{"compose", "env_file: app.env", "A=a${hunter2", "has ${ in single quotes"},
	} {
		err := errors.Join(os.WriteFile("c.yaml", []byte("services:\n  a: {image: a, "+c.service+"}\n"), 0o600), os.WriteFile("app.env", []byte(c.envFile+"\n"), 0o600))
		if err != nil {
			t.Fatal(err)
		}
		code, text := runWords("stack config -c c.yaml --reader " + c.reader)
		if code != 1 || strings.Contains(text, "hunter") || !strings.Contains(text, c.want) {
			t.Errorf("%+v: exit code %d: %s", c, code, text)
		}
	}
}
