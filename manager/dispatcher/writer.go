package dispatcher

import (
	"cmp"
	"context"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/backoff"
)

const (
	// batchBound is how many transactions go to the store at once, some entries in flight; meanwhile the next ones gather.
	batchBound = 8000
	writeRetry = 100 * time.Millisecond
)

// writer carries observations to the store: one batch on its way at a time, the newest observation of each object in it. What waits is
// bounded by the number of tasks and nodes.
type writer struct {
	store *store.Store
	log   *slog.Logger
	wake  chan struct{}

	mu       sync.Mutex
	order    []string // task ids of queued
	queued   observations
	inFlight observations // from take until the store has answered
}

// observations has the newest one of each object, by its id.
type observations struct {
	reports map[string]*api.TaskReport
	nodes   map[string]nodeObservation
}

func newWriter(s *store.Store, log *slog.Logger) *writer {
	return &writer{
		store: s, log: log, wake: make(chan struct{}, 1),
		queued: observations{reports: map[string]*api.TaskReport{}, nodes: map[string]nodeObservation{}},
	}
}

// pendingReport returns a task's newest report that is queued or in flight, or nil. Call it inside the view that a report is compared
// with: no entry is applied during a view, so nil then means that the view has all earlier reports.
func (w *writer) pendingReport(id string) *api.TaskReport {
	w.mu.Lock()
	defer w.mu.Unlock()
	return cmp.Or(w.queued.reports[id], w.inFlight.reports[id])
}

// pendingStatus returns a node's newest status that is queued or in flight, or nil.
func (w *writer) pendingStatus(id string) *api.NodeStatus {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.inFlight.nodes[id].statusAfter(w.queued.nodes[id])
}

func (w *writer) poke() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// report has a task's report written, unless a newer one comes before it is.
func (w *writer) report(r *api.TaskReport) {
	w.mu.Lock()
	w.reportLocked(r)
	w.mu.Unlock()
	w.poke()
}

func (w *writer) reportLocked(r *api.TaskReport) {
	if w.queued.reports[r.TaskId] == nil {
		w.order = append(w.order, r.TaskId)
	}
	w.queued.reports[r.TaskId] = r
}

// node has a node recorded as its agent describes it, and as connected.
func (w *writer) node(id string, h *api.Hello) {
	w.observe(id, nodeObservation{hello: h, beginsSession: true})
}

// said has recorded what a node says of one thing alone, its certificate or its addresses: a hello that says nothing else.
func (w *writer) said(id string, part *api.Hello) {
	w.observe(id, nodeObservation{hello: part})
}

// status has a node's status recorded.
func (w *writer) status(s *api.NodeStatus) {
	w.observe(s.NodeId, nodeObservation{status: s})
}

func (w *writer) observe(id string, o nodeObservation) {
	w.mu.Lock()
	w.queued.nodes[id] = w.queued.nodes[id].followedBy(o)
	w.mu.Unlock()
	w.poke()
}

func (w *writer) run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.wake:
		}

		b := w.take()
		_, results, err := w.store.Batch(ctx, b.txns)
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			w.finish(w.conflicts(b, results))
			continue
		}

		// The outcome is unknown, but writing an observation twice changes nothing.
		w.log.Warn("write observations", "transactions", len(b.txns), "err", err)
		w.finish(b.subjects)
		_ = backoff.Sleep(ctx, writeRetry) // the loop looks at ctx
	}
}

// batch is what is on its way. The slices are parallel.
type batch struct {
	txns     []*api.Txn
	subjects []subject
}

// subject has the id of either a task or a node.
type subject struct{ task, node string }

func (b *batch) add(about subject, changes ...*api.Change) {
	b.txns = append(b.txns, &api.Txn{Changes: changes})
	b.subjects = append(b.subjects, about)
}

// take moves what waits into a batch: nodes first, a node's description before its status.
func (w *writer) take() *batch {
	taken, tasks := w.dequeue()
	b := &batch{}

	w.store.View(func(tx store.ReadTx) { // not under the lock: others take it inside a view
		for id, o := range taken.nodes {
			var changes []*api.Change
			if o.hello != nil {
				changes = describe(tx.Node(id), o.hello, tx.Cluster().GetFeatureLevel())
			}
			if changes != nil {
				b.add(subject{node: id}, changes...)
			}
			if o.status != nil {
				b.add(subject{node: id}, &api.Change{Kind: &api.Change_NodeStatus{NodeStatus: o.status}})
			}
		}
	})

	for _, id := range tasks {
		b.add(subject{task: id}, &api.Change{Kind: &api.Change_ReportTask{ReportTask: taken.reports[id]}})
	}
	return b
}

