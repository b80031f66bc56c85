// This file models the app of rollout histories: its processes, and the requests that they answer.

package data

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/agent/task"
	"skein/manager/api"
	"skein/manager/api/rotation"
	"skein/manager/api/route"
	"skein/manager/diagnose"
	"skein/manager/store"
	"skein/manager/store/updatestate"
	"skein/manager/store/versions"
	"skein/runtime/reason"
)

// An image is named after its behaviour, and each change has a tag of its own, as in "crashes:3".
const (
	good          = "good"
	crashes       = "crashes"
	crashesLate   = "crashes-late"  // just within the monitor time
	crashesLater  = "crashes-later" // after the monitor time, so either verdict may be true
	answersErrors = "errors"
	tooLarge      = "too-large"
)

const (
	monitorTime = 5 * time.Second
	slowStop    = 60 * time.Second
)

var crashAfter = map[string]time.Duration{crashes: 300 * time.Millisecond, crashesLate: 4500 * time.Millisecond, crashesLater: 12 * time.Second}

func behaviour(image string) string {
	name, _, _ := strings.Cut(image, ":")
	return name
}

// process is what really became of a task. It is kept after the task and its container are gone.
type process struct {
	*container
	machine     *machine
	taskID      string
	image       string
	secret      string
	environment []string
	readyAt     time.Time
	stopAt      time.Time // when it will have obeyed its signal
	sick        sickness
	crashed     bool
	outOfMemory bool // it crashed because its node had no memory
	slow        bool // it has a long request open
	unwanted    bool // the leader has ordered it to stop

	// Only the histories of shapes set these.
	release   release
	revision  uint64 // of its service; 0 if its task was gone when it started
	doomed    bool   // it fails within its monitor time
	completed bool
}

func (p *process) String() string {
	return fmt.Sprintf("%s.%d (%s, task %.5s on %s)", p.service, p.slot, p.image, p.taskID, p.machine.host)
}

// crashesAfter returns 0 for a process that keeps running. The value of a variable or secret can make it crash, as its image can.
func (p *process) crashesAfter() time.Duration {
	if slices.ContainsFunc(p.environment, func(entry string) bool { return strings.Contains(entry, "="+crashes) }) {
		return crashAfter[crashes]
	}
	if behaviour(p.secret) == crashes || p.doomed && behaviour(p.image) != crashesLate {
		return crashAfter[crashes]
	}
	return crashAfter[behaviour(p.image)]
}

func (p *process) serves() bool { return p.running && !p.readyAt.IsZero() && !p.unwanted }

// passedBy reports whether the process had outlived the monitor time at some moment.
func (p *process) passedBy(moment time.Time) bool {
	if p.ended && p.endedAt.Before(moment) {
		moment = p.endedAt
	}
	return !p.readyAt.IsZero() && moment.Sub(p.readyAt) >= monitorTime
}

// serving returns the processes of a service that serve. The caller has the lock.
func (r *rollouts) serving(service string) (list []*process) {
	for _, p := range r.processes {
		if p.service == service && p.serves() {
			list = append(list, p)
		}
	}
	return list
}

// secretOf returns the content that a task with this spec gets, or "" if it has no secret.
func secretOf(tx store.ReadTx, spec *swarm.ServiceSpec) (content string) {
	for _, ref := range rotation.References(spec) {
		content = string(versions.ForNode(tx, ref.Key()).GetData())
	}
	return content
}

// appController is the task.Controller of a process.
type appController struct{ *controller }

// withProcess calls f under the lock, if the task has been prepared.
func (c appController) withProcess(f func(*process)) {
	c.w.locked(func() {
		for _, p := range c.w.rollouts.processes {
			if p.container == c.containers[c.a.TaskId] {
				f(p)
			}
		}
	})
}

