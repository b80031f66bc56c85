package stack

import (
	"fmt"
	"testing"

	"github.com/docker/cli/cli/compose/convert"
	"github.com/moby/moby/api/types/swarm"
)

func TestAWaitForTheEndOfADeployedService(t *testing.T) {
	const file = "services: {setup: {image: a, %s}, web: {image: a, depends_on: {setup: {condition: service_completed_successfully}}}}"

	for _, test := range []struct {
		name, keys string
		deployed   swarm.RestartPolicyCondition
		waits      bool
	}{
		{name: "it is never restarted", keys: `restart: "no"`, deployed: "none", waits: true},
		{name: "it gets that key with the wait", keys: `restart: "no"`, deployed: "any", waits: true},
		{name: "the managers have let it end", deployed: "on-failure", waits: true},
		{name: "it is restarted by default", deployed: "any"},
		{name: "it is to be restarted", keys: "restart: always", deployed: "none"},
		{name: "it is global", keys: `restart: "no", deploy: {mode: global}`, deployed: "none"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inDir(t, "a.yml", fmt.Sprintf(file, test.keys))
			stack := must(must(Open(Input{Files: []string{"a.yml"}})).ReadCompose(t.Context(), "shop"))
			setup := stack.Services["setup"]
			deployed := swarm.ServiceSpec{
				Annotations:  swarm.Annotations{Name: setup.Name, Labels: map[string]string{convert.LabelNamespace: "shop"}},
				TaskTemplate: swarm.TaskSpec{RestartPolicy: &swarm.RestartPolicy{Condition: test.deployed}},
				Mode:         setup.Mode,
			}

			c := &cluster{services: []swarm.Service{{Spec: deployed}}}
			c.makeJobs(stack)
			c.checkServices(stack)

			waits := stack.dependsOn["web"]["setup"] != ""
			isMisread := len(stack.misreadKeys) > 0
			if waits != test.waits || isMisread == test.waits || len(stack.Refused) > 0 {
				t.Errorf("waits: %v, misread: %+v, refused: %+v", waits, stack.misreadKeys, stack.Refused)
			}
		})
	}
}
