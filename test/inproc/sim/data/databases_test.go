// This file has histories in which two stacks and a lone service all want to run a database on one volume.

package data

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/control"
	"skein/manager/feature/deploy"
	"skein/manager/servicestatus"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/test/lib/seeds"
	"skein/test/lib/tier"
)

const (
	oneServer   = "one database server for a directory"
	serverRuns  = "a database that is wanted has a server in the end"
	endsAsTold  = "a command beside a second server ends as the manual says"
	sidecarArgs = "/backup"
)

const trustsRefusals defect = "no task of a database waits for another server"

// databases is the state of a history of databases. The world's lock covers it.
type databases struct {
	// isOldRelease is set while the leader knows no rule for databases.
	isOldRelease bool
}

func isServer(c *swarm.ContainerSpec) bool {
	isDatabase := strings.HasPrefix(c.Image, "postgres:") || strings.HasPrefix(c.Image, "acme/db:")
	return isDatabase && !slices.Contains(c.Args, sidecarArgs)
}

// database is what the node sees in a task's container.
func (c *controller) database() *volumepb.Database {
	container := c.spec.TaskTemplate.ContainerSpec
	switch {
	case !isServer(container):
		return nil
	case strings.HasPrefix(container.Image, "acme/"):
		return &volumepb.Database{Program: "postgres"}
	}
	return &volumepb.Database{}
}

// startsBesideDatabases is the judge. The caller has the lock.
func (w *world) startsBesideDatabases(m *machine, id string, c *container) {
	w.note("%s: task %.5s of %s.%d starts on %s", m.host, id, c.service, c.slot, c.names)
	for otherID, other := range m.containers {
		if c.isServer && other.isServer && other.running && slices.Equal(c.names, other.names) && !w.databases.isOldRelease {
			w.violate(oneServer, "%s.%d starts beside task %.5s of %s.%d", c.service, c.slot, otherID, other.service, other.slot)
		}
	}

	c.running = true
	for _, name := range c.names {
		m.disk[name].files.written = true
	}
}

// runningServers returns the names of their services, sorted.
func (w *world) runningServers() (services []string) {
	w.locked(func() {
		for _, m := range w.machines {
			for _, c := range m.containers {
				if c.isServer && c.running {
					services = append(services, c.service)
				}
			}
		}
	})
	slices.Sort(services)
	return services
}

// server returns a database on the first machine. Its stack is the first word of its name, if it has two.
func (p *people) server(name, image string, replicas uint64) swarm.ServiceSpec {
	spec := p.spec(name, dbVolume, replicas)
	spec.TaskTemplate.ContainerSpec.Image = image
	spec.TaskTemplate.ContainerSpec.Env = []string{"PGDATA=/data"}
	spec.TaskTemplate.Placement = &swarm.Placement{Constraints: []string{"node.hostname==" + p.machines[0].host}}
	if stack, _, inStack := strings.Cut(name, "_"); inStack {
		spec.Labels[api.StackLabel] = stack
		spec.Labels[project.LabelReader] = project.ReaderCompose
	}
	return spec
}

// anyServer may have an image that the managers have not heard of, so that no refusal keeps it from its claim.
func (p *people) anyServer(name string) swarm.ServiceSpec {
	unseen := fmt.Sprint("acme/db:", p.users.IntN(1000))
	spec := p.server(name, pick(p, "postgres:17", "postgres:17.1", unseen, unseen), pick[uint64](p, 0, 1, 1, 1, 2))
	if p.users.IntN(3) == 0 {
		spec.Labels[volume.LabelWriters] = volume.WritersMany
	}
	return spec
}

func (p *people) applyStack(stack string, specs ...swarm.ServiceSpec) error {
	file := project.Project{Prune: true, Options: project.Options{Supersede: true}}
	for _, spec := range specs {
		file.Services = append(file.Services, project.Service{Spec: spec})
	}
	return p.call("POST /skein/stacks/{id}/apply", stack, file, nil)
}

