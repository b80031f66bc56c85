// This file keeps new connections away from nodes that died while nobody leads the cluster. The leader says which endpoints are lost;
// without one, a node that gossip calls dead and whose tunnel carries nothing is an exception from the recorded tables, on this node alone. It ends
// when the tunnel carries packets again, or when a leader calls the node's endpoints lost, too: the next leader learns late who died before it.
// Exceptions outlive the daemon.

// Package offline is what a node does when no leader, or no daemon, is there to decide. Its Guard makes all of a node's exceptions from
// the recorded endpoint tables, also those for a blocked tunnel.
package offline

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/agent"
	"skein/agent/statefile"
)

// every is how often suspects and exceptions are looked at.
const every = 2 * time.Second

// patience is how long a suspect is kept while somebody leads: a leader whose managers died believes in itself for a moment.
const patience = 10 * time.Second

// trustAfter is how many looks in a row a dead node must answer while nobody leads. If it has rebooted, it needs that time to say
// that its tasks have ended.
const trustAfter = 3

// States of endpoints, as managers say them.
const (
	ready = "ready"
	lost  = "lost" // on a node that is down
)

// Config of a Guard. All members are required.
type Config struct {
	Network agent.Network
	// Led reports whether this node hears from a leader.
	Led func() bool
	// Silent returns those of the nodes, by index, whose tunnel carries nothing.
	Silent    func(ctx context.Context, nodes []uint32) ([]uint32, error)
	File      string // keeps the exceptions
	EndedFile string // keeps the tasks that have ended
	Logger    *slog.Logger
}

// Guard is an agent.Network before another. Methods are safe for concurrent use.
type Guard struct {
	cfg  Config
	wake chan struct{}

	apply sync.Mutex // held while tables are applied, so that older ones never come after newer

	mu          sync.Mutex
	tables      agent.Tables         // as recorded
	cutOff      int                  // how many of their endpoints are behind a blocked tunnel
	suspects    map[string]time.Time // by node id: since when
	dead        map[string]bool      // the exceptions, by node id
	silentSince map[string]time.Time // of those on which endpoints may still linger
	answered    map[string]int       // looks in a row, of those
	ended       map[string]bool      // tasks that the tables wrongly list as ready
}

// New returns a Guard with the exceptions of the one before.
func New(cfg Config) *Guard {
	return &Guard{
		cfg: cfg, wake: make(chan struct{}, 1), suspects: map[string]time.Time{}, answered: map[string]int{}, silentSince: map[string]time.Time{},
		dead: readSet(cfg.File, cfg.Logger), ended: readSet(cfg.EndedFile, cfg.Logger),
	}
}

func readSet(file string, log *slog.Logger) map[string]bool {
	var set map[string]bool
	damage, err := statefile.Read(file, func(b []byte) error { return json.Unmarshal(b, &set) })
	if err = errors.Join(damage, err); err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("cannot read which nodes or tasks were out of rotation", "file", file, "err", err)
	}
	if set == nil {
		return map[string]bool{}
	}
	return set
}

// keep writes the exceptions down. It is called with apply held.
func (g *Guard) keep() {
	for file, set := range map[string]map[string]bool{g.cfg.File: g.dead, g.cfg.EndedFile: g.ended} {
		g.mu.Lock()
		b, err := json.Marshal(set)
		g.mu.Unlock()
		if err == nil {
			err = statefile.Update(file, b)
		}
		if err != nil {
			g.cfg.Logger.Warn("cannot save which nodes or tasks are out of rotation; a restarted daemon may send them connections", "file", file, "err", err)
		}
	}
}

// SetTables implements agent.Network.
func (g *Guard) SetTables(ctx context.Context, t agent.Tables) map[string]error {
	g.apply.Lock()
	defer g.apply.Unlock()
	led := g.cfg.Led()
	g.mu.Lock()
	g.cutOff += newlyCutOff(g.tables, t)
	g.tables = t
	before := len(g.dead) + len(g.ended)
	maps.DeleteFunc(g.ended, func(task string, _ bool) bool {
		_, listed := readyOn(all(t), task)
		return !listed
	})
	if led {
		maps.DeleteFunc(g.dead, func(id string, _ bool) bool { return !g.inUse(id) })
	}
	left := len(g.dead) + len(g.ended)
	g.mu.Unlock()
	if left != before {
		g.keep()
	}
	if led && left > 0 { // this node may have been the one that was away
		g.poke()
	}
	return g.cfg.Network.SetTables(ctx, g.current())
}

