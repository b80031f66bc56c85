package stops

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/control"
	"skein/manager/feature"
	"skein/manager/feature/answers"
	"skein/manager/feature/deploy"
	"skein/manager/feature/secrets"
	"skein/manager/feature/updates"
	"skein/manager/loop"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/runtime/reason"
)

// cluster is a leader with two nodes, in virtual time. Each second that a test lets pass, every task takes one step.
type cluster struct {
	*testing.T
	store   *store.Store
	control *control.Server
	routes  map[string]feature.Handler
	resign  func()

	isRestoring bool
	faults      map[string]fault // by image
	events      []string         // for each second, the services whose tasks have started (+) or were stopped (-)
}

type fault int

const (
	crashes fault = iota + 1
	hangs
	reboots // its node, while it is told to stop
)

type managers struct{ control.Managers }

func (managers) Linearize(context.Context) error { return nil }

// inCluster runs a test after a deploy of the stack "shop".
func inCluster(t *testing.T, file []project.Service, test func(*cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{T: t, store: storetest.NewCluster(t, nil), faults: map[string]fault{"bad": crashes}}
		for _, id := range []string{"n1", "n2"} {
			node := &api.NodeRecord{Id: id, Hostname: id, Role: api.RoleWorker, Availability: "active", FeatureLevel: api.FeatureLevel}
			c.commit(&api.Change{Kind: &api.Change_PutNode{PutNode: node}})
			c.commit(&api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: id, State: "ready"}}})
		}
		c.elect()

		c.must(c.deploy(file...))
		c.pass(time.Minute)
		c.events = nil
		test(c)
	})
}

// elect begins a term that has nothing of the last one but the store.
func (c *cluster) elect() {
	cfg := control.Config{Store: c.store, Managers: managers{}, Logger: slog.New(slog.DiscardHandler)}
	env := feature.Env{Store: c.store, Log: cfg.Logger}
	env.DialNode = func(_, _ string) (*grpc.ClientConn, error) { return nil, errors.New("nodes have no logs") }

	ctx, cancel := context.WithCancel(c.Context())
	var term sync.WaitGroup
	c.resign = func() { cancel(); term.Wait() }
	c.control = control.New(cfg)
	c.routes = map[string]feature.Handler{}

	for _, f := range []feature.Feature{
		New(env, func(string) bool { return c.isRestoring }),
		deploy.New(env, cfg, answers.Source{}, nil),
		secrets.New(env, updates.New(env.Store, answers.Source{})),
	} {
		maps.Copy(c.routes, f.Routes)
		term.Go(func() { _ = f.Run(ctx) })
	}
	for _, controller := range orchestrator.Controllers(nil) {
		term.Go(func() { _ = loop.Run(ctx, c.store, controller) })
	}
}

func (c *cluster) pass(d time.Duration) {
	for range d / time.Second {
		synctest.Sleep(time.Second)

		var reports []*api.Change
		events := map[string]bool{}
		c.store.View(func(tx store.ReadTx) {
			for _, t := range tx.Tasks() {
				r := c.nextReport(tx, t)
				if r == nil {
					continue
				}
				r.TaskId = t.ID
				r.NodeId = t.NodeID
				reports = append(reports, &api.Change{Kind: &api.Change_ReportTask{ReportTask: r}})

				state := api.TaskState(r.State)
				sign := map[api.TaskState]string{api.TaskRunning: "+", api.TaskShutdown: "-"}[state]
				if svc := tx.Service(t.ServiceID); svc != nil && sign != "" && state != t.State {
					events[sign+strings.TrimPrefix(svc.Name, "shop_")] = true
				}
			}
		})

		if len(events) > 0 {
			c.events = append(c.events, strings.Join(slices.Sorted(maps.Keys(events)), ""))
		}
		if len(reports) > 0 {
			c.commit(reports...)
		}
		synctest.Wait()
	}
}

func (c *cluster) nextReport(tx store.ReadTx, t *store.Task) *api.TaskReport {
	if !t.Live() {
		return nil
	}
	svc := tx.Service(t.ServiceID)
	if svc == nil {
		return &api.TaskReport{State: uint32(api.TaskShutdown)}
	}

	switch fault := c.faults[imageOf(svc, t)]; {
	case t.Desired > api.TaskRunning && fault == reboots:
		return &api.TaskReport{State: uint32(api.TaskFailed), Reason: reason.Reason{Code: reason.Other, Cause: reason.ByNode}.Encode()}
	case t.Desired > api.TaskRunning:
		return &api.TaskReport{State: uint32(api.TaskShutdown)}
	case fault == hangs:
		return nil
	case fault == crashes && t.Desired == api.TaskRunning:
		return &api.TaskReport{State: uint32(api.TaskFailed), ExitCode: 3, Err: "non-zero exit (3)", Reason: reason.Reason{Code: reason.Exited}.Encode()}
	case t.State < t.Desired:
		return &api.TaskReport{State: uint32(t.Desired)}
	case svc.Job():
		return &api.TaskReport{State: uint32(api.TaskComplete)}
	}

	confirmation, _ := orchestrator.DueReport(tx, t, time.Now().UnixNano())
	return confirmation
}

