package headroom

import (
	"skein/manager/api"
	"skein/manager/store"
)

// This file owns one rule: whether a node has the memory for one more task.

// margin covers what starting a container costs, and the error of a measurement. A task also needs a tenth of its size to spare.
const margin = 32 << 20

// Tenant is a task that uses memory on a node, or is going to.
type Tenant struct {
	ID string
	// Size is the usual size of its service's tasks, and 0 if that is unknown.
	Size int64
}

// TenantsOf returns the tasks of a node that start, run or still stop, in no order.
func TenantsOf(tx store.ReadTx, nodeID string, sizeOf func(serviceID string) int64) []Tenant {
	type slot struct {
		service string
		number  uint64
	}

	var tenants []Tenant
	isOccupied := map[slot]bool{}
	waiting := map[slot]store.TaskRef{}
	tx.EachTaskOfNode(nodeID, func(t store.TaskRef) bool {
		at := slot{t.ServiceID(), t.Slot()}
		switch {
		case !t.Live():
			if next, isAwaited := awaitedTask(tx, t); isAwaited {
				waiting[at] = next
			}
		case t.Desired() < api.TaskRunning:
			waiting[at] = t
		default:
			tenants = append(tenants, Tenant{ID: t.ID(), Size: sizeOf(t.ServiceID())})
			isOccupied[at] = true
		}
		return true
	})

	// A task that waits for its predecessor takes over that one's memory. If there is none on this node, it needs memory of its own.
	// Otherwise another slot could take what an old task has just freed, a moment before its successor starts.
	for at, t := range waiting {
		if !isOccupied[at] {
			tenants = append(tenants, Tenant{ID: t.ID(), Size: sizeOf(t.ServiceID())})
		}
	}
	return tenants
}

// awaitedTask reports whether the slot of an ended task is going to need that task's memory again, and returns its newest task. That one
// has no node yet, or has just crashed and is about to be replaced.
func awaitedTask(tx store.ReadTx, ended store.TaskRef) (_ store.TaskRef, isAwaited bool) {
	newest, exists := tx.NewestTask(ended.ServiceID(), ended.Slot(), ended.NodeID())
	if !exists || newest.Live() || newest.Desired() > api.TaskRunning {
		return newest, false
	}

	// The completed tasks of a job keep their desired state.
	svc := tx.Service(ended.ServiceID())
	return newest, svc != nil && !svc.Job()
}

// Budget is the memory that a node has left when all its tasks have their usual size.
type Budget struct {
	isMeasured bool
	spare      int64
	counted    map[string]bool // by task id
}

// NewBudget brings a reading up to date. Tasks have started and ended since, and one that had just started had yet to grow.
//
// A node had 600 MB available, beside workers of 250, 250 and 50 MB. Since then the first has ended, and a fourth has started.
// That leaves 600 + 250 - 200 - 250 = 400 MB.
func NewBudget(reading Reading, tenants []Tenant) *Budget {
	b := &Budget{isMeasured: reading.TotalMemory > 0, spare: reading.AvailableMemory, counted: map[string]bool{}}
	for _, t := range tenants {
		b.spare -= max(0, t.Size-reading.TaskMemory[t.ID])
		b.counted[t.ID] = true
	}

	for id, size := range reading.TaskMemory {
		if !b.counted[id] {
			b.spare += size
		}
	}
	return b
}

// Take reports whether a task fits, and if so counts it. Nothing fits without a measurement of the node and of the task's service.
func (b *Budget) Take(t Tenant) bool {
	if !b.fits(t) {
		return false
	}

	b.spare = b.spareWith(t)
	b.counted[t.ID] = true
	return true
}

func (b *Budget) fits(t Tenant) bool {
	return b.isMeasured && t.Size > 0 && b.spareWith(t) >= margin+t.Size/10
}

func (b *Budget) spareWith(t Tenant) int64 {
	if b.counted[t.ID] {
		return b.spare
	}
	return b.spare - t.Size
}
