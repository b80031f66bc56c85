package deploy

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/memberset"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/manager/store/updatestate"
	"skein/runtime/reason"
)

var memberOfDB = with(`"Labels":{%q:"db"}`, memberset.Label)

func withVolume(name string) option {
	return with(`"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":%q,"Target":"/data"}]}}`, name)
}

// trio is one way to write three members.
type trio struct{ oneService, volumes bool }

var trios = []trio{{false, false}, {false, true}, {true, false}, {true, true}}

func (f trio) project(image string, options ...option) project.Project {
	names := []string{"a", "b", "c"}
	if f.oneService {
		names = names[:1]
	}
	p := shop()
	for _, name := range names {
		svc := app(name, image, options...)
		replicas(3 / len(names))(&svc)
		if f.volumes {
			withVolume(name + "-{{.Task.Slot}}")(&svc)
		}
		p.Services = append(p.Services, svc)
	}
	return p
}

// forEachTrio runs a test on three nodes, so that a member has nowhere else to go.
func forEachTrio(t *testing.T, test func(*cluster, trio)) {
	for _, form := range trios {
		t.Run(fmt.Sprintf("%+v", form), func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.drainNode("n3")
				test(c, form)
			})
		})
	}
}

// servingTasks is the tests' own reading of who serves, by the id of the task.
func servingTasks(tx store.ReadTx) map[string]*store.Task {
	serving := map[string]*store.Task{}
	for _, t := range tx.Tasks() {
		if t.State == api.TaskRunning && t.Desired == api.TaskRunning && tx.Node(t.NodeID).Status.State == "ready" {
			serving[t.ID] = t
		}
	}
	return serving
}

// serves wants tasks such as "n0:v1 n1:v2".
func (c *cluster) serves(want string) {
	c.Helper()
	var got []string
	c.store.View(func(tx store.ReadTx) {
		for _, t := range servingTasks(tx) {
			got = append(got, t.NodeID+":"+tx.Service(t.ServiceID).Revs[t.Revision].TaskTemplate.ContainerSpec.Image)
		}
	})
	slices.Sort(got)
	if strings.Join(got, " ") != want {
		c.Fatalf("these serve: %v, want %s", got, want)
	}
}

func (c *cluster) reviveNode(id string) {
	storetest.Commit(c.T, c.store, &api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: id, State: "ready"}}})
	c.silence()
}

func (c *cluster) activateNode(id string) {
	c.editNode(id, func(n *api.NodeRecord) { n.Availability = "active" })
}

func TestMembersAreReplacedOneAtATime(t *testing.T) {
	allAtOnce := with(`"UpdateConfig":{"Parallelism":0,"Order":"start-first"}`)
	forEachTrio(t, func(c *cluster, form trio) {
		c.deploy(form.project("v1", memberOfDB, with(`"Labels":{"skein.placement.strategy":"binpack"}`)), project.Succeeded)
		c.watchStops(2)
		c.deploy(form.project("v2", memberOfDB, allAtOnce), project.Succeeded)
		c.deploy(form.project("crash", memberOfDB), project.RolledBack)
		c.serves("n0:v2 n1:v2 n2:v2")
		c.await(ask[project.Deploy](c, post+"rollback", "shop", project.Rollback{To: 1}), project.Succeeded)
		c.serves("n0:v1 n1:v1 n2:v1")
	})
}

func TestDeployWaitsForAMissingMember(t *testing.T) {
	forEachTrio(t, func(c *cluster, form trio) {
		c.deploy(form.project("v1", memberOfDB), project.Succeeded)
		c.watchStops(2)
		c.killNode("n1")
		if plan := c.plan(form.project("v2", memberOfDB)); !strings.Contains(fmt.Sprint(plan.Warnings), "(node n1)") {
			c.Errorf("the plan does not name the missing member: %q", plan.Warnings)
		}
		d := c.apply(form.project("v2", memberOfDB))
		time.Sleep(5 * time.Minute)
		c.serves("n0:v1 n2:v1")
		if d = ask[project.Deploy](c, "GET /skein/deploys/{id}", d.ID, nil); !strings.Contains(fmt.Sprint(d.Services), "(node n1)") {
			c.Errorf("the deploy does not say what it waits for: %+v", d.Services)
		}
		c.reviveNode("n1")
		c.await(d, project.Succeeded)
		c.serves("n0:v2 n1:v2 n2:v2")
	})
}

