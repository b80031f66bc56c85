package deploy

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"skein/manager/api"
	"skein/manager/api/backuppb"
	"skein/manager/api/project"
	"skein/manager/control"
	"skein/manager/dispatcher"
	"skein/manager/feature"
	"skein/manager/feature/answers"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
	"skein/manager/feature/secrets"
	"skein/manager/feature/updates"
	"skein/manager/headroom"
	"skein/manager/loop"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/runtime/reason"
)

// cluster is a leader with four nodes of 4 GiB, in virtual time. The nodes take random times, and a task does what its image is called:
// crash, sick, missing, hang (never healthy), exit, client, endless (as a job). Other tasks run, and complete if they are a job's.
type cluster struct {
	*testing.T
	layers    map[string][]byte // by image: see upload
	goneImage string            // which no rollback can get
	api.UnimplementedAgentServer
	store   *store.Store
	control *control.Server
	routes  map[string]feature.Handler
	logs    *bufconn.Listener
	resign  func()
	answers answers.Source  // for the next term
	meter   *headroom.Meter // likewise

	database fakeDatabase // answers the trials of logins

	rand *rand.Rand
	due  map[string]time.Time
	mu   sync.Mutex
	ran  []string // "SERVICE running" and "SERVICE complete"

	lastHold    dispatcher.HeldConnections
	activity    string          // of each task that is starting
	reportDelay time.Duration   // of each step of a task; 0: random
	silent      map[string]bool // nodes whose reports do not arrive
}

func inCluster(t *testing.T, test func(*cluster)) { inEditedCluster(t, nil, test) }

func inEditedCluster(t *testing.T, edit func(text, code *string), test func(*cluster)) {
	inClusterOf(t, func(t *testing.T) *store.Store { return storetest.NewEditedCluster(t, nil, edit) }, test)
}

func inClusterOf(t *testing.T, newStore func(*testing.T) *store.Store, test func(*cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{T: t, store: newStore(t), logs: bufconn.Listen(1 << 16), rand: rand.New(rand.NewPCG(1, 1)), due: map[string]time.Time{}}
		for i := range 4 {
			id := fmt.Sprint("n", i)
			storetest.Commit(t, c.store, &api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{
				Id: id, Hostname: id, Role: api.RoleWorker, Availability: "active", RpcAddr: id, FeatureLevel: api.FeatureLevel,
				DescriptionJson: ledger.Encode(swarm.NodeDescription{Resources: swarm.Resources{MemoryBytes: 4 << 30}}),
			}}}, &api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: id, State: "ready"}}})
		}
		storetest.Commit(t, c.store, store.Collection[struct{}]("backup-targets").Put("t", struct{}{})) // The gate refuses one that is missing.
		agents := grpc.NewServer()
		api.RegisterAgentServer(agents, c)
		backuppb.RegisterNodeBackupsServer(agents, &c.database)
		go func() { _ = agents.Serve(c.logs) }()
		defer agents.Stop()
		go func() { _ = loop.Run(t.Context(), c.store, c) }()
		c.elect()
		c.must(c.control.CreateNetwork(t.Context(), &api.CreateRequest{SpecJson: []byte(`{"Name":"ingress","Ingress":true}`)}))
		test(c)
	})
}

