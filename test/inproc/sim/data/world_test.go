package data

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/volumepb"
	"skein/manager/control"
	"skein/manager/feature"
	"skein/manager/feature/answers"
	"skein/manager/feature/autoscale"
	"skein/manager/feature/canary"
	"skein/manager/feature/cron"
	"skein/manager/feature/data/csi"
	"skein/manager/feature/data/leases"
	"skein/manager/feature/data/standbys"
	"skein/manager/feature/data/volumeserver"
	"skein/manager/feature/deploy"
	"skein/manager/feature/previews"
	"skein/manager/feature/routes"
	"skein/manager/feature/secrets"
	"skein/manager/feature/stops"
	"skein/manager/feature/updates"
	"skein/manager/loop"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/test/lib/seeds"
)

var quiet = slog.New(slog.DiscardHandler)

// world is one history. Its lock covers all that is modelled; nobody waits or writes to the store while holding it.
type world struct {
	ctx    context.Context
	defect defect
	began  time.Time
	users  *rand.Rand // of the one goroutine that plays people and faults

	rollouts  *rollouts  // nil in a history of volumes
	databases *databases // nil in any other history

	slowestCommit time.Duration

	log   sync.Mutex
	index uint64 // grows across restores, as that of Raft does

	mu       sync.Mutex
	luck     *rand.Rand
	state    *store.Store
	term     *term // nil: no leader
	machines []*machine
	truth    truth
	known    map[string]bool // the ids of the nodes that had reported to the state that was last restored
	hidden   map[string]bool // volumes that a disk without its mount has kept from a restored state
	survives bool            // see survive_test.go
	drilling bool            // restored states are held
	drill    bool            // this one is
	moving   bool
	writes   writes
	overload overload
	storage  storage
	trace    []string
	broken   []string // violations
	counts   map[string]int

	ledger     *ledger // nil unless it is a storage history
	breakpoint *breakpoint
	electedAt  time.Time
	stopped    bool // the stack is, and all its processes have ended
}

// term is what a leader runs.
type term struct {
	ctx      context.Context
	end      func()
	store    *store.Store
	control  *control.Server
	volumes  *volumeserver.Server
	leases   *leases.Server
	standbys *standbys.Server
	disks    *csi.Server
	proxies  *routes.Proxies
	routes   map[string]feature.Handler
}

// note adds to the trace. The caller has the lock.
func (w *world) note(format string, args ...any) {
	w.trace = append(w.trace, fmt.Sprintf("%8.3f  ", time.Since(w.began).Seconds())+fmt.Sprintf(format, args...))
}

func (w *world) locked(f func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	f()
}

// violate notes that a rule does not hold. The caller has the lock.
func (w *world) violate(rule, format string, args ...any) {
	w.broken = append(w.broken, rule+": "+fmt.Sprintf(format, args...))
	w.note("VIOLATION %s", w.broken[len(w.broken)-1])
}

// takes lets up to so much time pass.
func (w *world) takes(ctx context.Context, most time.Duration) error {
	var d time.Duration
	w.locked(func() { d = time.Duration(w.luck.Int64N(int64(most))) })
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(d):
		return nil
	}
}

func slowestCommitOf(seed uint64) time.Duration {
	if seeds.HasSlowCommits(seed) {
		return 200 * time.Millisecond
	}
	return 10 * time.Millisecond
}

// proposer is the log of one state.
type proposer struct {
	w     *world
	store *store.Store
}

func (p *proposer) Propose(ctx context.Context, txns []*api.Txn) (uint64, []error, error) {
	if err := p.w.takes(ctx, p.w.slowestCommit); err != nil { // others decide on the state before it meanwhile
		return 0, nil, err
	}
	p.w.log.Lock()
	defer p.w.log.Unlock()
	p.w.defect.corrupt(txns)
	p.w.defect.shortenMoves(txns)
	entry, err := p.store.EncodeEntry(time.Now().UnixNano(), txns)
	if err != nil {
		return 0, nil, err
	}
	p.w.index++
	results := p.store.Apply(p.w.index, entry)
	if r := p.w.rollouts; r != nil {
		r.inspect(r.judgeHolds)
	}
	if r := p.w.rollouts; r != nil && r.team != nil {
		r.inspect(r.team.judgeEntry)
	} else if r != nil && r.shaped != nil {
		r.inspect(r.shaped.judgeEntry)
	} else if r != nil {
		r.inspect(r.judgePlacement)
		r.inspect(r.judgeStops)
		r.inspect(r.judgeProtection)
	}
	return p.w.index, results, nil
}

