package data

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"skein/test/lib/lab"
)

// environment has the values of variables by name.
type environment map[string]string

// deployEvent is one way in which somebody deploys testdata/deploys.yaml. The file itself never changes.
type deployEvent struct {
	name         string
	removesFirst bool
	lacksDotEnv  bool
	shell        environment
	flags        []string

	// These are the event's exceptions to the oracle.
	kept    environment // Compose leaves these variables blank, and Skein keeps their deployed values.
	removed string      // Compose leaves this service running, and Skein removes it.
}

const deploysDotEnv = "COMPOSE_PROFILES=jobs\nREGION=eu\n"

// deployEvents happen in this order.
var deployEvents = []deployEvent{
	{
		name:  "one-off-variables",
		shell: environment{"RESEED": "1", "STEPS": "all", "LEVEL": "debug", "PASSWORD": "from-ci"},
	},
	{
		name:        "colleague-without-env",
		lacksDotEnv: true,
		kept:        environment{"REGION": "eu", "PASSWORD": "from-ci"},
	},
	{
		// The flag replaces the profiles of .env. Without "jobs", Skein would remove the worker, which Compose leaves running.
		name:        "profile-flag",
		lacksDotEnv: true,
		flags:       []string{"--profile", "jobs", "--profile", "debug"},
		kept:        environment{"REGION": "eu", "PASSWORD": "from-ci"},
	},
	{
		name:        "without-profile-flag",
		lacksDotEnv: true,
		kept:        environment{"REGION": "eu", "PASSWORD": "from-ci"},
	},
	{
		name:        "profiles-of-the-shell",
		lacksDotEnv: true,
		shell:       environment{"COMPOSE_PROFILES": "jobs"},
		kept:        environment{"REGION": "eu", "PASSWORD": "from-ci"},
		removed:     "debugger",
	},
	{
		name:         "remove-and-deploy",
		removesFirst: true,
		shell:        environment{"PASSWORD": "another"},
	},
}

// deployOutcome is what a user can tell about the project after a deployEvent.
type deployOutcome struct {
	environments map[string]environment // of each running service, and of the hook's last run
	rows         string                 // in the database
}

// compareDeploys has Compose decide the order of starts and stops, profiles and variables. What runs under Compose runs under Skein, with the
// same environment, and the database has the same rows.
func compareDeploys(t *testing.T) {
	oracle := map[string]deployOutcome{}
	t.Run("compose", func(t *testing.T) {
		s := newDeploysSite(t, "dc", 0)
		s.useCompose()
		for _, event := range deployEvents {
			s.prepareFor(event)
			if event.removesFirst {
				s.compose("--profile", "*", "down")
			}
			s.compose(slices.Concat(event.flags, []string{"up", "--detach", "--pull", "never"})...)
			oracle[event.name] = s.observeDeploy()
		}
		checkDeploysOracle(t, oracle)
	})
	t.Run("skein", func(t *testing.T) {
		if len(oracle) < len(deployEvents) {
			t.Skip("needs all deploys under Compose")
		}
		s := newDeploysSite(t, "ds", 1)
		for _, event := range deployEvents {
			s.prepareFor(event)
			if event.removesFirst {
				s.do(manager, "", "stack", "rm", "shop")
				s.awaitNoContainers()
			}
			s.do(manager, "succeeded", slices.Concat([]string{"deploy", "--yes"}, event.flags, []string{"shop"})...)
			s.awaitEndOfRemovedServices()
			event.judge(t, s.observeDeploy(), oracle[event.name])
		}
	})
}

// checkDeploysOracle makes sure that the oracle asks for something. Compose runs on Skein's engine here, so a fault could be on both sides.
func checkDeploysOracle(t *testing.T, oracle map[string]deployOutcome) {
	for fact, holds := range map[string]bool{
		"the hook gets a variable of the shell": oracle["one-off-variables"].environments["migrate"]["RESEED"] == "1",
		"the hook runs again":                   oracle["colleague-without-env"].environments["migrate"]["EVENT"] == "colleague-without-env",
		"the worker runs on without .env":       oracle["colleague-without-env"].environments["worker"] != nil,
		"--profile starts the debugger":         oracle["profile-flag"].environments["debugger"] != nil,
		"the worker saves its job at removal":   oracle["remove-and-deploy"].rows == "last-job",
	} {
		if !holds {
			t.Errorf("under Compose, it is not true that %s: %v", fact, oracle)
		}
	}
}