func (p *people) deployDatabase(stack string) error {
	sidecar := p.server(stack+"_dump", "postgres:17", 1)
	sidecar.TaskTemplate.ContainerSpec.Args = []string{sidecarArgs}
	specs := []swarm.ServiceSpec{p.anyServer(stack + pick(p, "_db", "_db", "_pg")), sidecar}
	return p.applyStack(stack, specs[:1+p.users.IntN(2)]...)
}

func (p *people) actOnDatabases() {
	stack := pick(p, "shop", "test")
	post := func(verb string) func() error {
		return func() error { return p.call("POST /skein/stacks/{id}/"+verb, stack, struct{}{}, nil) }
	}

	p.draw([]act{
		{"deploy", 5, func() error { return p.deployDatabase(stack) }},
		{"two deploys at once", 2, func() error { return errors.Join(p.deployDatabase("shop"), p.deployDatabase("test")) }},
		{"stack rollback", 2, post("rollback")}, {"stack stop", 1, post("stop")}, {"stack start", 2, post("start")},
		{"stack rm", 1, p.removeStack}, {"service rollback", 2, p.rollBack},
		{"service create", 1, func() error {
			_, err := p.term.control.CreateService(p.ctx, &api.CreateRequest{SpecJson: encode(p.anyServer("solo"))})
			return err
		}},
		{"service rm", 1, p.removeService},
		{"service update", 3, func() error {
			return p.change(func(s *swarm.ServiceSpec, _ *api.UpdateRequest) { s.TaskTemplate.ForceUpdate++ })
		}},
		{"scale", 4, func() error {
			return p.change(func(s *swarm.ServiceSpec, _ *api.UpdateRequest) { s.Mode.Replicated.Replicas = new(p.users.Uint64N(3)) })
		}},
		{"partition", 1, p.partition}, {"daemon restart", 2, p.restart}, {"leader change", 3, p.changeLeader},
	})
}

func operateDatabases(p *people, _ uint64) {
	p.locked(func() { p.databases = &databases{} })
	for range acts {
		p.actOnDatabases()
		time.Sleep(pick(p, 0, p.upTo(time.Second), p.upTo(15*time.Second)))
	}

	for _, m := range p.machines {
		p.locked(func() { m.cutUntil = time.Time{} })
	}
	time.Sleep(2 * time.Minute)

	wanted := 0
	p.state.View(func(tx store.ReadTx) {
		for _, t := range tx.Tasks() {
			if svc := tx.Service(t.ServiceID); t.Desired == api.TaskRunning && isServer(svc.Revs[t.Revision].TaskTemplate.ContainerSpec) {
				wanted++
			}
		}
	})
	running := p.runningServers()
	p.locked(func() {
		if len(running) != min(wanted, 1) {
			p.violate(serverRuns, "%d are wanted, and these run: %v", wanted, running)
		}
		if wanted > 1 {
			p.counts["a server that waits"]++
		}
	})
}

func TestDatabaseHistories(t *testing.T) {
	histories := tier.Sample(t, *seedCount)
	counts := map[string]int{}
	seeds.Databases.PlaySample(t, *from, *seedCount, judgeStories(operateDatabases, counts))
	t.Log(counts)

	for _, name := range []string{"two deploys at once", "stack rollback", "stack start", "service rollback", "scale", "leader change", "a server that waits"} {
		if histories >= 60 && counts[name] == 0 {
			t.Errorf("no history has %s", name)
		}
	}
}

func TestPlantedDefectsOfDatabases(t *testing.T) {
	tier.InCI(t)

	const most = 100
	for seed := range uint64(most) {
		broken, _ := play(t, seed, trustsRefusals, map[string]int{}, operateDatabases)
		if slices.ContainsFunc(broken, func(violation string) bool { return ruleOf(violation) == oneServer }) {
			return
		}
	}
	t.Errorf("%d histories do not show that %s", most, trustsRefusals)
}