func (w *world) newStore() *store.Store {
	p := &proposer{w: w}
	p.store = store.New(p)
	return p.store
}

func commit(ctx context.Context, s *store.Store, changes ...*api.Change) error {
	_, results, err := s.Batch(ctx, []*api.Txn{{Changes: changes}})
	return errors.Join(append(results, err)...)
}

// managers is a group of which no node is a member.
type managers struct{ control.Managers }

func (managers) Linearize(context.Context) error                       { return nil }
func (managers) ManagerStatus(string) (member, leader, reachable bool) { return false, false, false }

// elect begins a term that has nothing of the last one but the store.
func (w *world) elect() {
	ctx, cancel := context.WithCancel(w.ctx)
	var parts sync.WaitGroup
	t := &term{ctx: ctx, store: w.state, routes: map[string]feature.Handler{}, end: func() { cancel(); parts.Wait() }}
	cfg := control.Config{Store: t.store, Managers: managers{}, Logger: quiet}
	env := feature.Env{Store: t.store, Log: quiet, Linearize: func(context.Context) error { return ctx.Err() },
		DialNode: func(_, _ string) (*grpc.ClientConn, error) { return nil, errors.New("nodes have no logs") }}
	t.volumes = volumeserver.New(env)
	t.volumes.Node = func(n *store.Node) (volumepb.NodeVolumesClient, func(), error) {
		return toNode{w, n.Id}, func() {}, nil
	}
	t.leases = leases.New(env)
	t.disks = csi.New(env, t.leases)
	copies := standbys.New(w.judgingLosses(env), w.defect.leases(t.leases), w.defect.inTransit)
	t.standbys = copies
	t.volumes.BeforeRemove = copies.BeforeRemove
	t.leases.Nodes.Connect = func(n *store.Node) (volumepb.NodeLeasesClient, func(), error) { return toNode{w, n.Id}, func() {}, nil }
	t.disks.Nodes.Connect = func(n *store.Node) (volumepb.NodeDriversClient, func(), error) {
		return toNode{w, n.Id}, func() {}, nil
	}
	copies.Nodes.Connect = func(n *store.Node) (volumepb.NodeStandbysClient, func(), error) {
		return toNode{w, n.Id}, func() {}, nil
	}
	t.proxies = routes.New(env)
	var source answers.Source
	if w.rollouts != nil {
		source = answers.Source{Traffic: t.proxies.Traffic, Probe: w.rollouts.probe}
	}
	judge := updates.New(env.Store, source)
	features := []feature.Feature{deploy.New(env, cfg, source, nil), canary.New(env, t.proxies.Traffic), stops.New(env, func(string) bool { return false })}
	if w.rollouts != nil {
		features = append(features, t.proxies.Feature(), autoscale.New(env, t.proxies).Feature, secrets.New(env, judge), judge.Feature())
		features = append(features, newHealthJudge(t, source).Feature())
		maps.Copy(t.routes, previews.Previews{Env: env}.Feature().Routes) // Previews neither sleep nor end here.
	} else {
		features = append(features, cron.New(env), t.volumes.Feature(), t.leases.Feature(), t.disks.Feature(), copies.Feature())
	}
	for _, f := range features {
		maps.Copy(t.routes, f.Routes)
		parts.Go(func() { _ = f.Run(ctx) })
	}
	for _, c := range orchestrator.Controllers(nil) {
		parts.Go(func() { _ = loop.Run(ctx, t.store, w.defect.controller(c)) })
	}
	cfg.Store = w.defect.store(t.store)
	t.control = control.New(cfg)
	if w.rollouts != nil && w.defect != lacksJudge {
		t.control.SetJudge(judge)
	}
	w.locked(func() {
		w.term = t
		w.electedAt = time.Now()
	})
	parts.Go(func() { w.watchNodes(t) })
}

func (w *world) resign() {
	var t *term
	w.locked(func() { t, w.term = w.term, nil })
	t.end()
}

// silence is how long a node may be silent.
const silence = 4 * time.Second

