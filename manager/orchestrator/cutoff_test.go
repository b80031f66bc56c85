package orchestrator

import (
	"fmt"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
)

// TestBlockedTunnel starts with the nodes a and b. Steps are commands of TestScripts, or "block NODE", "open NODE", "label KEY" and "want TASKS".
func TestBlockedTunnel(t *testing.T) {
	const (
		web    = "service web option=skein.routes=shop.test:80 "
		onA    = "node b pause; " + web + "%s; agents; node b active; "
		settle = "advance 1m agents; "
	)
	for _, c := range []struct{ name, options, steps string }{
		{"moves start-first", "", "block a; want v1@a v1@b; agents; want v1@b"},
		{"into the last room", "maxpernode=1", "block a; advance 10s; want v1@a v1@b; agents; want v1@b"},
		{"all replicas at once", "replicas=2", "block a; want v1@a v1@b v1@a v1@b"},
		{"when room appears", "", "node b pause; block a; want v1@a; node b active; " + settle + "want v1@b"},
		{"a move is called off", "", "block a; open a; want v1@a"},
		{"stays with its volume", "volume=data", "block a; " + settle + "want v1@a"},
		{"stays at its host port", "hostport=81", "block a; " + settle + "want v1@a"},
		{"stays without a network", "label=only", "block a; " + settle + "want v1@a"},
		{"a member stays", "", "label skein.member-of; block a; " + settle + "want v1@a"},
		{"a member counts as missing", "maxpernode=1 replicas=2", "label skein.member-of; " + settle + "block b; service web image=v2; " + settle + "want v1@a v2@a v1@b"},
		{"is updated where it must stay", "constraint=node.id==a", "block a; service web image=v2; " + settle + "want v2@a"},
		{"a global service is updated", "global", "agents; block a; service web image=v2; " + settle + "want v2@a v2@b"},
		{"scale-down", "maxpernode=1 replicas=2", "agents; block a; service web replicas=1; want v1@b"},
		{"start-first tries elsewhere", "u.order=start-first", "node a pause; service web image=v2; node a active; want v1@a v2@b; block b; want v1@a v2@a; " + settle + "want v2@a"},
		{"stop-first tries elsewhere", "", "node a pause; service web image=v2; node a active; want v1@a v2@b; block b; want v1@a v2@a; " + settle + "want v2@a"},
		{"start-first waits", "u.order=start-first", "block b; service web image=v2 constraint=node.id==b; " + settle + "want v1@a v2@b; open b; " + settle + "want v2@b"},
		{"stop-first waits", "", "block b; service web image=v2 constraint=node.id==b; " + settle + "want v1@a v2@b; open b; " + settle + "want v2@b"},
		{"takes the old task's room", "u.order=start-first maxpernode=1", "block b; service web image=v2; " + settle + "want v2@a"},
		{"takes the old task's host port", "hostport=81", "block b; service web image=v2; " + settle + "want v2@a"},
		{"no room is given up in vain", "u.order=start-first hostport=81", "block b; service web image=v2; " + settle + "want v1@a v2@b"},
	} {
		t.Run(c.name, func(t *testing.T) {
			sc := &script{world: newWorld(t), specs: map[string]*swarm.ServiceSpec{}, nodes: map[string]*api.NodeRecord{}, seen: map[string]string{}}
			for step := range strings.SplitSeq("node a; "+fmt.Sprintf(onA, c.options)+c.steps, "; ") {
				switch verb, rest, _ := strings.Cut(step, " "); verb {
				case "block", "open":
					status := &api.NodeStatus{NodeId: rest, State: "ready"}
					if verb == "block" {
						status.Conditions = api.Conditions{{Kind: api.NodeCondition_OVERLAY_BLOCKED}}
					}
					sc.do(&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: status}})
				case "label":
					sc.specs["web"].Labels[rest] = "web"
					sc.command("service web")
				case "want":
					got, update := wantedImages(sc)
					completedEarly := update == swarm.UpdateStateCompleted && strings.Contains(got, "v1")
					if got != rest || completedEarly {
						t.Fatalf("tasks %q, want %q; update %q\n%s", got, rest, update, sc.out.String())
					}
				default:
					sc.command(step)
				}
				sc.settle()
				sc.diff()
			}
		})
	}
}

// wantedImages lists the tasks of "web" that were not told to stop, as IMAGE@NODE.
func wantedImages(sc *script) (tasks string, update swarm.UpdateState) {
	var list []string
	sc.view(func(tx store.ReadTx) {
		svc := tx.Service("web")
		update = swarm.UpdateState(svc.UpdateStatus.GetState())
		for _, t := range tx.TasksByService("web") {
			if t.Desired <= api.TaskRunning {
				list = append(list, imageOf(svc.Revs[t.Revision])+"@"+t.NodeID)
			}
		}
	})
	return strings.Join(list, " "), update
}