// promptly is far less than the time after which a deploy without progress fails.
const promptly = time.Minute

// expect lets a command take its course, and compares the services whose servers then run.
func (p *people) expect(command string, err error, servers ...string) {
	time.Sleep(promptly)
	running := p.runningServers()
	p.locked(func() {
		if err != nil || !slices.Equal(running, servers) {
			p.violate(endsAsTold, "%s: %v; the servers are %v, want %v", command, err, running, servers)
		}
	})
}

func (p *people) expectDeploy(stack string, want project.State) {
	var latest project.Deploy
	p.state.View(func(tx store.ReadTx) { latest = deploy.Latest(tx)[stack] })
	p.locked(func() {
		if latest.State != want {
			p.violate(endsAsTold, "the deploy %s is %s, want %s: %s", latest.ID, latest.State, want, encode(latest))
		}
	})
}

// expectImage checks the tasks that a service wants.
func (p *people) expectImage(service, want string) {
	p.state.View(func(tx store.ReadTx) {
		svc := tx.ServiceByName(service)
		for _, t := range tx.TasksByService(svc.Id) {
			if image := svc.Revs[t.Revision].TaskTemplate.ContainerSpec.Image; t.Desired <= api.TaskRunning && image != want {
				p.locked(func() { p.violate(endsAsTold, "%s.%d has %s, want %s", service, t.Slot, image, want) })
			}
		}
	})
}

// changeAndExpect makes a change as "skein service" does, and compares whether its verdict is a failure.
func (p *people) changeAndExpect(service string, kind project.ServiceChange, fails bool, f func(*swarm.ServiceSpec, *api.UpdateRequest)) {
	var svc *store.Service
	p.state.View(func(tx store.ReadTx) { svc = tx.ServiceByName(service) })
	change := servicestatus.Change{Kind: kind, Since: time.Now(), Replicas: int(*svc.Spec.Mode.Replicated.Replicas)}
	p.expect(string(kind), p.changeService(svc, f), service)

	var outcome servicestatus.Outcome
	p.state.View(func(tx store.ReadTx) { outcome = servicestatus.ReadChange(tx, tx.Service(svc.Id), change, time.Now()) })
	p.locked(func() {
		if (outcome.Failure != nil) != fails || outcome.Done == fails {
			p.violate(endsAsTold, "%s of %s: %s; want a failure: %v", kind, service, encode(outcome), fails)
		}
	})
}

// asOldRelease lets a change pass that is refused today, and has its tasks start without the rule.
func (p *people) asOldRelease(specs ...swarm.ServiceSpec) {
	p.locked(func() { p.databases.isOldRelease = true })
	old := control.New(control.Config{Store: p.state, Managers: managers{}, Logger: quiet, CallerChecksServers: true})
	for _, spec := range specs {
		_, err := old.CreateService(p.ctx, &api.CreateRequest{SpecJson: encode(spec)})
		p.said(err, "create %s", spec.Name)
	}
	time.Sleep(promptly)
	p.locked(func() { p.databases.isOldRelease = false })

	var shared []volumes.SharedDatabase
	p.state.View(func(tx store.ReadTx) { shared = volumes.Open(tx, nil).SharedDatabases() })
	if len(shared) != 1 {
		p.locked(func() { p.violate(endsAsTold, "the condition %s is about %v", health.TwoServers, shared) })
	}
}