func (c appController) State(context.Context) (s task.State, _ error) {
	c.withProcess(func(p *process) {
		s = task.State{Created: true, Running: p.running, Ended: p.ended, Exit: task.Exit{Code: 1, At: p.endedAt}}
		if p.completed {
			s.Exit.Code = 0
		} else if !p.crashed && p.stopAt.IsZero() && c.w.defect != blamesApp {
			s.Exit.Cause = reason.ByNode
		}
	})
	return s, nil
}

func (c appController) Prepare(ctx context.Context) error {
	if s, _ := c.State(ctx); s.Created {
		return nil
	}
	if err := c.w.takes(ctx, time.Second); err != nil {
		return err
	}
	if err := c.writeRecord(ctx); err != nil {
		return err
	}
	if err := c.checkMounts(); err != nil && c.w.defect != checksLate {
		return err
	}
	p := &process{
		container:   &container{service: strings.TrimPrefix(c.spec.Name, "shop_"), slot: c.a.Slot, exit: make(chan struct{})},
		machine:     c.machine,
		taskID:      c.a.TaskId,
		image:       c.spec.TaskTemplate.ContainerSpec.Image,
		environment: c.spec.TaskTemplate.ContainerSpec.Env,
	}
	if c.w.rollouts.shaped != nil {
		p.release = releaseOf(&c.spec)
	}
	c.w.rollouts.inspect(func(tx store.ReadTx) {
		p.secret = secretOf(tx, &c.spec)
		// A node that is cut off may start a task whose order to stop was given before it ever served.
		t, exists := tx.TaskRef(p.taskID)
		p.unwanted = !exists || t.Desired() > api.TaskRunning
		if exists && c.w.rollouts.shaped != nil {
			p.revision = t.Revision()
		}
		c.containers[p.taskID] = p.container
		c.w.rollouts.processes = append(c.w.rollouts.processes, p)
	})
	return c.awaitPath(ctx)
}

func (c appController) Start(ctx context.Context) error {
	if err := c.writeRecord(ctx); err != nil {
		return err
	}
	if err := c.checkMounts(); err != nil {
		return err
	}
	c.withProcess(func(p *process) {
		p.running = !p.ended
		if h := c.w.rollouts.shaped; h != nil {
			h.judgeStart(p)
		}
		c.w.judgeStopped(p.container)
	})
	return nil
}

func (c appController) Ready(ctx context.Context) (string, error) {
	if err := c.w.takes(ctx, 500*time.Millisecond); err != nil {
		return "", err
	}
	if err := c.awaitPort(ctx); err != nil {
		return "", err
	}
	isKilled := c.killsNewProcesses()
	c.withProcess(func(p *process) {
		if !p.running || !p.readyAt.IsZero() {
			return
		}
		if isKilled {
			p.outOfMemory = true
			c.crash(p)
			return
		}
		p.readyAt = time.Now()
		c.w.note("%v is ready %s", p, p.secret)
		if h := c.w.rollouts.shaped; h != nil {
			h.decideFate(p)
		}
		if after := p.crashesAfter(); after > 0 {
			time.AfterFunc(after, func() { c.withProcess(c.crash) })
		}
	})
	return "", c.awaitPath(ctx)
}

func (c appController) crash(p *process) {
	if p.running {
		c.w.note("%v crashes", p)
		p.crashed = true
		p.end()
	}
}

func (c appController) Wait(ctx context.Context) (task.Exit, error) {
	var exit chan struct{}
	c.withProcess(func(p *process) { exit = p.exit })
	select {
	case <-ctx.Done():
		return task.Exit{}, ctx.Err()
	case <-exit:
		s, err := c.State(ctx)
		return s.Exit, err
	}
}

func (c appController) Shutdown(ctx context.Context) error {
	if err := c.awaitEngine(ctx); err != nil {
		return err
	}
	var left time.Duration
	c.withProcess(func(p *process) {
		if !p.running {
			return
		}
		if p.stopAt.IsZero() && p.slow {
			p.stopAt = time.Now().Add(slowStop)
		} else if p.stopAt.IsZero() {
			p.stopAt = time.Now().Add(200 * time.Millisecond)
		}
		left = time.Until(p.stopAt)
	})
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(left):
		c.withProcess((*process).end)
		return nil
	}
}

