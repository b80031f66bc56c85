package deploy

import (
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/runflags"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/runtime/reason"
)

func restartCondition(condition string) option {
	return with(`"TaskTemplate":{"RestartPolicy":{"Condition":%q}}`, condition)
}

func (c *cluster) wantUpdateState(name string, want swarm.UpdateState) {
	c.Helper()
	if got := c.service(name).UpdateStatus; got.GetState() != string(want) {
		c.Errorf("the update of %s: %v, want %s", name, got, want)
	}
}

func TestExitWithZeroInADeploy(t *testing.T) {
	expose := with(`"TaskTemplate":{"ContainerSpec":{"Labels":{%q:"--expose=80"}}}`, runflags.Label)
	for _, tc := range []struct {
		name, oldImage   string
		options          []option
		rollsBack, warns bool
	}{
		{name: "a setup script", oldImage: "exit"},
		{name: "several replicas of it", oldImage: "exit", options: []option{replicas(3)}},
		{name: "a script with a port, such as certbot", oldImage: "exit", options: []option{port(8080)}},
		{name: "a script with failure_action rollback", oldImage: "exit", options: []option{onFailure("rollback")}},
		{name: "the fix for a script that hung", oldImage: "v1", warns: true},
		{name: "a server with a port", oldImage: "v1", options: []option{port(8080)}, rollsBack: true},
		{name: "a server behind nginx", oldImage: "v1", options: []option{expose}, rollsBack: true},
		{name: "a server with replicas", oldImage: "v1", options: []option{replicas(3)}, rollsBack: true},
		{name: "all replicas at once", oldImage: "v1", options: []option{replicas(3), with(`"UpdateConfig":{"Parallelism":3}`)}, rollsBack: true},
	} {
		for _, condition := range []string{"none", "on-failure"} {
			t.Run(tc.name+"/"+condition, func(t *testing.T) {
				inCluster(t, func(c *cluster) {
					options := append([]option{restartCondition(condition)}, tc.options...)
					c.deploy(shop(app("a", tc.oldImage, options...)), project.Succeeded)

					next := shop(app("a", "exit", append(options, memory(10))...))
					if tc.rollsBack {
						c.deploy(next, project.RolledBack)
						return
					}

					started := c.apply(next)
					ended := c.await(started, project.Succeeded)
					c.wantUpdateState("a", swarm.UpdateStateCompleted)
					if warns := len(ended.Warnings) > len(started.Warnings); warns != tc.warns {
						c.Errorf("warnings: %q", ended.Warnings)
					}
				})
			})
		}
	}
}

func TestExitWithZeroInAServiceUpdate(t *testing.T) {
	for _, tc := range []struct {
		name, oldImage, condition string
		want                      swarm.UpdateState
	}{
		{name: "a setup script", oldImage: "exit", condition: "none", want: swarm.UpdateStateCompleted},
		{name: "a server", oldImage: "v1", condition: "none", want: swarm.UpdateStateRollbackCompleted},
		{name: "a script that is now restarted", oldImage: "exit", condition: "any", want: swarm.UpdateStateRollbackCompleted},
	} {
		t.Run(tc.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(shop(app("a", tc.oldImage, restartCondition("none"), replicas(3))), project.Succeeded)

				c.send(app("a", "exit", restartCondition(tc.condition), replicas(3), memory(10)))
				time.Sleep(time.Minute)
				c.wantUpdateState("a", tc.want)
			})
		})
	}
}

func TestExitWithZeroThatAnOlderLeaderHasPaused(t *testing.T) {
	inCluster(t, func(c *cluster) {
		files := shop(app("a", "exit", restartCondition("none")))
		c.deploy(files, project.Succeeded)

		pause := &api.UpdateStatus{ServiceId: c.service("a").Id, State: string(swarm.UpdateStatePaused), Started: time.Now().UnixNano()}
		c.store.View(func(tx store.ReadTx) {
			pause.Reason = reason.TaskFailed.About(tx.TasksByService(pause.ServiceId)[0].ID).Encode()
		})
		storetest.Commit(c.T, c.store, &api.Change{Kind: &api.Change_UpdateStatus{UpdateStatus: pause}})
		c.takeRuns()

		c.deploy(files, project.Succeeded)
		c.wantUpdateState("a", swarm.UpdateStateCompleted)
		if ran := c.takeRuns(); ran != "" {
			c.Errorf("the script ran again: %s", ran)
		}
	})
}
