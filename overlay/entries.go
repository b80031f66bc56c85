package overlay

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"skein/overlay/link"
)

// entries are the wanted kernel entries of one kind. They remember what changed since they were written.
type entries[K, V comparable] struct {
	wanted  map[K][]wish[V]
	changed map[K]bool
	kernel  map[K]V // what it has for the changed keys
}

// wish is a value for an entry, and the number of records that need it.
type wish[V comparable] struct {
	value   V
	records int
}

// newEntries starts from what the kernel has. What is not counted in before the first write is deleted.
func newEntries[K, V comparable](kernel map[K]V) *entries[K, V] {
	e := &entries[K, V]{wanted: make(map[K][]wish[V], len(kernel)), changed: make(map[K]bool, len(kernel)), kernel: kernel}
	for key := range kernel {
		e.changed[key] = true
	}
	return e
}

func (e *entries[K, V]) count(key K, value V, delta int) {
	e.touch(key)
	wishes := e.wanted[key]
	i := slices.IndexFunc(wishes, func(w wish[V]) bool { return w.value == value })
	switch {
	case i < 0:
		wishes = append(wishes, wish[V]{value, delta})
		// Two records may claim one address. Any may win, if it is the same one after a rebuild.
		slices.SortFunc(wishes, func(a, b wish[V]) int { return cmp.Compare(fmt.Sprint(a.value), fmt.Sprint(b.value)) })
		e.wanted[key] = wishes
	case wishes[i].records+delta > 0:
		wishes[i].records += delta
	case len(wishes) > 1:
		e.wanted[key] = slices.Delete(wishes, i, i+1)
	default:
		delete(e.wanted, key)
	}
}

// touch notes what the kernel has for a key that is about to change.
func (e *entries[K, V]) touch(key K) {
	if e.changed[key] {
		return
	}
	e.changed[key] = true
	if wishes := e.wanted[key]; len(wishes) > 0 {
		e.kernel[key] = wishes[0].value
	}
}

func (e *entries[K, V]) countAllOut() {
	for key := range e.wanted {
		e.touch(key)
	}
	clear(e.wanted)
}

// takeChanges returns the messages that bring the kernel up to date. If one of them fails, the entries must be read anew.
func (e *entries[K, V]) takeChanges(set, del func(K, V) link.Message) []link.Message {
	if len(e.changed) == 0 {
		return nil
	}
	want := make(map[K]V, len(e.changed))
	for key := range e.changed {
		if wishes := e.wanted[key]; len(wishes) > 0 {
			want[key] = wishes[0].value
		}
	}
	msgs := link.Diff(want, e.kernel, set, del)
	e.changed, e.kernel = map[K]bool{}, map[K]V{}
	return msgs
}

// forwarding is what leads through one VXLAN device to other nodes.
type forwarding struct {
	routes *entries[link.RouteKey, link.Route]
	neighs *entries[link.NeighKey, link.MAC]
	fdb    *entries[link.FDBKey, netip.Addr]
}

// readForwarding reads the entries of a VXLAN device, and the routes of further devices.
func readForwarding(conn *link.Conn, vxlan int, further ...int) (*forwarding, error) {
	routes, err := conn.Routes()
	if err != nil {
		return nil, err
	}
	maps.DeleteFunc(routes, func(_ link.RouteKey, r link.Route) bool { return r.Dev != vxlan && !slices.Contains(further, r.Dev) })
	neighs, err := conn.Neighs(vxlan)
	if err != nil {
		return nil, err
	}
	fdb, err := conn.FDB(vxlan)
	if err != nil {
		return nil, err
	}
	return &forwarding{newEntries(routes), newEntries(neighs), newEntries(fdb)}, nil
}

func (f *forwarding) countAllOut() {
	f.routes.countAllOut()
	f.neighs.countAllOut()
	f.fdb.countAllOut()
}

func (f *forwarding) write(conn *link.Conn) error {
	return errors.Join(
		conn.Do(f.fdb.takeChanges(link.SetFDB, link.DelFDB), unix.ENOENT),
		conn.Do(f.neighs.takeChanges(link.SetNeigh, link.DelNeigh), unix.ENOENT),
		conn.Do(f.routes.takeChanges(link.SetRoute, link.DelRoute), unix.ESRCH))
}