// elect begins a term that has nothing of the last one but the store.
func (c *cluster) elect() {
	cfg := control.Config{Store: c.store, Managers: plan.Alone{}, Observer: func() control.Observer { return softStates{c: c} }, Logger: slog.New(slog.DiscardHandler)}
	cfg.CheckReturn = c.checkReturn
	env := feature.Env{Store: c.store, OpenPacked: c.openPacked, LookupHost: lookUpNoHost, Headroom: c.meter, Log: cfg.Logger, DialNode: func(_, addr string) (*grpc.ClientConn, error) {
		return grpc.NewClient("passthrough:"+addr, grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) { return c.logs.DialContext(ctx) }))
	}}
	f := New(env, cfg, c.answers, nil)
	ctx, cancel := context.WithCancel(c.Context())
	var term sync.WaitGroup
	term.Go(func() { _ = f.Run(ctx) })
	judge := updates.New(c.store, c.answers)
	maps.Copy(f.Routes, secrets.New(env, judge).Routes)
	term.Go(func() { _ = judge.Feature().Run(ctx) })
	var gauge orchestrator.Gauge
	if c.meter != nil {
		gauge = c.meter
	}
	for _, ctl := range orchestrator.Controllers(gauge) {
		term.Go(func() { _ = loop.Run(ctx, c.store, ctl) })
	}
	c.control, c.routes, c.resign = control.New(cfg), f.Routes, func() { cancel(); term.Wait() }
	c.control.SetJudge(judge)
}

type softStates struct {
	control.Observer
	c *cluster
}

func (softStates) Facts(context.Context, bool) ([]dispatcher.NodeFacts, error) { return nil, nil }

func (s softStates) LastHold(string) dispatcher.HeldConnections {
	s.c.mu.Lock()
	defer s.c.mu.Unlock()
	return s.c.lastHold
}

func (s softStates) SoftState(id string) (r *api.TaskReport) {
	s.c.mu.Lock()
	activity := s.c.activity
	s.c.mu.Unlock()

	s.c.store.View(func(tx store.ReadTx) {
		if t := tx.Task(id); t != nil {
			r = &api.TaskReport{State: uint32(t.State), Message: activity}
		}
	})
	return r
}

func (c *cluster) TaskLogs(r *api.TaskLogsRequest, stream grpc.ServerStreamingServer[api.LogChunk]) error {
	log := []string{"NameError: no constant Missing in postgres://shop:swordfish@db", "\tfrom a.rb:1", "\tfrom b.rb:1", "\tfrom c.rb:1"}
	for i := 1; i <= 30; i++ {
		log = append(log, fmt.Sprint(r.TaskId, " line ", i))
	}

	for _, line := range log[max(0, len(log)-int(r.Tail)):] {
		_ = stream.Send(&api.LogChunk{Line: []byte(line)})
	}
	return nil
}

func (c *cluster) Kinds() []store.Kind { return []store.Kind{store.KindTask, store.KindNode} }

// Step is the nodes.
func (c *cluster) Step(tx store.ReadTx, _ loop.Keys, now time.Time) (changes loop.Changes, wake time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	tx.EachTask(func(t store.TaskRef) bool {
		if c.silent[t.NodeID()] {
			return true
		}
		r := nextReport(tx, t)
		if r == nil {
			confirmation, next := orchestrator.DueReport(tx, t.Task(), now.UnixNano())
			if confirmation != nil {
				changes = append(changes, loop.Change{Txn: &api.Txn{Changes: []*api.Change{{Kind: &api.Change_ReportTask{ReportTask: confirmation}}}}})
			}
			if due := time.Unix(0, next); next != 0 && (wake.IsZero() || due.Before(wake)) {
				wake = due
			}
			return true
		}
		r.TaskId, r.NodeId = t.ID(), t.NodeID()
		r.Ran = t.Status().GetRan()
		if c.due[r.TaskId].IsZero() {
			c.due[r.TaskId] = now.Add(cmp.Or(c.reportDelay, time.Duration(1+c.rand.IntN(4))*50*time.Millisecond))
			if api.TaskState(r.State) == api.TaskRunning && imageOfRevision(tx.Service(t.ServiceID()), t.Revision()) == "slow" {
				c.due[r.TaskId] = now.Add(time.Minute)
			}
		}
		if due := c.due[r.TaskId]; !due.After(now) {
			delete(c.due, r.TaskId)
			changes = append(changes, loop.Change{Txn: &api.Txn{Changes: []*api.Change{{Kind: &api.Change_ReportTask{ReportTask: r}}}}})
			if s := api.TaskState(r.State); s == api.TaskRunning || s == api.TaskComplete {
				c.ran = append(c.ran, fmt.Sprint(strings.TrimPrefix(tx.Service(t.ServiceID()).Name, "shop_"), " ", s))
			}
		} else if wake.IsZero() || due.Before(wake) {
			wake = due
		}
		return true
	})
	return changes, wake
}