func (event deployEvent) judge(t *testing.T, got, compose deployOutcome) {
	if got.rows != compose.rows {
		t.Errorf("%s: the database has the rows %q; under Compose: %q", event.name, got.rows, compose.rows)
	}
	for service := range got.environments {
		if compose.environments[service] == nil {
			t.Errorf("%s: %s runs, but not under Compose", event.name, service)
		}
		if service == event.removed {
			t.Errorf("%s: %s was not removed", event.name, service)
		}
	}
	for service, underCompose := range compose.environments {
		if service == event.removed {
			continue
		}
		want := maps.Clone(underCompose)
		for name, value := range event.kept {
			if _, isUsed := want[name]; isUsed {
				want[name] = value
			}
		}
		switch has, runs := got.environments[service]; {
		case !runs:
			t.Errorf("%s: %s runs only under Compose", event.name, service)
		case !maps.Equal(has, want):
			t.Errorf("%s: %s has the environment %v, want %v", event.name, service, has, want)
		}
	}
}

func newDeploysSite(t *testing.T, cluster string, workers int) *site {
	s := newSite(t, cluster, workers)
	s.importBusybox("plain:1")
	file, err := os.ReadFile("testdata/deploys.yaml")
	s.must(err)
	s.writeFiles(s.dir, map[string]string{"compose.yaml": string(file)})
	return s
}

// prepareFor sets up the folder and the shell of the person who deploys.
func (s *site) prepareFor(event deployEvent) {
	s.t.Logf("=== %s", event.name)
	if event.lacksDotEnv {
		s.must(os.RemoveAll(filepath.Join(s.dir, ".env")))
	} else {
		s.writeFiles(s.dir, map[string]string{".env": deploysDotEnv})
	}
	for _, name := range []string{"COMPOSE_PROFILES", "REGION", "PASSWORD", "LEVEL", "RESEED", "STEPS"} {
		s.Unsetenv(name)
	}
	for name, value := range event.shell {
		s.Setenv(name, value)
	}
	s.Setenv("EVENT", event.name) // Skein runs a hook only in a deploy that changes something.
}

// awaitEndOfRemovedServices keeps a container in its grace period from passing for a running service.
func (s *site) awaitEndOfRemovedServices() {
	s.t.Helper()
	existing := strings.Fields(s.do(manager, "", "service", "ls", "--format", "{{.Name}}"))
	s.Eventually(lab.Patience, "the containers of removed services end", func() (bool, string) {
		for service := range s.replicas() {
			if !slices.Contains(existing, "shop_"+service) {
				return false, service + " still runs"
			}
		}
		return true, ""
	})
}

// awaitSettled waits until no service crashes any more, and each has one container. Compose returns before that.
func (s *site) awaitSettled() (running map[string][]replica) {
	s.t.Helper()
	s.Eventually(lab.Patience, "the services have started", func() (bool, string) {
		running = s.replicas()
		for _, service := range []string{"db", "app", "api", "front"} {
			if len(running[service]) != 1 {
				return false, fmt.Sprintf("%s has %d containers", service, len(running[service]))
			}
		}
		// These two sleep once they have what they need.
		for _, service := range []string{"app", "front"} {
			out, err := running[service][0].run(s.t.Context(), "busybox pidof sleep >/dev/null && echo started")
			if out != "started" {
				return false, fmt.Sprintf("%s answers %q: %v", service, out, err)
			}
		}
		return true, ""
	})
	return running
}

func (s *site) observeDeploy() deployOutcome {
	s.t.Helper()
	running := s.awaitSettled()
	ask := func(service, script string) string {
		out, err := running[service][0].run(s.t.Context(), script)
		s.must(err)
		return out
	}
	seen := deployOutcome{
		environments: map[string]environment{"migrate": parseEnvironment(ask("db", "cat /data/migrate.env"))},
		rows:         ask("db", "cat /data/rows"),
	}
	for service := range running {
		seen.environments[service] = parseEnvironment(ask(service, "busybox env"))
	}
	return seen
}

// parseEnvironment reads the output of env, in which no value has a space. It leaves out the host name, which is each container's own.
func parseEnvironment(text string) environment {
	parsed := environment{}
	for entry := range strings.FieldsSeq(text) {
		name, value, _ := strings.Cut(entry, "=")
		parsed[name] = value
	}
	delete(parsed, "HOSTNAME")
	return parsed
}
