package deploy

import (
	"reflect"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/forecast"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

func TestPlanCountsSlotsThatHadNoNode(t *testing.T) {
	for name, lose := range map[string]func(*cluster, string){"dead": (*cluster).killNode, "drained": (*cluster).drainNode} {
		inCluster(t, func(c *cluster) {
			c.deploy(shop(app("web", "v1", replicas(4), oneOnEachNode)), project.Succeeded)
			lose(c, "n3")
			time.Sleep(time.Minute)
			plan := ask[project.Plan](c, "POST /skein/stacks/{id}/plan", "shop", shop(app("web", "v2", replicas(5), oneOnEachNode)))
			if web := plan.Changes[0]; web.AlreadyUnfit != 1 {
				c.Errorf("%s node: want its slot counted, and not the new one: %+v", name, web)
			}
		})
	}
}

func TestDrainGoesAsPlanned(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(shop(
			app("db", "v1", with(`"TaskTemplate":{"Placement":{"Constraints":["node.hostname==n1"]}}`)),
			app("web", "v1", replicas(12), with(`"UpdateConfig":{"Parallelism":1,"Delay":%d}`, 10*time.Second)),
		), project.Succeeded)
		plan := ask[project.Plan](c, "POST /skein/drains/{id}/plan", "n1", nil)
		if len(plan.Changes) != 2 || plan.Fits() {
			c.Fatalf("want a database that fits nowhere, and web tasks that move: %+v", plan)
		}
		var node *store.Node
		var before forecast.Tasks
		web := c.service("web").Id
		c.store.View(func(tx store.ReadTx) {
			node, _ = tx.FindNode("n1")
			node, before = proto.CloneOf(node), forecast.TasksOf(tx, web)
		})
		node.Availability = "drain"
		storetest.Commit(c.T, c.store, &api.Change{Kind: &api.Change_PutNode{PutNode: node}})
		time.Sleep(10 * time.Minute)
		c.store.View(func(tx store.ReadTx) {
			if got, _ := forecast.Compare(tx, before, forecast.TasksOf(tx, web)); !reflect.DeepEqual(got, plan.Changes[1].Tasks) {
				c.Errorf("happened: %+v\nplanned:  %+v", got, plan.Changes[1].Tasks)
			}
		})
	})
}

func TestPlanOfNodeLabels(t *testing.T) {
	onEdge := placed(`"Constraints":["node.labels.edge==true"]`)

	for _, tt := range []struct {
		name   string
		labels map[string]string
		want   []string
	}{
		{name: "removed", want: []string{"shop_proxy", "shop_web"}},
		{name: "changed", labels: map[string]string{"edge": "false"}, want: []string{"shop_proxy", "shop_web"}},
		{name: "another is added", labels: map[string]string{"edge": "true", "zone": "a"}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.editNode("n1", func(n *api.NodeRecord) { n.Labels = map[string]string{"edge": "true"} })
				c.deploy(shop(app("proxy", "v1", globalMode, onEdge), app("web", "v1", onEdge)), project.Succeeded)

				// One of these replicas waits for a node, whatever the labels are.
				c.send(app("crowded", "v1", replicas(2), on("n1"), oneOnEachNode))
				time.Sleep(time.Minute)

				var got []string
				for _, change := range ask[project.Plan](c, "POST /skein/node-labels/{id}/plan", "n1", project.NodeLabels{Labels: tt.labels}).Changes {
					got = append(got, change.Name)
				}
				if !reflect.DeepEqual(got, tt.want) {
					c.Errorf("got %q, want %q", got, tt.want)
				}
			})
		})
	}
}