func TestCommandsBesideASecondServer(t *testing.T) {
	const old, next = "postgres:17", "postgres:17.1"
	rollBack := func(p *people) error { return p.call("POST /skein/stacks/{id}/rollback", "shop", struct{}{}, nil) }

	for _, test := range []struct {
		name  string
		story func(p *people)
	}{
		{"deploys of two replicas", func(p *people) {
			p.asOldRelease(p.server("shop_db", old, 2))
			for _, image := range []string{next, old, next} {
				p.expect("a new image", p.applyStack("shop", p.server("shop_db", image, 2)), "shop_db")
				p.expectDeploy("shop", project.Succeeded)
				p.expectImage("shop_db", image)
			}

			p.expect("rollback", rollBack(p), "shop_db")
			p.expectDeploy("shop", project.Failed)
			p.expectImage("shop_db", next) // It may have converted the files.

			p.expect("one replica", p.applyStack("shop", p.server("shop_db", old, 1)), "shop_db")
			p.expectDeploy("shop", project.Succeeded)
		}},
		{"updates of two replicas", func(p *people) {
			p.asOldRelease(p.server("solo", old, 2))
			p.changeAndExpect("solo", project.ServiceUpdate, false, func(s *swarm.ServiceSpec, _ *api.UpdateRequest) { s.TaskTemplate.ContainerSpec.Image = next })
			p.expectImage("solo", next)

			p.changeAndExpect("solo", project.ServiceRollback, true, func(_ *swarm.ServiceSpec, r *api.UpdateRequest) { r.Rollback = "previous" })
			p.expectImage("solo", old)

			var starts int
			p.locked(func() { starts = p.counts["starts"] })
			p.changeAndExpect("solo", project.ServiceScale, false, func(s *swarm.ServiceSpec, _ *api.UpdateRequest) { s.Mode.Replicated.Replicas = new(uint64(1)) })
			p.locked(func() {
				if p.counts["starts"] != starts {
					p.violate(endsAsTold, "the scale-down has removed the server that ran")
				}
			})
		}},
		{"a new image for one of two stacks", func(p *people) {
			p.asOldRelease(p.server("shop_db", old, 1), p.server("test_db", old, 1))
			p.expect("a new image", p.applyStack("shop", p.server("shop_db", next, 1)), "test_db")
			p.expectDeploy("shop", project.Failed)
			p.expectImage("shop_db", next)

			p.expect("a hand-over", p.applyStack("test", p.server("test_db", old, 0)), "shop_db")
		}},
		{"a reboot under two replicas", func(p *people) {
			p.asOldRelease(p.server("shop_db", old, 2))
			p.machines[0].stop(true)
			p.machines[0].start()
			p.expect("reboot", nil, "shop_db")
		}},
		{"a rollback after a hand-over", func(p *people) {
			web := func(image string) swarm.ServiceSpec { return p.shopService("shop_web", image) }
			p.expect("deploy", p.applyStack("shop", p.server("shop_db", old, 1), web("v1")), "shop_db")
			p.expect("no replica", p.applyStack("shop", p.server("shop_db", old, 0), web("v2")))
			p.expect("another stack", p.applyStack("test", p.server("test_db", old, 1)), "test_db")

			p.expect("rollback", rollBack(p), "test_db")
			p.expectDeploy("shop", project.Failed)
			p.expectImage("shop_web", "v1")

			p.expect("an update of the one that runs", p.applyStack("test", p.server("test_db", next, 1)), "test_db")
			p.expectDeploy("test", project.Succeeded)
		}},
		{"a rename that may share its files", func(p *people) {
			for _, name := range []string{"shop_db", "shop_pg"} {
				spec := p.server(name, old, 1)
				spec.Labels[volume.LabelWriters] = volume.WritersMany
				p.expect("deploy", p.applyStack("shop", spec), name)
				p.expectDeploy("shop", project.Succeeded)
			}
		}},
		{"two replicas of an image that no node has seen", func(p *people) {
			p.expect("deploy", p.applyStack("shop", p.server("shop_db", "acme/db:1", 2)), "shop_db")
			p.expectDeploy("shop", project.Failed)
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			story := func(p *people, _ uint64) {
				p.locked(func() { p.databases = &databases{} })
				test.story(p)
			}
			if broken, trace := play(t, 1, "", map[string]int{}, story); broken != nil {
				t.Errorf("%s\n%s", trace, broken[0])
			}
		})
	}
}
