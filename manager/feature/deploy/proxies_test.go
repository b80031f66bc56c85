package deploy

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/diagnose"
	"skein/manager/feature/answers"
	"skein/manager/store"
	"skein/manager/store/routestate"
	"skein/manager/store/serving"
	"skein/manager/store/updatestate"
	"skein/runtime/backoff"
)

// proxies stands for the routes of the service web, and for the app behind them. A task whose image begins with "front" passes its
// requests on to the service app.
type proxies struct {
	*cluster
	lock      sync.Mutex
	random    *rand.Rand
	respond   func(visit) reply
	clients   []client
	counted   route.Traffic
	probes    int
	deadSince time.Time // of a node whose death makes all requests fail; zero: there is none
	// badSeconds counts the reports in which a client got no good answer.
	badSeconds int
	// failed counts the server errors and timeouts that clients got, between firstFailure and lastFailure.
	failed                    int
	firstFailure, lastFailure time.Time

	// work is the time that a request occupies a task of the app; 0: its capacity has no limit.
	work      time.Duration
	busyUntil map[string]time.Time // by task

	// respondAsCaller lets a reverse proxy fail a request by itself; nil: it passes all on.
	respondAsCaller behaviour
	// backendOf names the service to which a reverse proxy passes a request; nil: always app.
	backendOf func(visit) string
	// pools has the kept connections of each reverse proxy; nil: each request gets a new one.
	pools map[poolKey]*pool
	// redialTime is for how long a reverse proxy responds as before once the task at the other end of a connection has ended.
	redialTime time.Duration
	// turns counts the choices of each kind so far; nil: they are random.
	turns map[string]int
}

// choose returns a number below n. Taking turns keeps a verdict from depending on the order of events within one instant.
func (p *proxies) choose(kind string, n int) int {
	const stride = 37 // It has no factor in common with any n, and spreads percentages evenly.

	if p.turns == nil {
		return p.random.IntN(n)
	}

	p.turns[kind]++
	return p.turns[kind] * stride % n
}

type poolKey struct{ callerTask, service string }

// pool has the id of the task at the other end of each connection.
type pool [4]string

// reachable returns the tasks that may get a request which a reverse proxy passes on. A kept connection stays until its task ends.
func (p *proxies) reachable(tx store.ReadTx, caller *store.Task, v visit) []*store.Task {
	service := "shop_app"
	if p.backendOf != nil {
		service = p.backendOf(v)
	}

	tasks := inRotation(tx, service)
	if p.pools == nil || len(tasks) == 0 {
		return tasks
	}

	key := poolKey{caller.ID, service}
	if p.pools[key] == nil {
		p.pools[key] = &pool{}
	}

	connection := &p.pools[key][p.choose(fmt.Sprint(caller.ID, v.path, v.isTest), len(pool{}))]
	if !p.staysConnected(tx.Task(*connection)) {
		*connection = tasks[p.choose(caller.ID+service, len(tasks))].ID
	}
	return []*store.Task{tx.Task(*connection)}
}

// staysConnected reports whether a reverse proxy has yet to redial. The peer may be nil.
func (p *proxies) staysConnected(peer *store.Task) bool {
	if peer == nil {
		return false
	}
	return peer.State == api.TaskRunning || time.Since(time.Unix(0, peer.Updated)) < p.redialTime
}

// client sends so many requests a second, on average.
type client struct {
	path      string
	perSecond float64
	// patience is after how long it leaves; 0: it waits for ever.
	patience time.Duration
}

// visit is a request as a task sees it.
type visit struct {
	host, path string
	image      string
	caller     string        // the image of the reverse proxy that has passed it on
	age        time.Duration // of the task
	chance     float64       // from 0 to 1
	alone      bool          // no task of another revision runs
	isTest     bool
	task       *store.Task
	tx         store.ReadTx
}

// reply is a task's answer. A redirect with status 307 leads to itself.
type reply struct {
	status int
	took   time.Duration
}

var (
	okay        = reply{status: http.StatusOK}
	serverError = reply{status: http.StatusInternalServerError}
)

