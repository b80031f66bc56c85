package tasktable

import (
	"iter"
	"slices"
)

// Len is the number of tasks.
func (t *Table) Len() int { return t.count }

// At finds a generation of a slot, without computing its id; 0 if there is none.
func (t *Table) At(service string, slot uint64, node string, generation uint32) Row {
	id := t.Newest(service, slot, node)
	for id != 0 && t.row(id).generation != generation {
		id = t.row(id).older
	}
	return id
}

// Each calls f for every task, in no useful order, until it returns false. Until Commit it also visits removed tasks.
func (t *Table) Each(f func(Ref) bool) {
	more := true
	t.each(func(id Row, _ *taskPage, r *taskRow) { more = more && f(Ref{t, id, r}) })
}

// EachOfNode calls f for a node's tasks, in no useful order, until it returns false.
func (t *Table) EachOfNode(node string, f func(Ref) bool) {
	for _, id := range t.lists.nodes.val[t.lists.nodes.number[node]].rows {
		if !f(t.Ref(id)) {
			return
		}
	}
}

// EachOfService calls f for a service's tasks, in the order of OfService, until it returns false.
func (t *Table) EachOfService(service string, f func(Ref) bool) {
	t.ofService(service, func(id Row) bool { return f(t.Ref(id)) })
}

// ServiceVersion tells two states of a service's tasks apart. An entry that creates or changes a task raises newest, and one that only
// removes tasks lowers count. It may also change with a refused transaction, so it is not the same on all managers.
type ServiceVersion struct {
	newest uint64
	count  int
}

// VersionOfService returns a value that differs after any change of the service's tasks.
func (t *Table) VersionOfService(service string) ServiceVersion {
	tasks := &t.lists.services.val[t.lists.services.number[service]]
	return ServiceVersion{newest: tasks.newest, count: tasks.n}
}

// OfService lists a service's tasks by slot, or node id, and generation.
func (t *Table) OfService(service string) (rows []Row) {
	t.ofService(service, func(id Row) bool {
		rows = append(rows, id)
		return true
	})
	return rows
}

// OfSlot lists the generations of a slot, oldest first.
func (t *Table) OfSlot(service string, slot uint64, node string) (rows []Row) {
	for id := t.Newest(service, slot, node); id != 0; id = t.row(id).older {
		rows = append(rows, id)
	}
	slices.Reverse(rows)
	return rows
}

// Services yields the ids of the services that have tasks, in no useful order.
func (t *Table) Services() iter.Seq[string] {
	return func(yield func(string) bool) {
		for n, id := range t.lists.services.id {
			if t.lists.services.val[n].n > 0 && !yield(id) {
				return
			}
		}
	}
}

// AddressCounter returns a function that counts a task's addresses on a network, valid until the table changes.
// If possible is false, no task has such an address, and the caller can skip its search.
func (t *Table) AddressCounter(network string) (count func(Ref) int, possible bool) {
	on := map[uint32]bool{}
	for n, f := range t.forms.list {
		if network != "" && f != nil && f.network == network {
			on[uint32(n)] = true
		}
	}
	return func(r Ref) (n int) {
		d := readSide(t.sideOf(r.id))
		d.eachAddress(func(form, _ uint32) {
			if on[form] {
				n++
			}
		})
		return n
	}, len(on) > 0
}
