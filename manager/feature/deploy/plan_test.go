package deploy

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/test/lib/tier"
)

func mutate(r *rand.Rand, p *project.Project, n int) {
	if len(p.Services) < 2 || len(p.Services) < 6 && r.IntN(6) == 0 {
		s := app(fmt.Sprint("s", n), "v0", replicas(1+r.IntN(4)))
		if r.IntN(4) == 0 {
			with(`"Mode":{"Replicated":null,"Global":{}}`)(&s)
		}
		if len(p.Services) > 0 && r.IntN(2) == 0 {
			s.DependsOn[p.Services[0].Spec.Name] = project.Healthy
		}
		p.Services = append(p.Services, s)
		return
	}
	i := r.IntN(len(p.Services))
	switch s := &p.Services[i]; r.IntN(12) {
	case 0:
		for _, other := range p.Services {
			delete(other.DependsOn, s.Spec.Name)
		}
		p.Services = slices.Delete(p.Services, i, i+1)
	case 1:
		s.Spec.TaskTemplate.ContainerSpec.Image = fmt.Sprint("v", n)
	case 2:
		s.Spec.TaskTemplate.ContainerSpec.Env = []string{fmt.Sprint("V", r.IntN(2), "=", n)}
	case 3:
		s.Spec.Labels["note"] = fmt.Sprint(n)
	case 4, 5:
		if s.Spec.Mode.Global == nil {
			replicas(r.IntN(7))(s)
		}
	case 6:
		with(`"TaskTemplate":{"Placement":{"Constraints":["node.hostname%sn%d"]}}`, []string{"==", "!=", "!="}[r.IntN(3)], r.IntN(4))(s)
	case 7:
		memory(10 + r.IntN(70))(s)
	case 8:
		with(`"UpdateConfig":{"Parallelism":%d,"Delay":%d,"Order":%q}`, r.IntN(3), r.IntN(3)*int(time.Second), []string{"start-first", "stop-first"}[r.IntN(2)])(s)
	case 9:
		port(8000 + n)(s)
	case 10:
		usesKey(s)
		*p = withSecret(*p, fmt.Sprint("content ", n))
	case 11:
		a := named(fmt.Sprint("net", n))
		p.Networks = append(p.Networks, network.CreateRequest{Name: a.Name, Labels: a.Labels})
		with(`"TaskTemplate":{"Networks":[{"Target":%q}]}`, a.Name)(s)
	}
}

// observation is the cluster, read without the planner's help.
type observation struct {
	objects map[string]string       // "KIND NAME" → all that is stored of it
	specs   map[string]any          // by "service NAME"
	tasks   map[[2]string][2]string // service and slot → id and node of the running task
}

func (c *cluster) observe() observation {
	o := observation{map[string]string{}, map[string]any{}, map[[2]string][2]string{}}
	c.store.View(func(tx store.ReadTx) {
		for _, n := range tx.Networks() {
			o.objects["network "+n.Name] = n.Id
		}
		for _, d := range tx.Dependencies(store.KindSecret) {
			o.objects["secret "+d.Name] = string(d.Data)
		}
		for _, svc := range ledger.ServicesOf(tx, "shop") {
			o.objects["service "+svc.Name], o.specs["service "+svc.Name] = fmt.Sprint(svc.Id, svc.Revision), ledger.Capture(tx, "shop").ByNames(svc.Name)
			for _, t := range tx.TasksByService(svc.Id) {
				if slot := fmt.Sprint(t.Slot); t.State == api.TaskRunning && t.Desired == api.TaskRunning {
					if t.Slot == 0 {
						slot = t.NodeID
					}
					o.tasks[[2]string{svc.Name, slot}] = [2]string{t.ID, t.NodeID}
				}
			}
		}
	})
	return o
}