// sendTraffic shares a second's requests among the processes in rotation, and has each node's proxy report to the leader.
func (r *rollouts) sendTraffic() {
	reports := map[string]route.Report{}
	r.inspect(func(tx store.ReadTx) {
		var entry string
		for _, m := range r.machines {
			if m.reaches() {
				entry = m.id
				reports[m.id] = route.Report{}
			}
		}
		targets := forClients(tx, r.inRotation(tx))
		if len(targets) == 0 || stackService(tx, web) == nil {
			return
		}
		counted := map[uint64]route.Counters{}
		for range r.rate {
			p := r.nextTarget(targets)
			answer := route.Counters{Requests: 1}
			// Every version fails about 2% of its requests. The period is prime, so that all targets get their share of those.
			if p.failsRequests() || r.requests%53 == 0 {
				answer.Errors = 1
			}
			revision := tx.Task(p.taskID).Revision
			counted[revision] = counted[revision].Add(answer)
			r.answered[p.image]++
		}
		report := route.ServiceReport{Revisions: counted, Arrivals: uint64(r.rate)}
		reports[entry] = route.Report{Services: map[string]route.ServiceReport{stackService(tx, web).Id: report}}
	})
	for id, report := range reports {
		// A leader that has only just begun refuses it, as it would a real proxy's.
		_, _ = r.term.proxies.ReportProxy(r.ctx, &api.ProxyReport{NodeId: id, Json: encode(report)})
	}
}

// probe answers a test request that the leader sends through a node's proxy.
func (r *rollouts) probe(ctx context.Context, node *store.Node, _ route.Route, revisions []uint64) (answer diagnose.TestAnswer) {
	// Without a duration, a new leader's first answers would be no younger than its term.
	if r.takes(ctx, 10*time.Millisecond) != nil {
		return answer
	}
	r.inspect(func(tx store.ReadTx) {
		targets := slices.DeleteFunc(r.inRotation(tx), func(p *process) bool {
			return revisions != nil && !slices.Contains(revisions, tx.Task(p.taskID).Revision)
		})
		switch {
		case !r.machine(node.Id).reaches(), len(targets) == 0:
		case r.nextTarget(targets).failsRequests():
			answer = diagnose.TestAnswer{Reached: true, Status: http.StatusInternalServerError}
		default:
			answer = diagnose.TestAnswer{Reached: true, Status: http.StatusOK}
		}
	})
	return answer
}

// inRotation returns the processes that can get requests: the newest of each slot, or all in a canary and while old tasks are recalled.
// The caller has the lock.
func (r *rollouts) inRotation(tx store.ReadTx) (list []*process) {
	for _, p := range r.serving(web) {
		if !p.machine.reaches() || p.machine.suffers(api.NodeCondition_OVERLAY_BLOCKED) || !believedRunning(tx, p) {
			continue
		}
		if r.variant != "canary" && updatestate.Read(tx, tx.Task(p.taskID).ServiceID).Recall == nil {
			list = slices.DeleteFunc(list, func(older *process) bool { return older.slot == p.slot })
		}
		list = append(list, p)
	}
	return list
}

// forClients leaves out the processes of a version that is to get no clients, unless no other is left.
func forClients(tx store.ReadTx, inRotation []*process) []*process {
	others := slices.DeleteFunc(slices.Clone(inRotation), func(p *process) bool {
		t := tx.Task(p.taskID)
		recall := *cmp.Or(updatestate.Read(tx, t.ServiceID).Recall, &route.Split{})
		return recall.Percent == 0 && slices.Contains(recall.Revisions, t.Revision)
	})
	if len(others) == 0 {
		return inRotation
	}
	return others
}
