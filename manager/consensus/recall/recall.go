// Package recall is the leader's part in a recovery, on both sides. A recovered cluster calls its nodes and hears what they keep. The cluster
// that it was made of may still live: it hears of the claim from its nodes, and gives way only when an admin accepts it.
//
// No answer is stored. Nodes repeat what they know to each leader, and an admin's decision is about what they have reported so far.
// Who uses it: package manager.
package recall

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	"skein/manager/api/endpoint"
	"skein/manager/api/recoverypb"
	"skein/manager/auth/authz"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/decision"
	"skein/runtime/errkind"
)

// How long a report counts: three times the pause after which nodes repeat it.
const (
	keptLife  = 15 * time.Second
	rivalLife = 90 * time.Second

	maxKept = 10_000 // tasks of one node
	maxName = 255
)

// Config of a Recall. All members are required.
type Config struct {
	feature.Env
	RPCAddr     string
	DialManager func(addr string) (*grpc.ClientConn, error)
	// Prove signs the cluster's generation. Later reports whether the cluster's root vouches for a later one.
	Prove func(*store.Cluster) []byte
	Later func(generation uint64, proof []byte) bool
}

// Recall lives as long as its manager. What it knows is of the present term.
type Recall struct {
	recoverypb.UnimplementedLeaderServer
	cfg  Config
	wake chan struct{} // capacity 1: call the nodes now

	mu       sync.Mutex
	answers  map[string]recoverypb.Answer_State // of the nodes that do not follow, by id
	takeOver bool
	rival    *recoverypb.Claim
	rivalAt  time.Time
	kept     map[string]*keptOn // by node id
	// livingRemoved has the host names of removed former managers that have a leader. It is only for the status.
	livingRemoved []string
}

// keptOn is what one node keeps.
type keptOn struct {
	tasks     []*recoverypb.KeptTask
	at        time.Time
	confirmed []string // ids that the node has not been told yet
}

// New returns a Recall that calls nobody before Run.
func New(cfg Config) *Recall {
	return &Recall{cfg: cfg, wake: make(chan struct{}, 1), answers: map[string]recoverypb.Answer_State{}, kept: map[string]*keptOn{}}
}

// Feature has the routes, and the service for nodes.
func (r *Recall) Feature() feature.Feature {
	return feature.Feature{
		Name:     "recovery",
		Services: map[*grpc.ServiceDesc]any{&recoverypb.Leader_ServiceDesc: r},
		Routes: feature.Routes(
			endpoint.Bind(endpoint.GetRecovery, func(context.Context, feature.Request) (recoverypb.Status, error) { return r.Status(), nil }),
			endpoint.Bind(endpoint.AcceptRecovery, r.accept),
			endpoint.Bind(endpoint.TakeOver, r.beginTakeOver),
			endpoint.Bind(endpoint.ConfirmRecovery, r.confirm),
		),
	}
}

// Report implements recoverypb.LeaderServer.
func (r *Recall) Report(ctx context.Context, report *recoverypb.NodeReport) (*recoverypb.Orders, error) {
	if len(report.Kept) > maxKept {
		return nil, errkind.Invalid("a report of %d kept tasks: at most %d are taken", len(report.Kept), maxKept)
	}
	caller, _ := authz.CallerFrom(ctx)
	c := report.Refused
	proven := c != nil && len(c.Manager) <= maxName && r.cfg.Later(c.Generation, c.Proof)
	for _, t := range report.Kept {
		t.Id, t.Service = decision.OneLine(t.Id, maxName), decision.OneLine(t.Service, maxName)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if proven && c.Generation >= r.claim().GetGeneration() {
		r.rival, r.rivalAt = c, time.Now()
	}
	orders := &recoverypb.Orders{}
	if before := r.kept[caller.NodeID]; before != nil {
		orders.Remove = before.confirmed
	}
	left := slices.DeleteFunc(report.Kept, func(t *recoverypb.KeptTask) bool { return slices.Contains(orders.Remove, t.Id) })
	r.kept[caller.NodeID] = &keptOn{tasks: left, at: time.Now()}
	return orders, nil
}

// claim is that of a rival that is still there; nil: none. It is called with mu held.
func (r *Recall) claim() *recoverypb.Claim {
	if time.Since(r.rivalAt) >= rivalLife {
		return nil
	}
	return r.rival
}

// Status says what an admin has to know or decide.
func (r *Recall) Status() recoverypb.Status { return r.status(func(*keptOn) {}) }

// status also calls each for the nodes whose tasks it lists.
func (r *Recall) status(each func(*keptOn)) (s recoverypb.Status) {
	r.cfg.Store.View(func(tx store.ReadTx) {
		r.mu.Lock()
		defer r.mu.Unlock()
		if g := tx.Cluster().GetGeneration(); g != 0 {
			s.Recovered = recoverypb.TimeOf(g)
		}
		if c := r.claim(); c != nil {
			s.Rival = &recoverypb.Rival{Recovered: recoverypb.TimeOf(c.Generation), Manager: c.Manager}
		}
		s.Living = slices.Clone(r.livingRemoved)
		lists := map[recoverypb.Answer_State]*[]string{recoverypb.Answer_HAS_LEADER: &s.Living, recoverypb.Answer_WAITS: &s.Waiting, recoverypb.Answer_REFUSES: &s.Refusing}
		for id, state := range r.answers {
			list, n := lists[state], tx.Node(id)
			if list != nil && n != nil {
				*list = append(*list, n.Hostname)
			}
		}
		maps.DeleteFunc(r.kept, func(_ string, k *keptOn) bool { return time.Since(k.at) >= keptLife })
		for id, k := range r.kept {
			each(k)
			for _, t := range k.tasks {
				s.Kept = append(s.Kept, recoverypb.Kept{Node: tx.Node(id).GetHostname(), Task: t.Id, Service: t.Service})
			}
		}
	})
	for _, list := range [][]string{s.Living, s.Waiting, s.Refusing} {
		slices.Sort(list)
	}
	slices.SortFunc(s.Kept, func(a, b recoverypb.Kept) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Node, b.Node), cmp.Compare(a.Task, b.Task))
	})
	return s
}

// confirm has the nodes remove what they have reported. A node that follows later asks again.
func (r *Recall) confirm(context.Context, feature.Request) (recoverypb.Status, error) {
	return r.status(func(k *keptOn) {
		k.confirmed = nil
		for _, t := range k.tasks {
			k.confirmed = append(k.confirmed, t.Id)
		}
	}), nil
}

// beginTakeOver tells nodes without a leader that none will come back.
func (r *Recall) beginTakeOver(context.Context, feature.Request) (recoverypb.Status, error) {
	s := r.Status()
	if s.Recovered.IsZero() {
		return recoverypb.Status{}, errkind.Conflict("this cluster was never recovered: take over on the manager that was restored or forced")
	}
	if len(s.Living) > 0 && r.Contested() { // Removed managers hold up no node of this cluster.
		return recoverypb.Status{}, errkind.Conflict("the cluster that this one was recovered from has a leader, as node %s says: run \"skein swarm recovery accept\" there, or stop its managers", s.Living[0])
	}
	r.mu.Lock()
	r.takeOver = true
	r.mu.Unlock()
	select {
	case r.wake <- struct{}{}:
	default:
	}
	return s, nil
}
