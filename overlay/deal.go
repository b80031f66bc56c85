package overlay

import (
	"skein/overlay/lb"
	"skein/overlay/nft"
)

// dealer keeps the slots of many VIPs or ports in one map of an nft table, and touches only the slots that change hands.
type dealer struct {
	slots, verdicts *nft.Set
	pools           map[string]*backendPool // by key in verdicts
	changed         map[string]bool         // the keys of pools
	adopted         bool                    // the sets have nothing but what this dealer wrote
}

// backendPool has the backends of one VIP or port. Its requests stay in this node's site while that has a backend.
type backendPool struct {
	near, far lb.Shares[string]
	size      int // of its slots in the table
}

// newDealer takes over the table's slots. Those of backends that are counted in before the first deal stay where they are.
func newDealer(t *nft.Table, verdicts string) *dealer {
	return &dealer{slots: t.Set("slots"), verdicts: t.Set(verdicts), pools: map[string]*backendPool{}, changed: map[string]bool{}}
}

// count adds a backend to a VIP or port, or takes it away.
func (d *dealer) count(key, backend string, near bool, delta int) {
	pool := d.pools[key]
	if pool == nil {
		pool = &backendPool{}
		d.pools[key] = pool
	}
	shares := &pool.far
	if near {
		shares = &pool.near
	}
	if delta == countIn {
		shares.Add(backend)
	} else {
		shares.Remove(backend)
	}
	d.changed[key] = true
}

// deal brings both sets up to date.
func (d *dealer) deal() {
	for key := range d.changed {
		d.dealPool(key, d.pools[key])
	}
	d.changed = map[string]bool{}
	if !d.adopted {
		d.dropOthers()
		d.adopted = true
	}
}

func (d *dealer) dealPool(key string, pool *backendPool) {
	used, unused := &pool.near, &pool.far
	if used.Len() == 0 {
		used, unused = unused, used
	}
	unused.Release()
	size := 0
	if used.Len() == 0 {
		d.verdicts.Delete(key)
		delete(d.pools, key)
	} else {
		size = lb.Class(used.Len(), nft.SlotClasses())
		holder := func(slot int) string { return d.slots.Get(nft.SlotKey(key, slot)) }
		assign := func(slot int, backend string) { d.slots.Put(nft.SlotKey(key, slot), backend) }
		used.Balance(size, holder, assign)
		d.verdicts.Put(key, nft.PickChain(size))
	}
	for slot := size; slot < pool.size; slot++ {
		d.slots.Delete(nft.SlotKey(key, slot))
	}
	pool.size = size
}

// dropOthers deletes the elements that belong to no pool.
func (d *dealer) dropOthers() {
	for key := range d.verdicts.All() {
		if d.pools[key] == nil {
			d.verdicts.Delete(key)
		}
	}
	for element := range d.slots.All() {
		key, slot := nft.SplitSlotKey(element)
		if pool := d.pools[key]; pool == nil || slot >= pool.size {
			d.slots.Delete(element)
		}
	}
}