func imageOf(svc *store.Service, t *store.Task) string {
	return svc.Revs[t.Revision].TaskTemplate.ContainerSpec.Image
}

func (c *cluster) commit(changes ...*api.Change) { storetest.Commit(c.T, c.store, changes...) }

func (c *cluster) must(err error) {
	c.Helper()
	if err != nil {
		c.Fatal(err)
	}
}

func (c *cluster) encode(v any) []byte {
	text, err := json.Marshal(v)
	c.must(err)
	return text
}

func (c *cluster) call(route, ref string, body any) (any, error) {
	return c.routes[route](c.Context(), feature.Request{Ref: ref, Body: c.encode(body), Author: api.Author{User: "ann"}})
}

func (c *cluster) post(verb string, body any) error {
	_, err := c.call("POST /skein/stacks/{id}/"+verb, "shop", body)
	return err
}

func (c *cluster) deploy(file ...project.Service) error {
	return c.post("apply", project.Project{Services: file, Secrets: []swarm.SecretSpec{{Annotations: named("key"), Data: []byte("one")}}})
}

// update changes a service as Docker's clients do.
func (c *cluster) update(name, image string) error {
	svc := c.service(name)
	var spec swarm.ServiceSpec
	c.must(json.Unmarshal(svc.SpecJson, &spec))
	spec.TaskTemplate.ContainerSpec.Image = image

	_, err := c.control.UpdateService(c.Context(), &api.UpdateRequest{Ref: svc.Id, Version: svc.Meta.Version, SpecJson: c.encode(spec)})
	return err
}

func (c *cluster) service(name string) (svc *store.Service) {
	c.store.View(func(tx store.ReadTx) { svc = tx.ServiceByName("shop_" + name) })
	return svc
}

// play takes durations, "leader", SERVICE=IMAGE for an update, "?STATES" to check the progress, and the verbs of a stack.
func (c *cluster) play(script string) {
	c.Helper()
	for word := range strings.FieldsSeq(script) {
		service, image, isUpdate := strings.Cut(word, "=")

		switch d, _ := time.ParseDuration(word); {
		case d > 0:
			c.pass(d)
		case word == "leader":
			c.resign()
			c.elect()
		case word[0] == '?':
			c.wantProgress(word[1:])
		case isUpdate:
			c.must(c.update(service, image))
		default:
			c.must(c.post(word, struct{}{}))
		}
		synctest.Wait()
	}
}

func (c *cluster) progress() (p project.StopProgress) {
	answer, err := c.call("GET /skein/stacks/{id}/stop", "shop", nil)
	c.must(err)
	c.must(json.Unmarshal(c.encode(answer), &p))
	return p
}

func (c *cluster) wantProgress(want string) {
	c.Helper()
	var states []string
	for _, svc := range c.progress().Services {
		states = append(states, string(svc.State))
	}

	if strings.Join(states, ",") != want {
		c.Errorf("progress %s, want %s", c.encode(c.progress()), want)
	}
}

// wantTasks compares those that are meant to run, each as IMAGE.SLOT.
func (c *cluster) wantTasks(want string) {
	c.Helper()
	var tasks []string
	c.store.View(func(tx store.ReadTx) {
		for _, t := range tx.Tasks() {
			if t.Desired <= api.TaskRunning && !t.State.Terminal() {
				tasks = append(tasks, fmt.Sprint(imageOf(tx.Service(t.ServiceID), t), ".", t.Slot))
			}
		}
	})

	slices.Sort(tasks)
	if got := strings.Join(tasks, " "); got != want {
		c.Errorf("tasks %q, want %q", got, want)
	}
}

func named(name string) swarm.Annotations {
	return swarm.Annotations{Name: "shop_" + name, Labels: map[string]string{api.StackLabel: "shop"}}
}

// app returns a service whose image has its name. fields is JSON that is merged into the spec.
func app(name, fields string, dependsOn ...string) project.Service {
	s := project.Service{DependsOn: map[string]string{}}
	s.Spec = swarm.ServiceSpec{Annotations: named(name), TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: name}}}
	if err := json.Unmarshal([]byte("{"+fields+"}"), &s.Spec); err != nil {
		panic(err)
	}

	for _, other := range dependsOn {
		s.DependsOn["shop_"+other] = project.Healthy
	}
	return s
}
