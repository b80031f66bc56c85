package cli_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"

	"skein/manager/api/whois"
)

// countingManager has no objects, and accepts every write. Without a cluster's id it is a manager of Docker.
type countingManager struct {
	clusterID        string
	requests, writes atomic.Int32
}

func (m *countingManager) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	m.requests.Add(1)
	w.Header().Set("Api-Version", "1.50")
	w.Header().Set("Swarm", "active/manager")
	if m.clusterID != "" {
		whois.Node{ID: m.clusterID + "-1", ClusterID: m.clusterID}.Set(w.Header())
	}

	switch {
	case r.Method != http.MethodGet && r.Method != http.MethodHead:
		m.writes.Add(1)
		fmt.Fprint(w, "{}")
	case r.URL.Path == "/info":
		fmt.Fprint(w, `{"Swarm": {"NodeID": "n", "ControlAvailable": true, "Cluster": {"ID": "swarm"}}}`)
	case r.URL.Path == "/skein/recovery":
		http.NotFound(w, r)
	default:
		fmt.Fprint(w, "[]")
	}
}

func TestDockerContextVariable(t *testing.T) {
	env := []string{"SKEIN_TEST_MAIN=1", "DOCKER_CONFIG=" + t.TempDir()}
	setUp := func(line string) {
		if got := skein(t, env, strings.Fields(line)...); got.code != 0 {
			t.Fatalf("%s: %s", line, got.out)
		}
	}

	prod := &countingManager{clusterID: "p"}
	staging := &countingManager{clusterID: "s"}
	hosts := map[string]string{}
	for name, manager := range map[string]*countingManager{"prod": prod, "alias": prod, "staging": staging, "swarm": {}} {
		server := httptest.NewServer(manager)
		t.Cleanup(server.Close)
		hosts[name] = "tcp://" + server.Listener.Addr().String()

		setUp("context create " + name + " --docker host=" + hosts[name])
		if name != "prod" { // Its first use is the first case.
			setUp("--context " + name + " secret ls")
		}
	}
	setUp("context create unused --docker host=" + hosts["staging"])
	setUp("context create twin --docker host=" + hosts["prod"])
	setUp("context create moved --docker host=" + hosts["prod"])
	setUp("context update moved --docker host=" + hosts["staging"])
	setUp("context use prod")
	staging.requests.Store(0)

	const change = "network create n"
	for _, c := range []struct {
		name, named, args, host   string
		typed                     string // empty without a terminal
		warnings, questions, code int
		writes                    int32
	}{
		{name: "same cluster at first use", named: "alias", args: change, typed: "n", writes: 1},
		{name: "same cluster", named: "alias", args: change, typed: "n", writes: 1},
		{name: "Docker's swarm", named: "swarm", args: change, typed: "n", writes: 1},
		{name: "unknown", named: "nope", args: change, typed: "n", writes: 1},
		{name: "flag chooses", named: "staging", args: "--context prod " + change, typed: "n", writes: 1},
		{name: "host chooses", named: "staging", host: hosts["prod"], args: change, typed: "n", writes: 1},
		{name: "no daemon needed", named: "staging", args: "context ls"},
		{name: "completion", named: "staging", args: "__complete secret rm x"},
		{name: "read", named: "staging", args: "secret ls", typed: "n", warnings: 1},
		{name: "script", named: "staging", args: change, warnings: 1, writes: 1},
		{name: "never used", named: "unused", args: change, warnings: 1, writes: 1},
		{name: "never used, same host", named: "twin", args: change, writes: 1},
		{name: "never used, updated", named: "moved", args: change, warnings: 1, writes: 1},
		{name: "agreed", named: "staging", args: "pause a b", typed: "y", warnings: 1, questions: 1, writes: 2},
		{name: "declined", named: "staging", args: "pause a b", typed: "n", warnings: 1, questions: 1, code: 1},
		{name: "own route", named: "staging", args: "image policy rm", typed: "n", warnings: 1, questions: 1, code: 1},
		{name: "build", named: "staging", args: "build .", typed: "n", warnings: 1, questions: 1, code: 1},
		{name: "before any announcement", named: "staging", args: "stack rm shop", typed: "n", warnings: 1, questions: 1, code: 1},
		{name: "over SSH", named: "staging", args: "machine rm a", typed: "n", warnings: 1, questions: 1, code: 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			cmd := exec.CommandContext(t.Context(), os.Args[0], strings.Fields(c.args)...)
			cmd.Env = append([]string{"DOCKER_CONTEXT=" + c.named, "SKEIN_HOST=" + c.host}, env...)
			var stderr strings.Builder
			cmd.Stderr = &stderr
			if c.typed != "" {
				terminal, keyboard := openPseudoTerminal(t)
				cmd.Stdin = terminal
				fmt.Fprintln(keyboard, c.typed)
			}

			_ = cmd.Run() // The exit code is checked below.

			warnings := strings.Count(stderr.String(), "ignores DOCKER_CONTEXT")
			questions := strings.Count(stderr.String(), "Make changes in prod?")
			if code := cmd.ProcessState.ExitCode(); code != c.code || warnings != c.warnings || questions != c.questions {
				t.Errorf("exit code %d:\n%s", code, &stderr)
			}
			if writes := prod.writes.Swap(0); writes != c.writes {
				t.Errorf("got %d writes, want %d", writes, c.writes)
			}
			if staging.requests.Swap(0) != 0 {
				t.Error("the variable's context was contacted")
			}
		})
	}
}