// dequeue puts all nodes and the oldest reports in flight. It returns them, and the order of the tasks.
func (w *writer) dequeue() (taken observations, tasks []string) {
	w.mu.Lock()
	defer w.mu.Unlock()

	tasks = w.order[:min(len(w.order), batchBound)]
	w.order = w.order[len(tasks):]
	if len(w.order) == 0 {
		w.order = nil // This frees the memory of a burst.
	}

	w.inFlight = observations{nodes: w.queued.nodes, reports: make(map[string]*api.TaskReport, len(tasks))}
	w.queued.nodes = map[string]nodeObservation{}
	for _, id := range tasks {
		w.inFlight.reports[id] = w.queued.reports[id]
		delete(w.queued.reports, id)
	}
	return w.inFlight, tasks
}

// describe returns the changes that make a node's record agree with what its agent says; nil when the node is gone.
func describe(rec *store.Node, h *api.Hello, level uint32) []*api.Change {
	if rec == nil {
		return nil
	}
	next := proto.Clone(rec).(*api.NodeRecord)
	next.Hostname = cmp.Or(h.Hostname, next.Hostname) // what an agent does not say stays as it was registered
	next.UnderlayAddr = cmp.Or(h.UnderlayAddr, next.UnderlayAddr)
	next.RpcAddr = cmp.Or(h.RpcAddr, next.RpcAddr)
	if len(h.DescriptionJson) > 0 {
		next.DescriptionJson = h.DescriptionJson
	}
	whole := h.FeatureLevel > 0 || h.Hostname != "" // else it says nothing but its certificate or its keys
	if whole {
		next.FeatureLevel = h.FeatureLevel
	}
	if (whole || h.Crypt != nil) && validCrypt(h.Crypt) {
		next.Crypt = h.Crypt
	}
	if next.WasManager && h.Role == api.RoleWorker && h.FeatureLevel >= level {
		next.Role, next.WasManager = api.RoleManager, false // its old log is gone
	}
	if validTLS(h.Tls) {
		next.Tls = h.Tls
	}
	if h.Addrs != nil && validAddrs(h.Addrs) {
		next.Addrs = h.Addrs.Addrs
	}
	if h.Delay != nil {
		next.Delay = &api.NodeDelay{Millis: h.Delay.Millis}
	}

	status := connectedStatus(next)
	if proto.Equal(next, rec) {
		return []*api.Change{{Kind: &api.Change_NodeStatus{NodeStatus: status}}}
	}
	next.Status = status
	return []*api.Change{
		api.Expecting("node", rec.Id, rec.Meta.GetVersion()),
		{Kind: &api.Change_PutNode{PutNode: next}},
	}
}

// connectedStatus returns the status of a node that has a session.
func connectedStatus(rec *store.Node) *api.NodeStatus {
	if rec.IsTooOld() {
		return tooOldStatus(rec)
	}

	ready := &api.NodeStatus{NodeId: rec.Id, State: nodeReady}
	if rec.Status.GetState() == nodeReady {
		ready.Message = rec.Status.GetMessage() // of its paths: its facts decide
		ready.Conditions = rec.Conditions()
	}
	return ready
}

// finish ends the flight of a batch, and queues some of its observations again. Whatever was queued meanwhile is newer, and wins.
func (w *writer) finish(again []subject) {
	w.mu.Lock()
	defer w.mu.Unlock()

	for _, s := range again {
		if s.node != "" {
			w.queued.nodes[s.node] = w.inFlight.nodes[s.node].followedBy(w.queued.nodes[s.node])
		} else if w.queued.reports[s.task] == nil {
			w.reportLocked(w.inFlight.reports[s.task])
		}
	}
	w.inFlight = observations{}

	if len(w.order)+len(w.queued.nodes) > 0 {
		w.poke()
	}
}

// conflicts returns the nodes whose records changed while a batch was on its way. Whatever else the store refused has become void.
func (w *writer) conflicts(b *batch, results []error) (nodes []subject) {
	for i, err := range results {
		switch s := b.subjects[i]; {
		case err == nil:
		case s.task != "":
			w.log.Debug("report refused", "task", s.task, "err", err)
		case errdefs.IsConflict(err) || errdefs.IsAborted(err):
			nodes = append(nodes, s)
		default:
			w.log.Warn("node's record refused", "node", s.node, "err", err)
		}
	}
	return nodes
}

// validAddrs tells that all are addresses that a client can have, and not too many: they are kept in the log and sent to all nodes.
func validAddrs(a *api.NodeAddrs) bool {
	return len(a.Addrs) <= api.MaxNodeAddrs && !slices.ContainsFunc(a.Addrs, func(text string) bool {
		ip, err := netip.ParseAddr(text)
		return err != nil || !ip.IsGlobalUnicast() || ip.Zone() != ""
	})
}
