// Package headroom measures how much memory and disk the nodes have left. Placement prefers nodes by that, and scaling warns by it.
//
// Measurements are estimates, so they stay in the leader's memory and refuse nothing. They decide one thing: where Skein has chosen
// start-first for a service without a route, a slot stops first unless its node has room for both tasks. A wrong estimate costs time there.
package headroom

import (
	"context"
	"sync"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/placement"
	"skein/manager/store"
)

const (
	// MaxWait is how long a request waits for the nodes. Those that take longer count as not measured.
	MaxWait = time.Second
	// maxNodes is the largest cluster that is measured for a request. A larger one has only the leader's regular rounds.
	maxNodes = 100
	// FreshFor lets the requests of one command, and the slots of one batch, share a measurement.
	FreshFor = 2 * time.Second
)

// Reading is what one node has measured. TotalMemory is 0 if it could not measure its memory.
type Reading struct {
	AvailableMemory, TotalMemory int64
	DiskPercent                  int
	TaskMemory                   map[string]int64 // by task id
}

// Survey asks nodes about themselves and some of their tasks. It leaves out the nodes that do not answer.
type Survey func(ctx context.Context, tasksByNode map[string][]string) map[string]Reading

// Meter is safe for concurrent use. A nil Meter measures nothing.
type Meter struct {
	store  *store.Store
	survey Survey

	mu       sync.Mutex
	room     placement.Room // replaced, never changed
	measured time.Time

	latest map[string]Measurement // by node id
	sizes  map[string]taskSize    // by service id
	wanted map[string]bool        // the nodes that measureWanted has yet to finish
}

// New returns a Meter without measurements.
func New(s *store.Store, survey Survey) *Meter {
	return &Meter{store: s, survey: survey, latest: map[string]Measurement{}, sizes: map[string]taskSize{}, wanted: map[string]bool{}}
}

// Room returns the latest measurements, which must not be modified.
func (m *Meter) Room() placement.Room {
	if m == nil {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.room
}

// Note takes the result of a survey of all nodes.
func (m *Meter) Note(readings map[string]Reading) {
	if m == nil {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()

	room := placement.Room{}
	for id, reading := range readings {
		room[id] = settle(m.room[id], reading)
	}
	m.room = room
	m.measured = time.Now()
}

// Refresh measures the nodes before new tasks are placed.
func (m *Meter) Refresh(ctx context.Context) {
	if m == nil {
		return
	}
	m.mu.Lock()
	isFresh := time.Since(m.measured) < FreshFor
	m.mu.Unlock()

	if hasChoice := m.store.CountNodes() > 1; hasChoice && !isFresh {
		m.measure(ctx, nil)
	}
}

// measure surveys all ready nodes, with some tasks of each. It returns nil for a cluster that is too large.
func (m *Meter) measure(ctx context.Context, tasksByNode map[string][]string) map[string]Reading {
	if m.store.CountNodes() > maxNodes {
		return nil
	}

	var nodes []*store.Node
	m.store.View(func(tx store.ReadTx) { nodes = tx.Nodes() })
	asked := map[string][]string{}
	for _, node := range nodes {
		if node.Status.GetState() == string(swarm.NodeStateReady) {
			asked[node.Id] = tasksByNode[node.Id]
		}
	}

	bounded, cancel := context.WithTimeout(ctx, MaxWait)
	defer cancel()
	readings := m.survey(bounded, asked)
	if ctx.Err() == nil { // Otherwise the caller has cut the survey short, and the nodes are not to blame.
		m.Note(readings)
	}
	return readings
}

const (
	// A node is short of memory with less than this available, and less than half of its own.
	shortBelow = 1 << 30
	// A disk is nearly full from diskFullAt percent on, until it is below diskFreeBelow.
	diskFullAt, diskFreeBelow = 90, 85
)

// settle ignores small changes, so that two plans in a row choose the same nodes.
func settle(before placement.NodeRoom, now Reading) placement.NodeRoom {
	room := before

	change := now.AvailableMemory - before.AvailableMemory
	if max(change, -change) >= before.AvailableMemory/8 {
		room.AvailableMemory = now.AvailableMemory
		room.ShortOfMemory = now.AvailableMemory < min(shortBelow, now.TotalMemory/2)
	}

	room.DiskNearlyFull = now.DiskPercent >= diskFullAt || before.DiskNearlyFull && now.DiskPercent >= diskFreeBelow
	return room
}
