package headroom

import (
	"context"
	"maps"
	"slices"
	"time"

	"skein/manager/store"
)

// This file measures single nodes with all their tasks. That happens only on request, while a slot is about to run two tasks.

// sizeLasts is how long a service's largest task counts. After a deploy all its tasks are new, and may have yet to grow to that size.
const sizeLasts = 5 * time.Minute

// Measurement is the reading of a node with all its tasks. The reading is empty if the node has not responded.
type Measurement struct {
	Reading
	At time.Time // zero: the node has not been asked yet
}

// taskSize is that of a service's largest task.
type taskSize struct {
	bytes     int64
	largestAt time.Time // when a task had that size
	seenAt    time.Time // when any task of the service was last measured
}

// Latest returns the last measurement of a node at once. If that is older than FreshFor, it has another taken in the background.
func (m *Meter) Latest(nodeID string) Measurement {
	if m == nil {
		return Measurement{At: time.Now()}
	}
	m.mu.Lock()
	defer m.mu.Unlock()

	latest := m.latest[nodeID]
	if time.Since(latest.At) <= FreshFor {
		return latest
	}

	if len(m.wanted) == 0 {
		go m.measureWanted()
	}
	m.wanted[nodeID] = true
	return latest
}

// TaskSize returns the usual memory of a service's tasks, which is that of the largest one measured lately. It is 0 if there is none.
func (m *Meter) TaskSize(serviceID string) int64 {
	if m == nil {
		return 0
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.sizes[serviceID].bytes
}

// measureWanted runs for as long as m.wanted has a node.
func (m *Meter) measureWanted() {
	m.mu.Lock()
	defer m.mu.Unlock()

	for len(m.wanted) > 0 {
		nodes := slices.Collect(maps.Keys(m.wanted))

		m.mu.Unlock()
		m.measureTasks(context.Background(), nodes) // A survey has timeouts of its own.
		m.mu.Lock()

		for _, id := range nodes {
			delete(m.wanted, id)
		}
	}
}

// measureTasks surveys some nodes with all their tasks.
func (m *Meter) measureTasks(ctx context.Context, nodes []string) map[string]Reading {
	tasksByNode := map[string][]string{}
	serviceOf := map[string]string{}
	m.store.View(func(tx store.ReadTx) {
		for _, node := range nodes {
			tasksByNode[node] = nil
			tx.EachTaskOfNode(node, func(t store.TaskRef) bool {
				if t.Live() {
					tasksByNode[node] = append(tasksByNode[node], t.ID())
					serviceOf[t.ID()] = t.ServiceID()
				}
				return true
			})
		}
	})

	readings := m.survey(ctx, tasksByNode)

	m.mu.Lock()
	defer m.mu.Unlock()

	now := time.Now()
	maps.DeleteFunc(m.latest, func(_ string, old Measurement) bool { return now.Sub(old.At) > sizeLasts })
	maps.DeleteFunc(m.sizes, func(_ string, old taskSize) bool { return now.Sub(old.seenAt) > sizeLasts })

	for _, node := range nodes {
		reading, hasResponded := readings[node]
		if !hasResponded && ctx.Err() != nil {
			continue // The caller has cut the survey short, and the node is not to blame.
		}

		m.latest[node] = Measurement{Reading: reading, At: now}
		for task, bytes := range reading.TaskMemory {
			m.sizes[serviceOf[task]] = m.sizes[serviceOf[task]].with(bytes, now)
		}
	}
	return readings
}

// with takes in the measurement of one task.
func (s taskSize) with(bytes int64, now time.Time) taskSize {
	if bytes >= s.bytes || now.Sub(s.largestAt) > sizeLasts {
		s.bytes = bytes
		s.largestAt = now
	}
	s.seenAt = now
	return s
}

// WithoutRoom returns the ids of a plan's services for which no node of Growth.OptionalOn has the memory for an extra task. It leaves
// out a service if a measurement is missing.
func (m *Meter) WithoutRoom(ctx context.Context, growth []Growth) map[string]bool {
	var nodes []string
	for _, g := range growth {
		nodes = append(nodes, g.OptionalOn...)
	}
	slices.Sort(nodes)
	nodes = slices.Compact(nodes)
	if m == nil || len(nodes) == 0 || len(nodes) > maxNodes {
		return nil
	}

	bounded, cancel := context.WithTimeout(ctx, MaxWait)
	defer cancel()
	readings := m.measureTasks(bounded, nodes)

	budgets := map[string]*Budget{}
	m.store.View(func(tx store.ReadTx) {
		for _, node := range nodes {
			budgets[node] = NewBudget(readings[node], TenantsOf(tx, node, m.TaskSize))
		}
	})

	withoutRoom := map[string]bool{}
	for _, g := range growth {
		extra := Tenant{Size: m.TaskSize(g.ServiceID)}
		mayHaveRoom := func(node string) bool { return !budgets[node].isMeasured || budgets[node].fits(extra) }
		if len(g.OptionalOn) > 0 && extra.Size > 0 && !slices.ContainsFunc(g.OptionalOn, mayHaveRoom) {
			withoutRoom[g.ServiceID] = true
		}
	}
	return withoutRoom
}