func happened(a, b observation) map[string]int {
	got := map[string]int{}
	for _, name := range ledger.SortedKeys(a.objects, b.objects) {
		switch {
		case a.objects[name] == "":
			got["create "+name]++
		case b.objects[name] == "":
			got["remove "+name]++
		case a.objects[name] != b.objects[name]:
			got["update "+name]++
			for _, f := range ledger.FieldsOfObject(a.specs[name], b.specs[name]) {
				got[fmt.Sprint(name, f.Path, f.Old, "→", f.New)]++
			}
		}
	}
	slots := maps.Clone(a.tasks)
	maps.Copy(slots, b.tasks)
	for slot := range slots {
		from, to, action := a.tasks[slot], b.tasks[slot], "move"
		switch {
		case from == to:
			continue
		case from[0] == "":
			action = "create"
		case to[0] == "":
			action = "remove"
		case from[1] == to[1]:
			action = "restart"
		}
		got[fmt.Sprintf("task of %s: %s %s>%s", slot[0], action, from[1], to[1])]++
	}
	return got
}

func TestPlanIsWhatHappens(t *testing.T) {
	seen := map[string]int{}
	seeds := tier.Sample(t, uint64(8))
	for seed := range seeds {
		inCluster(t, func(c *cluster) {
			r, p := rand.New(rand.NewPCG(seed, 0)), shop()
			var job *store.Service
			for n := range 25 {
				for i := range 1 + r.IntN(4) {
					mutate(r, &p, 4*n+i)
				}
				before, plan, said := c.observe(), c.plan(p), map[string]int{}
				for _, ch := range plan.Changes {
					said[ch.Action+" "+ch.Kind+" "+ch.Name]++
					for _, f := range ch.Fields {
						if ch.Kind == ledger.KindService {
							said[fmt.Sprint("service "+ch.Name, f.Path, f.Old, "→", f.New)]++
						}
					}
					for _, t := range ch.Tasks {
						said[fmt.Sprintf("task of %s: %s %s>%s", ch.Name, t.Action, t.From, t.To)] += t.Count
						seen[t.Action] += t.Count
					}
				}
				time.Sleep(time.Duration(r.IntN(3)) * time.Second)
				p.Plan = plan.Digest
				c.deploy(p, project.Succeeded)
				if got := happened(before, c.observe()); !maps.Equal(said, got) {
					c.Fatalf("seed %d, change %d:\nplanned  %v\nhappened %v", seed, n, said, got)
				}
				c.is(p)

				// This draws no number, so each seed keeps its changes.
				if job != nil {
					c.wantUntouched(job)
				} else if n == 12 {
					job = c.runOneOff(app("web", "v1").Spec)
				}
			}
		})
	}
	if t.Log(seen); len(seen) != 4 {
		t.Errorf("not every action on tasks occurred: %v", seen)
	}
}

func TestPlanShowsFieldsAndWhatDoesNotFit(t *testing.T) {
	inCluster(t, func(c *cluster) {
		c.deploy(withSecret(shop(app("web", "v1")), "old content"), project.Succeeded)
		web := app("web", "v1", with(`"TaskTemplate":{"ContainerSpec":{"Env":["A="],"StopGracePeriod":3000000000}}`))
		hash := c.store.Hash()
		plan := c.plan(withSecret(shop(web, app("big", "v1", replicas(6), memory(3000))), "new content"))
		want := []project.Field{{Path: "TaskTemplate.ContainerSpec.Env.A", New: `""`}, {Path: "TaskTemplate.ContainerSpec.StopGracePeriod", New: "3s"}}
		unfit := plan.Changes[1].Tasks[0]
		if plan.Fits() || unfit.Count != 2 || !strings.Contains(unfit.Unfit, "no suitable node") || !slices.Equal(plan.Changes[2].Fields, want) ||
			!slices.Equal(plan.Changes[0].Fields, []project.Field{{Path: "Version", Old: "1", New: "2"}}) {
			c.Errorf("%s", ledger.Encode(plan))
		}
		if one := ask[project.Plan](c, "POST /skein/updates/{id}/plan", "shop_web", web.Spec); len(one.Changes) != 1 || !slices.Equal(one.Changes[0].Fields, want) || len(one.Changes[0].Tasks) != 1 {
			c.Errorf("one service: %s", ledger.Encode(one))
		}
		if c.store.Hash() != hash {
			c.Error("a plan has changed the store")
		}
		c.deploy(shop(app("web", "v1", replicas(3), memory(3000))), project.Succeeded)
		for label, fits := range map[string]bool{"note": true, "skein.blue-green": false} {
			if plan := c.plan(shop(app("web", "v2", replicas(3), memory(3000), with(`"Labels":{%q:"on","skein.routes.0.host":"example.com","skein.routes.0.port":"80"}`, label)))); plan.Fits() != fits {
				c.Errorf("with %s: %s", label, ledger.Encode(plan))
			}
		}
	})
}

