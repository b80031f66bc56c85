package stops

import (
	"fmt"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/api/project"
)

func TestStartBesideAnotherDatabase(t *testing.T) {
	database := func(node, program string) project.Service {
		return app("postgres", fmt.Sprintf(`"TaskTemplate":{"Placement":{"Constraints":["node.hostname==%s"]},
			"ContainerSpec":{"Args":[%q],"Mounts":[{"Type":"volume","Source":"pgdata","Target":"/var/lib/postgresql/data"}]}}`, node, program))
	}

	for _, tt := range []struct {
		name               string
		other              project.Service
		isStopped, refused bool
	}{
		{name: "a server", other: database("n1", "postgres"), refused: true},
		{name: "a stopped server", other: database("n1", "postgres"), isStopped: true},
		{name: "on another node", other: database("n2", "postgres")},
		{name: "a client", other: database("n1", "pg_dump")},
		{name: "an unclear command", other: database("n1", "/backup")},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, file{database("n1", "postgres")}, func(c *cluster) {
				postToOther := func(verb string, body any) {
					_, err := c.call("POST /skein/stacks/{id}/"+verb, "other", body)
					c.must(err)
					c.play("1m")
				}

				c.play("stop 1m")
				tt.other.Spec.Name = "other_postgres"
				tt.other.Spec.Labels[api.StackLabel] = "other"
				postToOther("apply", project.Project{Services: file{tt.other}})
				if tt.isStopped {
					postToOther("stop", struct{}{})
				}

				err := c.post("start", struct{}{})
				staysStopped := c.progress().Stopped != nil
				if errdefs.IsFailedPrecondition(err) != tt.refused || staysStopped != tt.refused {
					c.Errorf("got %v, and stopped: %v; want a refusal: %v", err, staysStopped, tt.refused)
				}
			})
		})
	}
}

func TestStartAfterAHandOver(t *testing.T) {
	database := func(program string) project.Service {
		return app("postgres", fmt.Sprintf(`"TaskTemplate":{"Placement":{"Constraints":["node.hostname==n1"]},
			"ContainerSpec":{"Args":[%q],"Mounts":[{"Type":"volume","Source":"pgdata","Target":"/var/lib/postgresql/data"}]}}`, program))
	}

	// A step is a stack with a verb, or with the program that it deploys.
	for _, tt := range []struct {
		name, steps string
		refused     bool
	}{
		{name: "the other has stopped again", steps: "shop:stop other:/postgres other:stop"},
		{name: "a hand-over", steps: "shop:stop other:/postgres", refused: true},
		{name: "they took turns", steps: "shop:stop other:/postgres other:stop shop:start shop:stop other:start", refused: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, file{database("postgres")}, func(c *cluster) {
				for step := range strings.FieldsSeq(tt.steps) {
					stack, verb, _ := strings.Cut(step, ":")
					var body any = struct{}{}
					if strings.HasPrefix(verb, "/") {
						other := database(verb)
						other.Spec.Name = stack + "_postgres"
						other.Spec.Labels[api.StackLabel] = stack
						verb = "apply"
						body = project.Project{Services: file{other}}
					}

					_, err := c.call("POST /skein/stacks/{id}/"+verb, stack, body)
					c.must(err)
					c.play("1m")
				}

				err := c.post("start", struct{}{})
				if tt.refused && !errdefs.IsFailedPrecondition(err) || !tt.refused && err != nil {
					c.Errorf("got %v, want a refusal: %v", err, tt.refused)
				}
			})
		})
	}
}
