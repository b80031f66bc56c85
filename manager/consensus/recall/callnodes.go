package recall

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/api/recoverypb"
	"skein/manager/store"
	"skein/runtime/backoff"
)

// Bounds of calling nodes.
const (
	callFirst   = 5 * time.Second // after a term began, or a node was down
	callLast    = time.Minute     // of a node that may be gone for good
	callTimeout = 2 * time.Second
	callsAtOnce = 32
)

// Run tells nodes that are down where this manager is, for one term: they may know only managers that are gone, or addresses that are. All are
// called at once in a recovered cluster, or if this manager has moved to another address: before they count as down.
func (r *Recall) Run(ctx context.Context, moved bool) error {
	defer r.forget()

	var watcher sync.WaitGroup
	defer watcher.Wait()
	watcher.Go(func() { r.watchRemoved(ctx) })

	changes := r.cfg.Store.Watch(store.KindNode)
	defer changes.Close()
	pauses := backoff.Doubling{First: callFirst, Max: callLast}
	for first := true; ; first = false {
		changes.Take()
		claim := r.ownClaim()
		all := first && (moved || claim.Generation != 0)
		r.mu.Lock()
		pending := maps.Clone(r.answers)
		r.mu.Unlock()
		nodes := r.nodes(func(n *store.Node) bool {
			_, asked := pending[n.Id]
			return n.RpcAddr != r.cfg.RPCAddr && (all || asked || n.Status.GetState() == "down")
		})
		r.round(ctx, claim, nodes)
		pause := pauses.Next()
		if len(nodes) == 0 {
			pauses.Reset()
			pause = callFirst / 2
			select {
			case <-ctx.Done():
				return nil
			case <-changes.C():
			}
		}
		if r.answered(recoverypb.Answer_WAITS) || r.Contested() { // their answers are about to change, or an admin looks at them
			pauses.Reset()
			pause = pauses.Next()
		}
		select {
		case <-ctx.Done():
			return nil
		case <-r.wake:
		case <-time.After(pause):
		}
	}
}

func (r *Recall) forget() {
	r.mu.Lock()
	defer r.mu.Unlock()
	clear(r.answers)
	clear(r.kept)
	r.livingRemoved = nil
	r.takeOver, r.rival = false, nil
}

func (r *Recall) ownClaim() *recoverypb.Claim {
	claim := &recoverypb.Claim{Manager: r.cfg.RPCAddr}
	r.cfg.Store.View(func(tx store.ReadTx) {
		if c := tx.Cluster(); c != nil {
			claim.Generation, claim.Proof = c.Generation, r.cfg.Prove(c)
		}
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	claim.TakeOver = r.takeOver
	return claim
}

// round asks before it calls. While the former cluster lives, no node of it is called: those of older versions would follow at their next
// election, and take its managers along.
func (r *Recall) round(ctx context.Context, claim *recoverypb.Claim, nodes []*store.Node) {
	asked := map[string]bool{}
	for _, n := range nodes {
		asked[n.Id] = true
	}
	r.mu.Lock()
	maps.DeleteFunc(r.answers, func(id string, _ recoverypb.Answer_State) bool { return !asked[id] }) // it was removed
	r.mu.Unlock()
	if claim.Generation != 0 {
		forEach(nodes, func(n *store.Node) { r.note(n.Id, r.announce(ctx, claim, n)) })
	}
	if r.Contested() {
		return
	}
	forEach(nodes, func(n *store.Node) {
		err := call(ctx, r.dialer(whoever), n.RpcAddr, func(ctx context.Context, conn *grpc.ClientConn) error {
			_, err := api.NewAgentClient(conn).FollowManagers(ctx, &api.ManagersCall{Generation: claim.Generation, Proof: claim.Proof, Managers: []string{claim.Manager}})
			return err
		})
		if err != nil {
			r.cfg.Log.Debug("call a node", "addr", n.RpcAddr, "err", err)
		}
	})
}

// announce returns a node's answer. One that gives none stands in nobody's way.
func (r *Recall) announce(ctx context.Context, claim *recoverypb.Claim, n *store.Node) recoverypb.Answer_State {
	var answer *recoverypb.Answer
	err := call(ctx, r.dialer(whoever), n.RpcAddr, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		answer, err = recoverypb.NewNodeClient(conn).Announce(ctx, claim)
		return err
	})
	if errdefs.IsNotImplemented(err) && r.leadsFormer(ctx, n) {
		return recoverypb.Answer_HAS_LEADER
	}
	return answer.GetState()
}

// leadsFormer asks a node whether it is a manager of the former cluster, and that has a leader. It tells the node nothing.
func (r *Recall) leadsFormer(ctx context.Context, n *store.Node) bool {
	ours := r.nodes(func(o *store.Node) bool { return o.Role == api.RoleManager && o.RpcAddr == n.RpcAddr })
	if len(ours) > 0 {
		return false
	}
	err := call(ctx, r.cfg.DialManager, n.RpcAddr, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := api.NewControlClient(conn).GetCluster(ctx, &api.GetRequest{})
		return err
	})
	return err == nil || errdefs.IsPermissionDenied(err) // only a leader is sure that it does not know this node
}

func (r *Recall) note(nodeID string, state recoverypb.Answer_State) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if state == recoverypb.Answer_FOLLOWS {
		delete(r.answers, nodeID)
	} else {
		r.answers[nodeID] = state
	}
	if state == recoverypb.Answer_HAS_LEADER {
		r.takeOver = false // the former managers are not lost after all
	}
}

func (r *Recall) answered(state recoverypb.Answer_State) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Contains(slices.Collect(maps.Values(r.answers)), state)
}

// Contested reports whether the cluster that this one was recovered from has a leader.
func (r *Recall) Contested() bool { return r.answered(recoverypb.Answer_HAS_LEADER) }

// Waits reports whether a node runs, and will follow this cluster when its time without a leader is over. Its tasks need no replacement.
func (r *Recall) Waits(nodeID string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.answers[nodeID] == recoverypb.Answer_WAITS
}

func (r *Recall) nodes(wanted func(*store.Node) bool) (list []*store.Node) {
	r.cfg.Store.View(func(tx store.ReadTx) {
		for _, n := range tx.Nodes() {
			if n.RpcAddr != "" && wanted(n) {
				list = append(list, n)
			}
		}
	})
	return list
}

func forEach(nodes []*store.Node, f func(*store.Node)) {
	var g errgroup.Group
	g.SetLimit(callsAtOnce)
	for _, n := range nodes {
		g.Go(func() error {
			f(n)
			return nil
		})
	}
	_ = g.Wait() // there are no errors
}

// call runs f on a connection of its own. Errors are of errdefs kinds.
func call(ctx context.Context, dial func(string) (*grpc.ClientConn, error), addr string, f func(context.Context, *grpc.ClientConn) error) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	conn, err := dial(addr)
	if err != nil {
		return err
	}
	defer conn.Close()
	return api.FromGRPC(f(ctx, conn))
}

// whoever takes any node at an address: since the state of a backup, its machine may have joined again under another id.
const whoever = ""

func (r *Recall) dialer(nodeID string) func(string) (*grpc.ClientConn, error) {
	return func(addr string) (*grpc.ClientConn, error) { return r.cfg.DialNode(nodeID, addr) }
}