func nextReport(tx store.ReadTx, t store.TaskRef) *api.TaskReport {
	codes := map[string]reason.Code{
		"no such image":       reason.ImageMissing,
		"unhealthy container": reason.Unhealthy,
		"non-zero exit (3)":   reason.Exited,
	}
	to := func(s api.TaskState, code int32, err string) *api.TaskReport {
		if s <= t.State() {
			return nil
		}
		return &api.TaskReport{State: uint32(s), ExitCode: code, Err: err, Reason: reason.Reason{Code: codes[err]}.Encode()}
	}
	if !t.Live() {
		return nil
	}
	if t.Desired() > api.TaskRunning {
		return to(api.TaskShutdown, 0, "")
	}
	svc := tx.Service(t.ServiceID())
	switch image := imageOfRevision(svc, t.Revision()); {
	case image == "missing" && tx.NetworkByName("pushed") == nil:
		return to(api.TaskRejected, 0, "no such image")
	case image == "sick" && t.Desired() == api.TaskRunning:
		return to(api.TaskFailed, 137, "unhealthy container")
	case image == "portless" && t.Desired() == api.TaskRunning:
		report := to(api.TaskStarting, 0, "have the server listen")
		if report != nil {
			report.Reason = reason.RouteUnreachable.About("5232").Encode()
		}
		return report
	case image == "hang":
		return to(min(t.Desired(), api.TaskStarting), 0, "")
	case t.State() < api.TaskRunning:
		return to(t.Desired(), 0, "")
	case image == "crash", image == "client" && !databaseRuns(tx):
		return to(api.TaskFailed, 3, "non-zero exit (3)")
	case image == "endless":
	case image == "exit" || svc.Job():
		return to(api.TaskComplete, 0, "")
	}
	return nil
}

// imageOfRevision leaves out the tag and the digest that clients add.
func imageOfRevision(svc *store.Service, revision uint64) string {
	image, _, _ := strings.Cut(svc.Revs[revision].TaskTemplate.ContainerSpec.Image, "@")
	if _, behaviour, isPlayed := strings.Cut(image, ":plays-"); isPlayed {
		return behaviour // The name is that of a known product.
	}
	return strings.TrimSuffix(image, ":latest")
}

// takeRuns returns what ran since the last call.
func (c *cluster) takeRuns() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	defer func() { c.ran = nil }()
	return strings.Join(c.ran, ", ")
}

func (c *cluster) must(_ any, err error) {
	if c.Helper(); err != nil {
		c.Fatal(err)
	}
}

// call asks a route about "REF?QUERY".
func (c *cluster) call(route, ref string, body any) (any, error) {
	ref, raw, _ := strings.Cut(ref, "?")
	query, _ := url.ParseQuery(raw)
	return c.routes[route](c.Context(), feature.Request{Ref: ref, Query: query, Body: ledger.Encode(body), Author: api.Author{User: "ann"}})
}

func ask[T any](c *cluster, route, ref string, body any) (out T) {
	c.Helper()
	answer, err := c.call(route, ref, body)
	c.must(nil, err)
	c.must(nil, json.Unmarshal(ledger.Encode(answer), &out))
	return out
}

const post = "POST /skein/stacks/{id}/"

func (c *cluster) refuses(verb string, body any, want string) {
	c.Helper()
	if _, err := c.call(post+verb, "shop", body); err == nil || !strings.Contains(err.Error(), want) {
		c.Fatalf("%s: %v, want %q", verb, err, want)
	}
}

func (c *cluster) plan(p project.Project) project.Plan {
	c.Helper()
	return ask[project.Plan](c, post+"plan", "shop", p)
}