func TestForcedDeployGoesOnWithoutAMember(t *testing.T) {
	forced := func(p project.Project) project.Project {
		p.Options = project.Options{Force: true, Supersede: true}
		return p
	}
	forEachTrio(t, func(c *cluster, form trio) {
		c.deploy(form.project("v1", memberOfDB), project.Succeeded)
		c.watchStops(1)
		c.killNode("n1")
		c.apply(form.project("v2", memberOfDB))
		time.Sleep(time.Minute)
		c.deploy(forced(form.project("v2", memberOfDB)), project.Succeeded)
		c.deploy(forced(form.project("crash", memberOfDB)), project.RolledBack)
		c.serves("n0:v2 n2:v2")
		c.store.View(func(tx store.ReadTx) {
			if left := updatestate.Services(tx, func(r updatestate.Rules) bool { return r.Forced }); len(left) > 0 {
				c.Errorf("still forced: %v", left)
			}
		})
		c.deploy(form.project("v3", memberOfDB), project.RolledBack)
		c.serves("n0:v2 n2:v2")
	})
}

func TestDrainWaitsForAMissingMember(t *testing.T) {
	forEachTrio(t, func(c *cluster, form trio) {
		setAvailability := func(id string, to swarm.NodeAvailability, labels map[string]string) {
			var version uint64
			c.store.View(func(tx store.ReadTx) { version = tx.Node(id).Meta.Version })
			spec := swarm.NodeSpec{Annotations: swarm.Annotations{Labels: labels}, Availability: to}
			c.must(c.control.UpdateNode(c.Context(), &api.UpdateRequest{Ref: id, Version: version, SpecJson: ledger.Encode(spec)}))
			time.Sleep(20 * time.Minute)
		}
		c.deploy(form.project("v1", memberOfDB), project.Succeeded)
		for held, id := range []string{"n0", "n1"} {
			if plan := ask[project.Plan](c, "POST /skein/drains/{id}/plan", id, nil); len(plan.Held) != held {
				c.Errorf("the plan for %s holds %q", id, plan.Held)
			}
			setAvailability(id, "drain", map[string]string{"skein.drain.parallelism": "0"})
			c.serves("n1:v1 n2:v1")
		}
		setAvailability("n0", "active", nil)
		c.serves("n0:v1 n2:v1")

		force := map[string]string{memberset.LabelForceDrain: "on"}
		setAvailability("n2", "drain", force)
		c.serves("n0:v1")
		setAvailability("n2", "active", force)
		c.drainNode("n2")
		time.Sleep(20 * time.Minute)
		c.serves("n0:v1 n2:v1")
	})
}

func TestBrokenMembersAreRepairedTogether(t *testing.T) {
	forEachTrio(t, func(c *cluster, form trio) {
		c.deploy(form.project("sick", memberOfDB), project.Failed)
		c.apply(form.project("hang", memberOfDB))
		time.Sleep(time.Second)
		fix := form.project("hang", memberOfDB, with(`"TaskTemplate":{"ContainerSpec":{"Env":["FIX=1"]}}`))
		fix.Supersede = true
		c.apply(fix)
		time.Sleep(5 * time.Second)
		c.store.View(func(tx store.ReadTx) {
			starting := slices.DeleteFunc(tx.Tasks(), func(t *store.Task) bool {
				return t.State != api.TaskStarting || t.Revision != tx.Service(t.ServiceID).Revision
			})
			if len(starting) != 3 {
				c.Errorf("%d members start with the fix, want all 3: none becomes healthy alone", len(starting))
			}
		})
	})
}

func TestRepairDoesNotWaitForTheMemberThatWaitsForIt(t *testing.T) {
	inCluster(t, func(c *cluster) {
		pair := func(primary, replica string) project.Project {
			return shop(app("a", primary, memberOfDB), app("b", replica, memberOfDB, after("a", project.Healthy)))
		}
		c.deploy(pair("v1", "sick"), project.Failed)
		c.watchStops(1)
		c.deploy(pair("v2", "v2"), project.Succeeded)
	})
}

