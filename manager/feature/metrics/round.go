package metrics

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/api/series"
	"skein/manager/feature/usage"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/runtime/backoff"
	"skein/scheduler"
)

const (
	// Rounds grow rarer with the nodes, each of which costs the leader a handshake, and with the tasks that the fullest node must measure.
	minInterval     = time.Minute
	maxInterval     = 15 * time.Minute
	intervalPerNode = 2 * time.Second
	intervalPerTask = 300 * time.Millisecond

	// maxTasks bounds the leader's memory. Further tasks are counted but not measured.
	maxTasks = 20_000
	// firstRate is the time over which the CPU use of a new task is measured.
	firstRate = time.Second
)

// round is the history up to one measurement. It does not change once it is the latest.
type round struct {
	time     time.Time
	interval time.Duration // until the next, unless a client asks
	objects  map[key]*object
	replaced chan struct{}
}

type key struct{ kind, id string }

type object struct {
	series.Series // without its points
	now           series.Point
	points        []point
	service       *object         // of a task
	stack         *object         // of a service that has one
	requests      *route.Counters // of a service with routes, in this term
	lastKill      time.Time       // of a service
	failedLookups []string        // of a service

	reservedNanoCPUs int64
}

func newRound() *round {
	return &round{interval: minInterval, objects: map[key]*object{}, replaced: make(chan struct{})}
}

func (r *round) add(s series.Series) *object {
	o := &object{Series: s}
	r.objects[key{s.Kind, s.ID}] = o
	return o
}

// measure makes the round that follows last. Objects that are gone are not carried over.
func (h *History) measure(ctx context.Context, last *round) *round {
	r := newRound()
	cluster := r.add(series.Series{Kind: series.Cluster, ID: series.Cluster, Name: series.Cluster})
	tasksByNode := r.listObjects(h.store, cluster)
	for id, report := range h.surveyWithRates(ctx, tasksByNode) {
		r.addReport(cluster, r.objects[key{series.Node, id}], tasksByNode[id], report)
		r.interval = min(max(r.interval, time.Duration(len(tasksByNode))*intervalPerNode, time.Duration(len(tasksByNode[id]))*intervalPerTask), maxInterval)
	}
	r.time = time.Now()
	span := firstRate
	if !last.time.IsZero() {
		span = max(r.time.Sub(last.time), time.Millisecond)
	}
	sums := map[*object]route.Counters{} // of the stacks and the cluster
	for k, o := range r.objects {
		if o.requests == nil {
			continue
		}
		*o.requests = h.traffic(o.ID).Total
		if before := last.objects[k]; before != nil && before.requests != nil {
			counted := o.requests.Sub(*before.requests)
			o.setTraffic(counted, span)
			sums[cluster] = sums[cluster].Add(counted)
			if o.stack != nil {
				sums[o.stack] = sums[o.stack].Add(counted)
			}
		}
	}
	for o, counted := range sums {
		o.setTraffic(counted, span)
	}
	r.sumStacks()
	past := h.past()
	for k, o := range r.objects {
		if before := past.objects[k]; before != nil && o.Kind != series.Task {
			o.points = before.points
		}
		o.now.Time = r.time
		o.points = extend(o.points, point{o.now, span})
	}
	return r
}

// listObjects adds nodes, services and running tasks, and returns what to measure.
func (r *round) listObjects(s *store.Store, cluster *object) (tasksByNode map[string][]string) {
	var nodes []*store.Node
	var services []*store.Service
	s.View(func(tx store.ReadTx) { nodes, services = tx.Nodes(), tx.Services() })
	tasksByNode, up := map[string][]string{}, map[string]*object{}
	for _, n := range nodes {
		o := r.add(series.Series{Kind: series.Node, ID: n.Id, Name: n.Hostname})
		if n.Status.GetState() == "down" {
			o.Problem = "it is down"
			continue
		}
		if n.AwaitsUpgrade() {
			o.Problem = "it needs an upgrade"
			continue
		}
		if n.IsHeld() {
			o.Problem = "it is unreachable"
			continue
		}

		var has struct{ Resources swarm.Resources }
		_ = json.Unmarshal(n.DescriptionJson, &has) // none before its first session
		for _, sum := range []*object{o, cluster} {
			sum.now.TotalCPUs += float64(has.Resources.NanoCPUs) / 1e9
			sum.now.TotalMemoryBytes += has.Resources.MemoryBytes
		}
		tasksByNode[n.Id], up[n.Id] = nil, o
	}
	tooMany := fmt.Sprintf("only %d tasks of the cluster are measured", maxTasks)
	for _, svc := range services {
		o := r.add(series.Series{Kind: series.Service, ID: svc.Id, Name: svc.Name, Stack: svc.Spec.Labels[api.StackLabel]})
		if routes, _ := route.Parse(svc.Spec.Labels); len(routes) > 0 {
			o.requests = &route.Counters{}
		}
		o.stack = r.stackNamed(o.Stack)
		addTask := func(tx store.ReadTx, t store.TaskRef) {
			node := up[t.NodeID()]
			if node == nil {
				return
			}
			held := placement.ReservedByTask(tx, t)
			for _, sum := range []*object{o, node, cluster} {
				sum.reserve(held)
			}
			if t.State() != api.TaskRunning {
				return
			}
			o.now.Tasks++
			node.now.Tasks++
			if cluster.now.Tasks++; cluster.now.Tasks > maxTasks {
				o.Problem, node.Problem, cluster.Problem = tooMany, tooMany, tooMany
				return
			}
			task := r.add(series.Series{Kind: series.Task, ID: t.ID(), Name: SlotName(svc, t), Stack: o.Stack, Node: node.Name})
			task.service, task.now.Tasks = o, 1
			task.reserve(held)
			tasksByNode[node.ID] = append(tasksByNode[node.ID], task.ID)
		}
		s.View(func(tx store.ReadTx) {
			tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
				addTask(tx, t)
				return true
			})
		})
	}
	return tasksByNode
}

