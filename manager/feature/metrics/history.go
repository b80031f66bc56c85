package metrics

import (
	"cmp"
	"context"
	"slices"
	"sync/atomic"
	"time"

	"skein/manager/api/endpoint"
	"skein/manager/api/route"
	"skein/manager/api/series"
	"skein/manager/feature"
	"skein/manager/feature/survival"
	"skein/manager/feature/usage"
	"skein/manager/headroom"
	"skein/manager/store"
	"skein/runtime/errkind"
)

const (
	// watchedSpeedup is how much more often clients that keep asking get a round.
	watchedSpeedup = 20
	// maxPoints keeps an answer below the size of a message between managers.
	maxPoints = 6000
)

// History measures the cluster in rounds while this manager leads: seldom by itself, and when a client asks.
type History struct {
	store            *store.Store
	survey, resurvey func(ctx context.Context, tasksByNode map[string][]string) map[string]usage.Report
	disconnect       func()
	headroom         *headroom.Meter
	traffic          func(serviceID string) route.Traffic
	latest           atomic.Pointer[round]
	copied           atomic.Pointer[round] // of earlier terms; only its points count
	wanted           chan struct{}         // capacity 1: a client waits for a round
	losses           survival.Losses
}

// NewHistory returns an empty history. traffic is what the proxies counted for a service.
func NewHistory(env feature.Env, traffic func(serviceID string) route.Traffic) *History {
	sampler := usage.NewSampler(env.Store, env.DialNode)
	h := &History{store: env.Store, headroom: env.Headroom, survey: sampler.Survey, resurvey: sampler.Resurvey, disconnect: sampler.Close, traffic: traffic, wanted: make(chan struct{}, 1)}
	h.latest.Store(newRound())
	h.copied.Store(newRound())
	return h
}

// Feature makes the rounds and answers GET /skein/series.
func (h *History) Feature() feature.Feature {
	routes := feature.Routes(endpoint.Bind(endpoint.ListSeries, h.list))
	routes[routeCopy] = h.answerCopy
	return feature.Feature{Name: "history", Lead: h.lead, Routes: routes}
}

// Disk returns the use and size of a node's disk in the last round; 0 if the node did not say.
func (h *History) Disk(nodeID string) (usedBytes, sizeBytes int64) {
	if o := h.latest.Load().objects[key{series.Node, nodeID}]; o != nil {
		return o.now.DiskBytes, o.now.TotalDiskBytes
	}
	return 0, 0
}

// LastKill says when the kernel last killed a process in a service's running tasks, and whether the last round has measured them all.
func (h *History) LastKill(serviceID string) (at time.Time, measured bool) {
	if o := h.latest.Load().objects[key{series.Service, serviceID}]; o != nil {
		return o.lastKill, o.Problem == ""
	}
	return at, false
}

// FailedLookups returns the names without a dot that the running tasks of a service could not resolve at the last round.
func (h *History) FailedLookups(serviceID string) []string {
	if o := h.latest.Load().objects[key{series.Service, serviceID}]; o != nil {
		return o.failedLookups
	}
	return nil
}

func (h *History) lead(ctx context.Context) error {
	defer h.disconnect()
	defer func() {
		h.copied.Store(h.past())
		close(h.latest.Swap(newRound()).replaced)
	}()
	for {
		last := h.latest.Load()
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-h.wanted:
		case <-time.After(last.interval):
		}
		next := h.measure(ctx, last)
		if ctx.Err() != nil { // it was cut short, and would stay in the history as a dip
			return ctx.Err()
		}
		h.latest.Store(next)
		select {
		case <-h.wanted: // who asked meanwhile has this round
		default:
		}
		close(last.replaced)
	}
}

// roundWait bounds how long a client waits for new figures before it gets the last ones.
const roundWait = 15 * time.Second

func (h *History) current(ctx context.Context) (*round, error) {
	if r := h.latest.Load(); time.Since(r.time) >= r.interval/watchedSpeedup {
		select {
		case h.wanted <- struct{}{}:
		default:
		}
		select {
		case <-r.replaced:
		case <-time.After(roundWait):
		case <-ctx.Done():
		}
	}
	return h.latest.Load(), ctx.Err()
}

// list gives no error for an unknown ref: that would tell users the names in other stacks.
func (h *History) list(ctx context.Context, req feature.Request) ([]series.Series, error) {
	kind, ref := cmp.Or(req.Query.Get("kind"), series.Cluster), req.Query.Get("ref")
	if !slices.Contains([]string{series.Cluster, series.Node, series.Stack, series.Service, series.Task}, kind) {
		return nil, errkind.Invalid("kind %.100q: want cluster, node, stack, service or task", kind)
	}
	since, err := time.ParseDuration(cmp.Or(req.Query.Get("since"), "0"))
	if err != nil || since < 0 {
		return nil, errkind.Invalid("since %.100q: want a duration, as 15m", req.Query.Get("since"))
	}
	r, err := h.current(ctx)
	if err != nil {
		return nil, err
	}
	var found []*object
	for _, o := range r.objects {
		if named := cmp.Or(o.service, o); o.isListedAs(kind) && (ref == "" || ref == named.ID || ref == named.Name) {
			found = append(found, o)
		}
	}
	slices.SortFunc(found, func(a, b *object) int {
		return cmp.Or(cmp.Compare(b.now.CPUs, a.now.CPUs), cmp.Compare(a.Name, b.Name))
	})
	list := make([]series.Series, min(len(found), maxPoints))
	for i := range list {
		list[i] = found[i].Series
		list[i].Kind = kind
		list[i].Points = window(found[i].points, r.time.Add(-since), maxPoints/len(list))
	}
	if kind == series.Node && len(list) > 0 {
		h.describeNodes(ctx, list)
	}
	return list, ctx.Err()
}

// isListedAs lets a service without a stack stand for itself among the stacks.
func (o *object) isListedAs(kind string) bool {
	return o.Kind == kind || kind == series.Stack && o.Kind == series.Service && o.stack == nil
}

// describeNodes adds what has no history. Rounds leave it out, so that a cluster which nobody looks at does not pay for it.
//
// Stops names the services of all stacks. That is safe because a node's series has no Stack: only readers of the whole cluster get it.
func (h *History) describeNodes(ctx context.Context, nodes []series.Series) {
	losses := h.losses.ByNode(ctx, h.store)
	h.store.View(func(tx store.ReadTx) {
		for i := range nodes {
			node := &nodes[i]
			node.Stops = losses[node.ID].Stops
			node.NeededForQuorum = losses[node.ID].Quorum
			if record := tx.Node(node.ID); record != nil {
				node.Labels = record.Labels
			}
		}
	})
}