func TestApplyRefusesAnOldPlan(t *testing.T) {
	for name, change := range map[string]func(*cluster, *project.Project){
		"service": func(c *cluster, _ *project.Project) { c.send(app("web", "v3")) },
		"node": func(c *cluster, _ *project.Project) {
			storetest.Commit(c, c.store, &api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: "n3", State: "down"}}})
		},
		"content":     func(_ *cluster, p *project.Project) { *p = withSecret(*p, "other") },
		"new service": func(_ *cluster, p *project.Project) { p.Services[1] = app("db", "v2") },
		"rights":      func(_ *cluster, p *project.Project) { p.Checked = "of another state" },
	} {
		t.Run(name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(shop(app("web", "v1")), project.Succeeded)
				p := withSecret(shop(app("web", "v2", replicas(4)), app("db", "v1")), "content")
				p.Plan = c.plan(p).Digest
				change(c, &p)
				c.refuses("apply", p, "the cluster has changed")
			})
		})
	}
}

func TestRefusedProjectsChangeNothing(t *testing.T) {
	inCluster(t, func(c *cluster) {
		ofBank := with(`"Labels":{%q:"bank"}`, api.StackLabel)
		c.send(app("taken", "v1", ofBank, port(80), replicas(0)))
		c.must(c.control.CreateNetwork(c.Context(), &api.CreateRequest{SpecJson: []byte(`{"Name":"shop_net"}`)}))
		c.must(c.control.CreateDependency(c.Context(), &api.DependencyRequest{Kind: store.KindConfig, SpecJson: []byte(`{"Name":"shop_conf","Data":"eA=="}`)}))
		hash := c.store.Hash()
		for want, p := range map[string]project.Project{
			"wait for each other":      shop(app("a", "v1", after("b", project.Healthy)), app("b", "v1", after("a", project.Started))),
			"want a service of":        shop(app("a", "v1", after("b", project.Healthy))),
			"a name of its own":        shop(app("a", "v1"), app("a", "v2")),
			"and the label":            shop(app("a", "v1", ofBank)),
			"service shop_taken alrea": shop(app("taken", "v1")),
			"in use":                   withSecret(shop(app("a", "v1"), app("b", "v1", port(80))), "x"),
			"secret not found":         shop(app("a", "v1", usesKey)),
			"after or mask":            shop(app("a", "v1", hook("during"))),
			"no ContainerSpec":         shop(app("a", "v1", with(`"TaskTemplate":{"ContainerSpec":null}`))),
			"webhook 1":                {Notify: []string{"example.com"}},
			"more than 1000":           {Services: make([]project.Service, 1001)},
			"network shop_net already": {Networks: []network.CreateRequest{{Name: "shop_net", Labels: named("").Labels}}},
			"config shop_conf already": {
				Configs: []swarm.SecretSpec{{Annotations: named("conf")}},
				Options: project.Options{Checked: ask[project.Stored](c, project.RouteStored, "shop", nil).Digest},
			},
		} {
			c.refuses("apply", p, want)
		}
		if c.store.Hash() != hash {
			c.Error("the store has changed")
		}
	})
}