// byImage answers as the task's image is called: errors, cold, flaky, or with success.
func byImage(v visit) reply {
	isCold := v.image == "cold" && v.age < 2*time.Second
	flakes := strings.HasPrefix(v.image, "flaky") && v.chance < 1.0/3
	if strings.HasPrefix(v.image, "errors") || isCold || flakes {
		return serverError
	}
	return okay
}

// withProxies runs a test in which clients send so many requests a second.
func withProxies(t *testing.T, rate int, test func(*proxies)) {
	inCluster(t, func(c *cluster) {
		p := &proxies{cluster: c, random: rand.New(rand.NewPCG(1, 0)), respond: byImage, clients: []client{{path: "/", perSecond: float64(rate)}}}
		c.answers = answers.Source{Traffic: p.traffic, Probe: p.probe, Inside: p.probeInside}
		p.changeLeader(0)
		go func() {
			for backoff.Sleep(c.Context(), route.ReportBusy) == nil {
				p.locked(p.report)
			}
		}()
		test(p)
	})
}

func (p *proxies) changeLeader(gap time.Duration) {
	p.resign()
	time.Sleep(gap)
	p.locked(func() {
		p.counted = route.Traffic{Since: time.Now(), Complete: true, Revisions: map[uint64]route.Counters{}}
	})
	p.elect()
}

func (p *proxies) locked(f func()) {
	p.lock.Lock()
	defer p.lock.Unlock()
	f()
}

func (p *proxies) traffic(string) (traffic route.Traffic) {
	p.locked(func() {
		traffic = p.counted
		traffic.Revisions = maps.Clone(traffic.Revisions)
		if !p.deadSince.IsZero() {
			traffic.Silence = time.Since(p.deadSince)
		}
	})
	return traffic
}

func (p *proxies) probe(ctx context.Context, _ *store.Node, r route.Route, revisions []uint64) diagnose.TestAnswer {
	const timeout = 5 * time.Second
	var got reply
	p.locked(func() {
		p.probes++
		p.store.View(func(tx store.ReadTx) {
			if tasks, _ := partition(inRotation(tx, "shop_web"), revisions); len(tasks) > 0 {
				_, got = p.serve(tx, tasks, visit{host: r.Host, path: r.Path, isTest: true})
			}
		})
	})
	if got.status == 0 || backoff.Sleep(ctx, min(got.took, timeout)) != nil {
		return diagnose.TestAnswer{}
	}
	if got.took >= timeout {
		return diagnose.TestAnswer{Reached: true}
	}
	return diagnose.TestAnswer{Reached: true, Status: got.status, Loops: got.status == http.StatusTemporaryRedirect}
}

func (p *proxies) probeInside(ctx context.Context, r route.Route, revisions []uint64, _ time.Duration) diagnose.TestAnswer {
	return p.probe(ctx, nil, r, revisions)
}

// report counts the requests of one second.
func (p *proxies) report() {
	isBad := false
	p.store.View(func(tx store.ReadTx) {
		tasks := inRotation(tx, "shop_web")
		if len(tasks) == 0 {
			return
		}
		split := splitOf(tx, tasks[0].ServiceID)
		named, rest := partition(tasks, split.Revisions)
		for _, c := range p.clients {
			for range int(c.perSecond + p.random.Float64()) {
				side := rest
				if len(rest) == 0 || len(named) > 0 && p.choose(c.path, 100) < split.Percent {
					side = named
				}
				revision, got := p.serve(tx, side, visit{host: "a.test", path: c.path})
				p.count(revision, c, got)
				isBad = isBad || got.status >= http.StatusTemporaryRedirect
			}
		}
	})
	if isBad {
		p.badSeconds++
	}
}