func (c *cluster) apply(p project.Project) project.Deploy {
	c.Helper()
	return ask[project.Deploy](c, post+"apply", "shop", p)
}

// await wants a verdict, with all texts somewhere in the deploy.
func (c *cluster) await(d project.Deploy, want project.State, texts ...string) project.Deploy {
	c.Helper()
	for began := time.Now(); !d.State.Done() && time.Since(began) < time.Hour; {
		d = ask[project.Deploy](c, "GET /skein/deploys/{id}", fmt.Sprint(d.ID, "?after=", d.Version), nil)
	}
	if d.State != want || slices.ContainsFunc(texts, func(s string) bool { return !strings.Contains(string(ledger.Encode(d)), s) }) {
		c.Fatalf("want %s with %q: %s", want, texts, ledger.Encode(d))
	}
	return d
}

func (c *cluster) deploy(p project.Project, want project.State, texts ...string) project.Deploy {
	c.Helper()
	return c.await(c.apply(p), want, texts...)
}

func (c *cluster) service(name string) (svc *store.Service) {
	c.store.View(func(tx store.ReadTx) { svc = tx.ServiceByName("shop_" + name) })
	return svc
}

// send writes a service as Docker's clients do.
func (c *cluster) send(s project.Service) {
	c.Helper()
	synctest.Wait()
	if have := c.service(strings.TrimPrefix(s.Spec.Name, "shop_")); have != nil {
		c.must(c.control.UpdateService(c.Context(), &api.UpdateRequest{Ref: have.Id, Version: have.Meta.Version, SpecJson: ledger.Encode(s.Spec)}))
	} else {
		c.must(c.control.CreateService(c.Context(), &api.CreateRequest{SpecJson: ledger.Encode(s.Spec)}))
	}
}

// is wants the cluster to be as the project says.
func (c *cluster) is(p project.Project) {
	c.Helper()
	if plan := c.plan(p); len(plan.Changes) > 0 {
		c.Fatalf("the plan is not empty: %s", ledger.Encode(plan))
	}
}

func named(name string) swarm.Annotations {
	return swarm.Annotations{Name: "shop_" + name, Labels: map[string]string{api.StackLabel: "shop"}}
}

type option func(*project.Service)

func app(name, image string, options ...option) project.Service {
	s := project.Service{DependsOn: map[string]string{}, Spec: swarm.ServiceSpec{
		Annotations: named(name), TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: image}},
	}}
	for _, o := range options {
		o(&s)
	}
	return s
}

// with merges JSON into the spec.
func with(format string, args ...any) option {
	return func(s *project.Service) {
		if err := json.Unmarshal(fmt.Appendf(nil, "{"+format+"}", args...), &s.Spec); err != nil {
			panic(err)
		}
	}
}

func after(name, condition string) option {
	return func(s *project.Service) { s.DependsOn["shop_"+name] = condition }
}

func hook(when string) option { return with(`"Labels":{"skein.hook":%q}`, when) }
func replicas(n int) option   { return with(`"Mode":{"Replicated":{"Replicas":%d}}`, n) }
func memory(mib int) option {
	return with(`"TaskTemplate":{"Resources":{"Reservations":{"MemoryBytes":%d}}}`, mib<<20)
}
func port(n int) option {
	return with(`"EndpointSpec":{"Ports":[{"TargetPort":80,"PublishedPort":%d}]}`, n)
}
func onFailure(a string) option {
	return with(`"UpdateConfig":{"Parallelism":1,"Order":"start-first","FailureAction":%q}`, a)
}

var usesKey = with(`"TaskTemplate":{"ContainerSpec":{"Secrets":[{"SecretName":"shop_key","File":{"Name":"key","UID":"0","GID":"0"}}]}}`)

func shop(services ...project.Service) project.Project {
	return project.Project{Services: services, Prune: true}
}

func withSecret(p project.Project, content string) project.Project {
	p.Secrets = []swarm.SecretSpec{{Annotations: named("key"), Data: []byte(content)}}
	return p
}