// inUse reports whether the recorded tables send anybody to a node.
func (g *Guard) inUse(nodeID string) bool {
	for _, t := range all(g.tables) {
		for ep := range t.Endpoints.Values() {
			if ep.State != lost && t.Nodes.Get(ep.NodeIndex).GetNodeId() == nodeID {
				return true
			}
		}
	}
	return false
}

func (g *Guard) poke() {
	select {
	case g.wake <- struct{}{}:
	default:
	}
}

// Suspect has the tunnel to a node tried; it returns at once.
func (g *Guard) Suspect(nodeID string) {
	g.mu.Lock()
	g.suspects[nodeID] = time.Now()
	g.mu.Unlock()
	g.poke()
}

// Run looks after suspects and exceptions until ctx is done.
func (g *Guard) Run(ctx context.Context) error {
	t := time.NewTicker(every)
	defer t.Stop()
	for {
		var again <-chan time.Time
		g.mu.Lock()
		if len(g.suspects)+len(g.dead) > 0 {
			again = t.C
		}
		g.mu.Unlock()
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-g.wake:
		case <-again:
		}
		if err := g.look(ctx); err != nil && ctx.Err() == nil {
			g.cfg.Logger.Warn("try the tunnels to nodes that seem dead", "err", err)
		}
	}
}

func (g *Guard) look(ctx context.Context) error {
	led := g.cfg.Led()
	g.mu.Lock()
	if led { // who is down is the leader's to say
		maps.DeleteFunc(g.suspects, func(_ string, since time.Time) bool { return time.Since(since) > patience })
	}
	ids := map[uint32]string{}
	for _, t := range all(g.tables) {
		for index, n := range t.Nodes.All() {
			if _, suspect := g.suspects[n.NodeId]; index != g.tables.NodeIndex && (suspect && !led || g.dead[n.NodeId]) {
				ids[index] = n.NodeId
			}
		}
	}
	g.mu.Unlock()
	if len(ids) == 0 {
		return nil
	}
	silent, err := g.cfg.Silent(ctx, slices.Sorted(maps.Keys(ids)))
	if err != nil {
		return err
	}
	g.apply.Lock()
	defer g.apply.Unlock()
	if g.note(ids, silent, led) {
		g.keep()
	} else if !g.ageLingering() {
		return nil
	}
	g.cfg.Network.SetTables(ctx, g.current()) // what fails is tried again with the next tables
	return nil
}

// note reports whether the exceptions are others now.
func (g *Guard) note(ids map[uint32]string, silent []uint32, led bool) (changed bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for index, id := range ids {
		dead := slices.Contains(silent, index)
		if dead || !g.dead[id] {
			delete(g.answered, id)
		} else {
			g.answered[id]++
		}
		switch {
		case dead && !g.dead[id]:
			g.cfg.Logger.Warn("node is unreachable and there is no leader; sending it no new connections", "node", id)
			g.dead[id], changed = true, true
			g.silentSince[id] = time.Now()
		case !dead && g.dead[id] && (led || g.answered[id] >= trustAfter):
			g.cfg.Logger.Info("a node answers again", "node", id)
			delete(g.dead, id)
			changed = true
		}
		delete(g.suspects, id)
	}
	return changed
}

// all are the tables that list nodes and endpoints.
func all(t agent.Tables) []agent.Table {
	return append(slices.Collect(maps.Values(t.Networks)), t.Mesh)
}

// current is what the network shall apply: the recorded tables with the exceptions.
func (g *Guard) current() agent.Tables {
	g.mu.Lock()
	defer g.mu.Unlock()
	out := g.tables
	if g.cutOff+len(g.dead)+len(g.ended) == 0 {
		return out
	}
	out.Mesh = avoidCutOff(g.without(out.Mesh), out.NodeIndex)
	out.Networks = maps.Clone(out.Networks)
	for id, t := range out.Networks {
		out.Networks[id] = avoidCutOff(g.without(t), out.NodeIndex)
	}
	return out
}

func (g *Guard) without(t agent.Table) agent.Table {
	if len(g.dead)+len(g.ended) == 0 {
		return t
	}
	lingers := g.lingering(t)
	for id, ep := range t.Endpoints.All() {
		if g.ended[id] {
			t.Endpoints = t.Endpoints.Without(id)
		} else if g.dead[t.Nodes.Get(ep.NodeIndex).GetNodeId()] && !lingers(ep) {
			gone := proto.CloneOf(ep)
			gone.State = lost
			t.Endpoints = t.Endpoints.With(id, gone)
		}
	}
	return t
}
