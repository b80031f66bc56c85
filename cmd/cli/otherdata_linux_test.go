package cli

import (
	"encoding/json"
	"io"
	"net"
	"net/http"
	"os"
	"path"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/docker/cli/cli/config"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/project"
)

const otherDataSentence = "shop_db would use volume pg"

// serveRenamedVolume is a cluster whose service shop_db has had the volume of its image's name. It counts the rollbacks that it is sent.
// Only a return to the image "pg" gives other data. That is revision 1, the last good one, and also the previous spec if previous says so.
func serveRenamedVolume(t *testing.T, previous string, rollbacks *atomic.Int32) string {
	specOf := func(image string) swarm.ServiceSpec {
		return swarm.ServiceSpec{
			Annotations:  swarm.Annotations{Name: "shop_db", Labels: map[string]string{api.StackLabel: "shop"}},
			TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: image}},
		}
	}
	service := swarm.Service{ID: "shop_db", Spec: specOf("pg2"), PreviousSpec: new(specOf(previous))}
	firstSpec, _ := json.Marshal(specOf("pg")) // plain data

	planFor := func(image string) (plan project.Plan) {
		if image == "pg" {
			plan.Notices = []project.PlanNotice{{Severity: project.Warns, Code: project.RiskOtherData, Text: otherDataSentence}}
		}
		return plan
	}

	// The name of a subtest's folder is too long for a socket.
	dir, err := os.MkdirTemp("", "skein")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	listener, err := net.Listen("unix", dir+"/socket")
	if err != nil {
		t.Fatal(err)
	}

	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body any
		switch route := path.Base(r.URL.Path); {
		case route == "_ping":
			w.Header().Set("Swarm", "active/manager")
		case route == "services":
			body = []swarm.Service{service}
		case route == "shop_db":
			body = service
		case route == "revisions":
			body = []endpoint.Revision{{LastGood: new(uint64(1)), Spec: firstSpec}}
		case route == "plan":
			var spec swarm.ServiceSpec
			_ = json.NewDecoder(r.Body).Decode(&spec)
			body = planFor(spec.TaskTemplate.ContainerSpec.Image)
		case route == "rollback" && r.URL.Query().Has("plan"):
			body = planFor(previous)
		case route == "rollback", route == "update":
			rollbacks.Add(1)
			body = map[string]any{"State": project.Succeeded}
		}
		_ = json.NewEncoder(w).Encode(body)
	})}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	return "unix://" + dir + "/socket"
}

func TestARollbackAsksBeforeOtherData(t *testing.T) {
	for _, test := range []struct {
		name, command, previous, answer, ci string
		isScript, tells, asks               bool
	}{
		{name: "no", command: "rollback shop", previous: "pg", tells: true, asks: true},
		{name: "yes", command: "rollback shop", previous: "pg", answer: "y", tells: true, asks: true},
		{name: "the same data", command: "rollback shop", previous: "pg2"},
		{name: "--quiet", command: "stack rollback -q --to 1 shop", previous: "pg", tells: true, asks: true},
		{name: "--yes", command: "stack rollback --yes shop", previous: "pg", tells: true},
		{name: "--yes of deploy", command: "deploy rollback --yes shop", previous: "pg", tells: true},
		{name: "CI", command: "rollback shop", previous: "pg", ci: "1", tells: true},
		{name: "a quiet script", command: "rollback -q shop", previous: "pg", isScript: true, tells: true},

		{name: "a service", command: "service rollback shop_db", previous: "pg", tells: true, asks: true},
		{name: "a service with the same data", command: "service rollback shop_db", previous: "pg2"},
		{name: "a service's revision", command: "service rollback --to 1 shop_db", previous: "pg2", answer: "y", tells: true, asks: true},
		{name: "a service's last good version", command: "rollback shop_db", previous: "pg2", tells: true, asks: true},
		{name: "a service with --yes", command: "rollback --yes shop_db", previous: "pg", tells: true},
		{name: "the flag of update", command: "service update --rollback shop_db", previous: "pg", tells: true, asks: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			defer config.SetDir(config.Dir())
			config.SetDir(t.TempDir())
			t.Chdir(t.TempDir())

			var rollbacks atomic.Int32
			t.Setenv("SKEIN_HOST", serveRenamedVolume(t, test.previous, &rollbacks))
			t.Setenv("DOCKER_HOST", "")
			t.Setenv("DOCKER_CONTEXT", "")
			t.Setenv("CI", test.ci)

			var said strings.Builder
			root := New("test")
			root.SetIn(terminalWith(t, test.answer))
			if test.isScript {
				root.SetIn(strings.NewReader(""))
			}
			root.SetOut(io.Discard)
			root.SetErr(&said)
			code := Run(t.Context(), root, append(strings.Fields(test.command), "--detach"), &said)

			tells := strings.Count(said.String(), otherDataSentence) == 1
			asks := strings.Contains(said.String(), "[y/N]")
			if tells != test.tells || asks != test.asks {
				t.Errorf("tells: %v, asks: %v:\n%s", tells, asks, &said)
			}

			goesOn := !test.asks || test.answer == "y"
			if (rollbacks.Load() == 1) != goesOn || (code == 0) != goesOn {
				t.Errorf("%d rollbacks, and the exit code %d:\n%s", rollbacks.Load(), code, &said)
			}
		})
	}
}
