package deploy

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store/storetest"
)

func TestVerdictByKindOfChange(t *testing.T) {
	const create, update, rollback, scale = project.ServiceCreate, project.ServiceUpdate, project.ServiceRollback, project.ServiceScale
	type steps = []func(*cluster)
	var (
		global     = with(`"Mode":{"Global":{}}`)
		job        = with(`"Mode":{"ReplicatedJob":{}}`)
		once       = with(`"TaskTemplate":{"RestartPolicy":{"Condition":"none"}}`)
		rollsBack  = with(`"UpdateConfig":{"FailureAction":"rollback"}`)
		onePerNode = with(`"TaskTemplate":{"Placement":{"MaxReplicas":1}}`)
		nowhere    = with(`"TaskTemplate":{"Placement":{"Constraints":["node.hostname==none"]}}`)
		shared     = mounts("data")
		onlyN0     = with(`"TaskTemplate":{"Placement":{"Constraints":["node.hostname==n0"]}}`)
	)
	web := func(image string, options ...option) func(*cluster) {
		return func(c *cluster) { c.send(app("web", image, options...)) }
	}
	rollBack := func(c *cluster) {
		svc := c.service("web")
		c.must(c.control.UpdateService(c.Context(), &api.UpdateRequest{Ref: svc.Id, Version: svc.Meta.Version, Rollback: "previous"}))
	}
	push := func(c *cluster) {
		c.must(c.control.CreateNetwork(c.Context(), &api.CreateRequest{SpecJson: []byte(`{"Name":"pushed"}`)}))
	}
	startDatabase := func(c *cluster) { c.send(app("db", "v1")) }
	killN0 := func(c *cluster) { c.killNode("n0") }
	silenceN0 := func(c *cluster) { c.silence("n0") }
	loseN0 := func(c *cluster) {
		storetest.Commit(c.T, c.store, &api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: "n0", State: "unknown"}}})
	}
	later := func(*cluster) { time.Sleep(time.Second) }
	muchLater := func(*cluster) { time.Sleep(time.Minute) }
	// With a slow orchestrator, the verdict is first read from the tasks before the write.
	slowOrchestrator := func(c *cluster) { c.resign() }
	undecidedUntilItActs := func(c *cluster) {
		v := ask[project.ServiceVerdict](c, "GET /skein/updates/{id}", "shop_web?change=update&replicas=2", nil)
		if v.State.Done() {
			c.Errorf("judged before the orchestrator has acted: %s", ledger.Encode(v))
		}
		c.elect()
	}

	for _, test := range []struct {
		name           string
		kind           project.ServiceChange
		before, change steps
		want           project.State
		text           string
	}{
		{"create", create, nil, steps{web("v1")}, project.Succeeded, ""},
		{"create waits while restarts remain", create, nil, steps{web("crash")}, project.Running, ""},
		{"create without restarts", create, nil, steps{web("crash", once)}, project.Failed, "exit (3)"},
		{"create waits for a node", create, nil, steps{web("v1", replicas(5), onePerNode)}, project.Running, "no suitable node"},
		{"create before labelling", create, nil, steps{web("v1", global, nowhere)}, project.Succeeded, "has no node"},
		{"create a job that fails", create, nil, steps{web("crash", job, once)}, project.Failed, "exit (3)"},

		{"update a job that fails", update, steps{web("v1", job, once)}, steps{web("crash", job, once)}, project.Failed, "exit (3)"},
		{"update a job that restarts", update, steps{web("v1", job)}, steps{web("crash", job)}, project.Running, ""},
		{"update pauses", update, steps{web("v1")}, steps{web("crash")}, project.Failed, `"Retryable":true`},
		{"update waits for a node", update, steps{web("v1")}, steps{web("v1", nowhere)}, project.Running, "no suitable node"},
		{"update is rolled back by somebody", update, steps{web("v1")}, steps{web("v2"), later, rollBack}, project.RolledBack, "somebody"},
		{"update rolls back, and is scaled", update, steps{web("v1")},
			steps{web("crash", rollsBack), muchLater, web("v1", replicas(2))}, project.RolledBack, "exit (3)"},
		{"update is rolled back, and replaced", update, steps{web("v1")}, steps{web("v2"), later, rollBack, web("v3")}, project.RolledBack, "rollback to"},
		{"update is rolled back, and repeated", update, steps{web("v1")}, steps{web("v2"), later, rollBack, web("v2")}, project.Succeeded, ""},
		{"update after a rollback", update, steps{web("v1"), web("v2"), rollBack}, steps{web("v3")}, project.Succeeded, ""},
		{"unchanged after a rollback", update, steps{web("v1"), web("v2"), rollBack}, steps{web("v1")}, project.Succeeded, ""},
		{"retry", update, steps{web("v1", once), web("client", once), startDatabase},
			steps{slowOrchestrator, web("client", once), undecidedUntilItActs}, project.Succeeded, ""},
		{"retry fails again", update, steps{web("v1"), web("crash")}, steps{web("crash")}, project.Failed, "exit (3)"},
		{"update finds a replica its node", update, steps{web("v1", replicas(2), onePerNode, onlyN0)},
			steps{slowOrchestrator, web("v1", replicas(2), onePerNode), undecidedUntilItActs}, project.Succeeded, `"Ready":2`},
		{"update waits for removed tasks", update, steps{web("v1", onlyN0), silenceN0}, steps{web("v2", replicas(0))}, project.Running, `"Stopping":1`},
		{"narrowing", update, steps{web("v1", global)}, steps{web("v1", global, onlyN0)}, project.Succeeded, `"Wanted":1`},
		{"parking", update, steps{web("v1", global)}, steps{web("v1", global, nowhere)}, project.Succeeded, "has no node"},
		{"parking waits for the end", update, steps{web("v1", global), silenceN0}, steps{web("v1", global, nowhere)}, project.Running, `"Stopping":1`},
		{"an unknown node has the old version", update, steps{web("v1", global), loseN0}, steps{web("v2", global)}, project.Running, "node n0"},

		{"rollback", rollback, steps{web("v1"), web("crash")}, steps{rollBack}, project.Succeeded, ""},
		{"rollback fails", rollback, steps{web("crash"), web("v1")}, steps{rollBack}, project.Failed, "exit (3)"},
		{"rollback to parking", rollback, steps{web("v1", global, nowhere), web("v1", global)}, steps{rollBack}, project.Succeeded, "has no node"},
		{"global rollback with a node down", rollback, steps{web("v1", global), web("v2", global), killN0}, steps{rollBack}, project.Succeeded, "node n0"},
		{"rollback with a node down", rollback, steps{web("v1", replicas(4), onePerNode), web("v2", replicas(4), onePerNode), killN0},
			steps{rollBack}, project.Succeeded, "replica shop_web."},

		{"scale beside an ended replica", scale, steps{web("exit", once)}, steps{web("exit", once, replicas(2))}, project.Succeeded, "shop_web.1 has exited"},
		{"scale beside a failed replica", scale, steps{web("missing", once), push},
			steps{web("missing", once, replicas(2))}, project.Succeeded, "shop_web.1 does not run"},
		{"scale in a pause", scale, steps{web("v1", replicas(2)), web("crash", replicas(2))}, steps{web("crash", replicas(4))}, project.Succeeded, ""},
		{"scale in a pause, with a shared volume", scale, steps{web("v1", replicas(2), shared), web("crash", replicas(2), shared)},
			steps{web("crash", replicas(3), shared)}, project.Failed, "exit (3)"},
		{"scale in a pause whose cause is gone", scale, steps{web("v1", replicas(2), shared), web("client", replicas(2), shared), startDatabase},
			steps{web("client", replicas(3), shared)}, project.Succeeded, ""},
		{"scale in an update that pauses later", scale, steps{web("v1", replicas(2)), slowOrchestrator, web("crash", replicas(2))},
			steps{web("crash", replicas(3)), (*cluster).elect}, project.Failed, "exit (3)"},
		{"scale in a paused rollback", scale, steps{web("crash"), web("v1"), rollBack}, steps{web("crash", replicas(2))}, project.Failed, "exit (3)"},
		{"scale outwaits crashes of a good version", scale, steps{web("client", replicas(0))},
			steps{web("client"), muchLater, startDatabase}, project.Succeeded, ""},
		{"the same count in a pause, without a write", scale, steps{web("v1", replicas(2)), web("crash", replicas(2))}, nil, project.Succeeded, "shop_web."},
		{"scale in an update", scale, steps{web("v1"), web("v1", nowhere)}, steps{web("v1", nowhere, replicas(2))}, project.Succeeded, `"Ready":2`},
		{"scale waits while restarts remain", scale, steps{web("crash", replicas(0))}, steps{web("crash")}, project.Running, ""},
		{"scale without restarts", scale, steps{web("crash", once, replicas(0))}, steps{web("crash", once)}, project.Failed, "exit (3)"},
		{"scale waits for a node", scale, steps{web("v1", onePerNode)}, steps{web("v1", onePerNode, replicas(5))}, project.Running, "no suitable node"},
		{"the same count waits again", scale, steps{web("hang")}, steps{web("hang")}, project.Running, ""},
		{"scale is rolled back by somebody", scale, steps{web("v1")}, steps{web("v1", replicas(2)), later, rollBack}, project.RolledBack, "somebody"},
		{"scale down", scale, steps{web("crash", replicas(3))}, steps{web("crash")}, project.Succeeded, ""},
		{"scale waits for removed tasks", scale, steps{web("v1", onlyN0), silenceN0}, steps{web("v1", onlyN0, replicas(0))}, project.Running, `"Stopping":1`},
		{"scale down on a dead node", scale, steps{web("v1", onlyN0), killN0}, steps{web("v1", onlyN0, replicas(0))}, project.Succeeded, `"Unconfirmed":1`},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				for _, step := range test.before {
					step(c)
					time.Sleep(time.Minute)
				}

				question := "shop_web?wait=1&change=" + string(test.kind)
				if svc := c.service("web"); svc != nil {
					former, _ := ledger.ReplicasOfSpec(svc.Spec)
					question += fmt.Sprintf("&replicas=%d&since=%s", former, time.Unix(0, svc.Meta.Updated).UTC().Format(time.RFC3339Nano))
				}
				for _, step := range test.change {
					step(c)
				}

				var v project.ServiceVerdict
				for began := time.Now(); !v.State.Done() && time.Since(began) < 3*time.Minute; {
					v = ask[project.ServiceVerdict](c, "GET /skein/updates/{id}", question, nil)
				}
				if v.Change != test.kind || v.State != test.want || !strings.Contains(string(ledger.Encode(v)), test.text) {
					c.Errorf("want %s with %q: %s", test.want, test.text, ledger.Encode(v))
				}
			})
		})
	}
}

func TestVerdictRefusesABadQuestion(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.send(app("web", "v1"))
		for _, parameter := range []string{"change", "since", "replicas"} {
			_, err := c.call("GET /skein/updates/{id}", "shop_web?"+parameter+"=-1", nil)
			if err == nil || !strings.Contains(err.Error(), parameter) {
				c.Errorf("%s=-1: %v", parameter, err)
			}
		}
	})
}