// watchNodes keeps the status of nodes, and takes back those that a restored state does not know, as the dispatcher does.
func (w *world) watchNodes(t *term) {
	heard := map[string]time.Time{}
	for began := time.Now(); t.ctx.Err() == nil; _ = w.takes(t.ctx, time.Second) {
		here := map[string]string{}
		held := map[string]bool{}
		w.locked(func() {
			for _, m := range w.machines {
				if m.reaches() {
					here[m.id], heard[m.id] = m.host, time.Now()
				} else if m.isHeld {
					held[m.id] = true
				}
			}
		})
		var changes []*api.Change
		t.store.View(func(tx store.ReadTx) {
			conditions := w.conditions(tx)
			for _, n := range tx.Nodes() {
				status := &api.NodeStatus{NodeId: n.Id, State: n.Status.GetState(), Conditions: n.Conditions()}
				if here[n.Id] != "" {
					status.State = "ready"
					status.Conditions = conditions[n.Id]
				} else if time.Since(began) > silence && time.Since(heard[n.Id]) > silence {
					status.State = "down"
					if held[n.Id] && n.Status.GetState() != "down" && n.Availability != "drain" {
						status.State = "unknown"
						status.HeldUntil = w.defect.heldUntil()
					}
					status.Conditions = nil
				}
				if status.State != n.Status.GetState() || !n.Conditions().Equal(status.Conditions) {
					changes = append(changes, &api.Change{Kind: &api.Change_NodeStatus{NodeStatus: status}})
				}
				delete(here, n.Id)
			}
			for _, gone := range tx.Cluster().GetRemoved() {
				delete(here, gone.NodeId)
			}
		})
		for id, host := range here {
			changes = append(changes, &api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{
				Id: id, Hostname: host, Role: api.RoleWorker, Availability: "active", FeatureLevel: api.FeatureLevel, DescriptionJson: w.describe(host),
			}}})
		}
		if changes != nil {
			_ = commit(t.ctx, t.store, changes...) // again in the next round
		}
	}
}

func (w *world) backup() []byte {
	var b bytes.Buffer
	if err := w.state.Snapshot()(&b); err != nil {
		panic(err)
	}
	return b.Bytes()
}

// restore replaces the cluster's state by an older one, in a new generation. The nodes find it one by one.
func (w *world) restore(backup []byte) {
	w.resign()
	s := w.newStore()
	if err := s.Restore(bytes.NewReader(backup)); err != nil {
		panic(err)
	}
	var cluster *api.ClusterRecord
	s.View(func(tx store.ReadTx) { cluster = proto.CloneOf(tx.Cluster()) })
	cluster.Generation = uint64(time.Now().UnixNano())
	if err := commit(w.ctx, s, &api.Change{Kind: &api.Change_PutCluster{PutCluster: cluster}}); err != nil {
		panic(err)
	}
	if w.defect == cocky {
		var resume *api.Change
		s.View(func(tx store.ReadTx) { resume = feature.Resume(tx) })
		_ = commit(w.ctx, s, resume) // else the defect is not found
	}
	w.locked(func() {
		w.state, w.drill = s, w.drilling
		w.truth.restored()
		for _, m := range w.machines {
			m.unheard = true
			m.cutFor(time.Duration(w.users.Int64N(int64(8 * time.Second))))
		}
	})
	w.elect()
}

func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err)
	}
	return b
}

// call asks a route of the leader, and decodes the answer into out unless that is nil.
func (w *world) call(route, ref string, body, out any) error {
	answer, err := w.term.routes[route](w.term.ctx, feature.Request{Ref: ref, Body: encode(body)})
	if err == nil && out != nil {
		err = json.Unmarshal(encode(answer), out)
	}
	return err
}

// report is the end of the history for a person.
func (w *world) report() string {
	var b strings.Builder
	b.WriteString(strings.Join(w.trace, "\n"))
	w.state.View(func(tx store.ReadTx) {
		for _, t := range tx.Tasks() {
			if svc := tx.Service(t.ServiceID); svc != nil && (t.Live() || t.Desired <= api.TaskRunning) {
				fmt.Fprintf(&b, "\ntask %.5s of %s.%d on %s: %v, to be %v: %s", t.ID, svc.Name, t.Slot, t.NodeID, t.State, t.Desired, t.Status.GetErr())
			}
		}
		tx.EachDocument("", func(d *api.Document) bool {
			if !strings.Contains(d.Id, "volume") && !strings.HasPrefix(d.Id, "standbys/") {
				return true
			}
			fmt.Fprintf(&b, "\n%s %s", d.Id, d.Json)
			return true
		})
	})
	for _, m := range w.machines {
		for id, c := range m.containers {
			if !c.ended {
				fmt.Fprintf(&b, "\ncontainer %.5s on %s: %v", id, m.host, m.reports[id])
			}
		}
	}
	return b.String()
}