func (o *object) reserve(held scheduler.Resources) {
	// Summing whole numbers keeps three times 0.1 CPUs from becoming 0.30000000000000004.
	o.reservedNanoCPUs += held.NanoCPUs
	o.now.ReservedCPUs = float64(o.reservedNanoCPUs) / 1e9
	o.now.ReservedMemoryBytes += held.MemoryBytes
}

// stackNamed adds the stack if it is new. It returns nil for no name.
func (r *round) stackNamed(name string) *object {
	if o := r.objects[key{series.Stack, name}]; o != nil || name == "" {
		return o
	}
	return r.add(series.Series{Kind: series.Stack, ID: name, Name: name, Stack: name})
}

// sumStacks adds what each service uses and reserves to its stack.
func (r *round) sumStacks() {
	for _, svc := range r.objects {
		stack := svc.stack
		if stack == nil {
			continue
		}

		stack.now.Tasks += svc.now.Tasks
		stack.now.CPUs += svc.now.CPUs
		stack.now.MemoryBytes += svc.now.MemoryBytes
		stack.reserve(scheduler.Resources{NanoCPUs: svc.reservedNanoCPUs, MemoryBytes: svc.now.ReservedMemoryBytes})
		stack.Problem = max(stack.Problem, svc.Problem) // the same one in each round, whatever the order of the map
	}
}

// SlotName is the name of a task in docker service ps.
func SlotName(svc *store.Service, t store.TaskRef) string {
	if t.Slot() == 0 {
		return svc.Name + "." + t.NodeID()
	}
	return svc.Name + "." + strconv.FormatUint(t.Slot(), 10)
}

// surveyWithRates asks twice about new tasks: a rate takes two readings.
func (h *History) surveyWithRates(ctx context.Context, tasksByNode map[string][]string) map[string]usage.Report {
	reports, newByNode := h.survey(ctx, tasksByNode), map[string][]string{}
	h.headroom.Note(usage.Readings(reports))
	for node, r := range reports {
		if len(r.New) > 0 {
			newByNode[node] = r.New
		}
	}
	if len(newByNode) == 0 {
		return reports
	}
	if backoff.Sleep(ctx, firstRate) != nil {
		return reports
	}
	for node, again := range h.resurvey(ctx, newByNode) {
		maps.Copy(reports[node].Tasks, again.Tasks)
	}
	return reports
}

func (r *round) addReport(cluster, node *object, tasks []string, report usage.Report) {
	var problem string
	if report.Err != nil {
		problem = fmt.Sprintf("node %s is not measured", node.Name)
		node.Problem, cluster.Problem = fmt.Sprintf("%.200s", report.Err), problem
	}

	// 0 would mean "unknown", and hide the node that is fullest.
	var available int64
	if report.Room.TotalMemory > 0 {
		available = max(report.Room.AvailableMemory, 1)
	}
	for _, sum := range []*object{node, cluster} {
		sum.now.DiskBytes += report.DiskBytes
		sum.now.TotalDiskBytes += report.TotalDiskBytes
		sum.now.AvailableMemoryBytes += available
	}
	for _, id := range tasks {
		task, use := r.objects[key{series.Task, id}], report.Tasks[id]
		if problem != "" {
			task.Problem, task.service.Problem = problem, problem
		}
		if use.LastKill.After(task.service.lastKill) {
			task.service.lastKill = use.LastKill
		}
		for _, name := range use.FailedLookups {
			if known := task.service.failedLookups; len(known) < usage.MaxLookups && !slices.Contains(known, name) {
				task.service.failedLookups = append(known, name)
			}
		}
		for _, sum := range []*object{task, task.service, node, cluster} {
			sum.now.CPUs += use.CPUs
			sum.now.MemoryBytes += use.MemoryBytes
		}
	}
}

func (o *object) setTraffic(c route.Counters, span time.Duration) {
	// Requests that got no place in a queue are no attempts, but their clients have made them.
	o.now.RequestsPerSecond = float64(c.Requests+c.Unplaced()) / span.Seconds()
	o.now.ErrorsPerSecond = float64(c.Errors+c.Shed) / span.Seconds()
	o.now.P95Seconds = c.Latency.Quantile(0.95).Seconds()
}