func (p *proxies) count(revision uint64, c client, got reply) {
	if c.patience > 0 && got.took > c.patience {
		got = reply{route.ClientGone, c.patience}
	}
	counters := p.counted.Revisions[revision]
	counters.Observe(got.status, got.took, c.path == "/")
	p.counted.Revisions[revision] = counters
	if route.Failed(got.status, got.took) {
		p.counted.Failures = append(p.counted.Failures, route.Failure{Revision: revision, Path: c.path, Status: got.status})
		p.failed++
		p.firstFailure = cmp.Or(p.firstFailure, time.Now())
		p.lastFailure = time.Now()
	}
}

// serve has one of the tasks answer.
func (p *proxies) serve(tx store.ReadTx, tasks []*store.Task, v visit) (revision uint64, _ reply) {
	if len(tasks) == 0 {
		return 0, reply{status: http.StatusBadGateway}
	}
	t := tasks[p.choose(fmt.Sprint(tasks[0].ServiceID, v.caller, v.path, v.isTest), len(tasks))]
	v.image = imageOfRevision(tx.Service(t.ServiceID), t.Revision)
	v.age = time.Since(time.Unix(0, t.Started))
	if strings.HasPrefix(v.image, "front") {
		if p.respondAsCaller != nil {
			if got := p.respondAsCaller(v); got != okay {
				return t.Revision, got
			}
		}

		v.caller = v.image
		_, got := p.serve(tx, p.reachable(tx, t, v), v)
		return t.Revision, got
	}
	lacksDatabase := tx.ServiceByName("shop_db") != nil && len(inRotation(tx, "shop_db")) == 0
	if lacksDatabase || !p.deadSince.IsZero() {
		return t.Revision, serverError
	}
	v.chance = p.random.Float64()
	v.task = t
	v.tx = tx
	v.alone = answers.VersionOf(tx, t.ServiceID, func(other *store.Task) bool { return other.Revision != t.Revision }).Tasks == 0

	got := p.respond(v)
	got.took += p.queue(t, tasks)
	return t.Revision, got
}

// queue returns how long a request waits for its task. The work is spread evenly over the tasks that could have taken it.
func (p *proxies) queue(chosen *store.Task, tasks []*store.Task) time.Duration {
	// A server drops the requests whose clients have left, so its backlog is bounded.
	const maxBacklog = 15 * time.Second

	if p.work == 0 {
		return 0
	}
	for _, t := range tasks {
		backlog := max(0, time.Until(p.busyUntil[t.ID])) + p.work/time.Duration(len(tasks))
		p.busyUntil[t.ID] = time.Now().Add(min(backlog, maxBacklog))
	}

	// The requests of one report arrive together here, so its length is no wait.
	return max(0, time.Until(p.busyUntil[chosen.ID])-route.ReportBusy)
}

func splitOf(tx store.ReadTx, serviceID string) route.Split {
	if canary := routestate.Splits.Get(tx, serviceID); canary.Version != 0 {
		return canary.Value
	}
	return *cmp.Or(updatestate.Read(tx, serviceID).Recall, &route.Split{})
}

// inRotation returns the newest serving task of each slot, and the older ones too while requests are split. A service without routes
// cannot split them, so its recalled version gets none.
func inRotation(tx store.ReadTx, service string) (tasks []*store.Task) {
	svc := tx.ServiceByName(service)
	if svc == nil {
		return nil
	}
	split := splitOf(tx, svc.Id)
	isSplit := len(split.Revisions) > 0
	for _, slot := range serving.Slots(tx, svc.Id) {
		slot = slices.DeleteFunc(slot, func(t *store.Task) bool {
			ref, _ := tx.TaskRef(t.ID)
			isWithdrawn := !route.IsRouted(svc.Spec) && slices.Contains(split.Revisions, t.Revision)
			return isWithdrawn || !serving.NodeNotDown.Ref(tx, ref)
		})
		if !isSplit && len(slot) > 0 {
			slot = slot[len(slot)-1:]
		}
		tasks = append(tasks, slot...)
	}
	return tasks
}

func partition(tasks []*store.Task, revisions []uint64) (named, rest []*store.Task) {
	for _, t := range tasks {
		if slices.Contains(revisions, t.Revision) {
			named = append(named, t)
		} else {
			rest = append(rest, t)
		}
	}
	return named, rest
}
