package headroom

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"skein/manager/api/printable"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/store/serving"
)

const (
	// sampledTasks of a service give its mean.
	sampledTasks = 10
	// maxAdded bounds the work for a scale-up. If so many do not fit, more do not either.
	maxAdded = 100_000
	// namedNodes is the most that a warning names.
	namedNodes = 3
)

// Growth is how a change alters the tasks of an existing service. Its maps are by node id.
type Growth struct {
	ServiceID string
	// Added is negative where tasks go.
	Added map[string]int
	// Overlaps is how many new tasks are certain to run at once beside those that they replace. It has no zeros.
	Overlaps map[string]int
	// OptionalOn has the nodes on which new tasks run beside old ones only if there is room. Those need no warning.
	OptionalOn []string
}

func (g Growth) needsMemory() bool {
	for _, added := range g.Added {
		if added > 0 {
			return true
		}
	}
	return len(g.Overlaps) > 0
}

// ScaleWarning says that further replicas of a service will not fit into memory, or returns "". Call it before they start.
func (m *Meter) ScaleWarning(ctx context.Context, serviceID string, added int) string {
	if m == nil || added <= 0 {
		return ""
	}
	growth := []Growth{{ServiceID: serviceID}}
	use := m.measureServices(ctx, growth)
	if use.perTask[serviceID] == 0 {
		return ""
	}

	room := m.Room()
	err := m.store.View(func(tx store.ReadTx) {
		growth[0].Added = placement.Destinations(tx, room, serviceID, min(added, maxAdded))
	})
	if err != nil {
		return "" // The tasks themselves will say which record cannot be read.
	}
	return m.describe(use.shortage(growth))
}

// Warning says that the tasks of a plan will not fit into memory, or returns "".
func (m *Meter) Warning(ctx context.Context, growth []Growth) string {
	if m == nil || !slices.ContainsFunc(growth, Growth.needsMemory) {
		return ""
	}
	return m.describe(m.measureServices(ctx, growth).shortage(growth))
}

// memoryUse is one measurement of nodes and services.
type memoryUse struct {
	nodes   map[string]Reading
	perTask map[string]int64 // the mean, by service id
}

func (m *Meter) measureServices(ctx context.Context, growth []Growth) memoryUse {
	tasksByNode := map[string][]string{}
	serviceOf := map[string]string{}
	m.store.View(func(tx store.ReadTx) {
		for _, g := range growth {
			sampled := 0
			tx.EachTaskOfService(g.ServiceID, func(t store.TaskRef) bool {
				if serving.LastHeard.Ref(tx, t) {
					tasksByNode[t.NodeID()] = append(tasksByNode[t.NodeID()], t.ID())
					serviceOf[t.ID()] = g.ServiceID
					sampled++
				}
				return sampled < sampledTasks
			})
		}
	})
	if len(serviceOf) == 0 {
		return memoryUse{}
	}

	use := memoryUse{nodes: m.measure(ctx, tasksByNode), perTask: map[string]int64{}}
	counts := map[string]int64{}
	for _, reading := range use.nodes {
		for task, bytes := range reading.TaskMemory {
			use.perTask[serviceOf[task]] += bytes
			counts[serviceOf[task]]++
		}
	}
	for service, count := range counts {
		use.perTask[service] /= count
	}
	return use
}

// shortage adds up the nodes that get more than they have available. Room on other nodes does not help, since replicas are spread.
type shortage struct {
	nodes, services   []string // ids
	needed, available int64
}

func (use memoryUse) shortage(growth []Growth) (short shortage) {
	for _, node := range slices.Sorted(maps.Keys(use.nodes)) {
		var added, overlap int64
		var services []string
		for _, g := range growth {
			perTask := use.perTask[g.ServiceID]
			added += int64(g.Added[node]) * perTask
			// Updates may take turns, so only the extra tasks of one service are certain.
			overlap = max(overlap, int64(g.Overlaps[node])*perTask)
			if perTask > 0 && (g.Added[node] > 0 || g.Overlaps[node] > 0) {
				services = append(services, g.ServiceID)
			}
		}

		reading := use.nodes[node]
		if reading.TotalMemory == 0 || added+overlap <= reading.AvailableMemory {
			continue
		}
		short.nodes = append(short.nodes, node)
		short.services = append(short.services, services...)
		short.needed += added + overlap
		short.available += reading.AvailableMemory
	}
	return short
}

func (m *Meter) describe(short shortage) string {
	if len(short.nodes) == 0 {
		return ""
	}

	var hosts, services []string
	m.store.View(func(tx store.ReadTx) {
		for _, id := range short.nodes {
			hosts = append(hosts, tx.Node(id).GetHostname())
		}
		for _, id := range short.services {
			if svc := tx.Service(id); svc != nil {
				services = append(services, svc.Name)
			}
		}
	})
	slices.Sort(hosts)
	slices.Sort(services)

	where := strings.Join(hosts, ", ")
	if len(hosts) > namedNodes {
		where = fmt.Sprintf("%d nodes", len(hosts))
	}
	return fmt.Sprintf("the new tasks of %s need about %s of memory on %s, where only %s is available",
		strings.Join(slices.Compact(services), ", "), printable.Bytes(short.needed), where, printable.Bytes(short.available))
}
