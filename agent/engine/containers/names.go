package containers

import (
	"fmt"
	"math/rand/v2"

	"skein/agent/engine/record"
	"skein/runtime/errkind"
)

// Name is what users call a container, empty if there is none.
func (t *Table) Name(id string) string {
	if c := t.ByID(id); c != nil {
		return c.Record().Name
	}
	return ""
}

var adjectives = []string{"brisk", "calm", "dawn", "eager", "fleet", "grey", "high", "keen", "light", "north", "quiet", "swift", "tidal", "vivid", "wild", "young"}
var birds = []string{"avocet", "brent", "curlew", "dunlin", "eider", "gadwall", "heron", "knot", "lapwing", "merlin", "plover", "ruff", "skua", "teal", "whimbrel", "wigeon"}

// FreeName invents a name that no container has.
func (t *Table) FreeName() string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for {
		n := adjectives[rand.IntN(len(adjectives))] + "_" + birds[rand.IntN(len(birds))]
		if _, taken := t.names[n]; taken {
			n = fmt.Sprintf("%s%d", n, rand.IntN(10000))
		}
		if _, taken := t.names[n]; !taken {
			return n
		}
	}
}

// Rename gives the container a free name and records it. The caller holds c.Op.
func (t *Table) Rename(c *Entry, name string) error {
	old := c.Record().Name
	t.mu.Lock()
	if id, taken := t.names[name]; taken {
		t.mu.Unlock()
		return nameInUse(name, id)
	}
	t.names[name] = c.rec.ID
	t.mu.Unlock()
	// It has both names meanwhile, so that the old one is still its own if the write fails.
	err := c.Commit(func(r *record.Container) { r.Name = name }, func(r *record.Container) { r.Name = old })
	unused := old
	if err != nil {
		unused = name
	}
	t.mu.Lock()
	delete(t.names, unused)
	t.mu.Unlock()
	return err
}

func nameInUse(name, id string) error {
	return errkind.Conflict("Conflict. The container name %q is already in use by container %q. You have to remove (or rename) that container to be able to reuse that name.", "/"+name, id)
}