func TestDeclaringASetOnOneNodeStopsNothing(t *testing.T) {
	forEachTrio(t, func(c *cluster, form trio) {
		c.drainNode("n1")
		c.drainNode("n2")
		if c.plan(form.project("v1", memberOfDB)).Fits() {
			c.Error("the plan has room for three new members on one node")
		}
		c.deploy(form.project("v1"), project.Succeeded)
		c.takeRuns()
		c.deploy(form.project("v1", memberOfDB), project.Succeeded, "share node n0")
		if ran := c.takeRuns(); ran != "" {
			c.Errorf("the label has restarted tasks: %s", ran)
		}
		if plan := ask[project.Plan](c, "POST /skein/drains/{id}/plan", "n0", nil); len(plan.Held) != 2 {
			c.Errorf("a drain could stop one member only, but its plan holds %q", plan.Held)
		}
		c.watchStops(2)
		c.endTask(c.newestTask("a"), reason.ByApp, time.Hour)
		c.deploy(form.project("v2", memberOfDB), project.Succeeded)
		c.serves("n0:v2 n0:v2 n0:v2")

		c.activateNode("n1")
		c.activateNode("n2")
		c.deploy(form.project("v3", memberOfDB), project.Succeeded)
		if form.volumes {
			c.serves("n0:v3 n0:v3 n0:v3")
		} else {
			c.serves("n0:v3 n1:v3 n2:v3")
		}
	})
}

func TestRollbackOfTheDeclarationGoesOneAtATime(t *testing.T) {
	forEachTrio(t, func(c *cluster, form trio) {
		c.deploy(form.project("v1"), project.Succeeded)
		c.watchStops(2)
		failing := form.project("v2", memberOfDB)
		failing.Services = append(failing.Services, app("check", "sick", hook(project.HookAfter)))
		c.deploy(failing, project.RolledBack)
	})
}

func TestSetsEndAtTheirStack(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.send(app("foreign", "hang", memberOfDB, replicas(4), with(`"Labels":{%q:"bank"}`, api.StackLabel)))
		c.deploy(trio{}.project("v1", memberOfDB), project.Succeeded)
		c.deploy(trio{}.project("v2", memberOfDB), project.Succeeded)
	})
}

// The orchestrator gives up a task on an unfit node for a better one. It would do so without end if placement then refused that node.
func TestNodeOfAnotherMemberIsNoBetterNode(t *testing.T) {
	forEachTrio(t, func(c *cluster, form trio) {
		c.deploy(form.project("v1", memberOfDB), project.Succeeded)
		for _, want := range []bool{false, !form.volumes} {
			task := c.newestTask("a")
			c.store.View(func(tx store.ReadTx) {
				if got := placement.NewInPlace(tx, tx.Service(task.ServiceID)).FitsElsewhere(task); got != want {
					c.Errorf("with n3 set to %s, the member fits elsewhere: %v", tx.Node("n3").Availability, got)
				}
			})
			c.activateNode("n3")
		}
	})
}

func TestSettingsThatMembersCannotHave(t *testing.T) {
	inCluster(t, func(c *cluster) {
		for _, setting := range []option{
			with(`"Mode":{"Global":{}}`),
			with(`"Mode":{"ReplicatedJob":{}}`),
			with(`"Labels":{"skein.blue-green":"on","skein.routes":"a.example.com:80"}`),
			with(`"Labels":{%q:"a,b"}`, memberset.Label),
			with(`"TaskTemplate":{"RestartPolicy":{"Condition":"none"}}`),
		} {
			c.refuses("plan", shop(app("a", "v1", memberOfDB, setting)), memberset.Label)
		}
	})
}

func TestServicesThatLookLikeMembersPreferDifferentNodes(t *testing.T) {
	for name, tc := range map[string]struct {
		image string // of the second service
		more  option
		nodes int
	}{
		"alike":           {"v1", withVolume("b"), 2},
		"another image":   {"v2", withVolume("b"), 1},
		"without volume":  {"v1", replicas(1), 1},
		"the same volume": {"v1", withVolume("a"), 1},
	} {
		inCluster(t, func(c *cluster) {
			// The load alone would send both to n0.
			c.send(app("load", "hang", replicas(9), with(`"Labels":{%q:"bank"},"TaskTemplate":{"Placement":{"Constraints":["node.id!=n0"]}}`, api.StackLabel)))
			time.Sleep(time.Second)
			c.deploy(shop(app("a", "v1", withVolume("a")), app("b", tc.image, tc.more)), project.Succeeded)
			c.store.View(func(tx store.ReadTx) {
				if nodes := nodesOfTasks(servingTasks(tx)); len(nodes) != tc.nodes {
					c.Errorf("%s: they run on %v", name, nodes)
				}
			})
		})
	}
}

func nodesOfTasks(tasks map[string]*store.Task) []string {
	nodes := map[string]bool{}
	for _, t := range tasks {
		nodes[t.NodeID] = true
	}
	return slices.Sorted(maps.Keys(nodes))
}
