// Package containers is the table of this node's containers: their names, their locks, and their records in memory and on disk.
package containers

import (
	"cmp"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"skein/agent/engine/record"
	"skein/runtime/errkind"
)

// Table holds every container of the node. Methods are safe for concurrent use.
type Table struct {
	stateDir string
	log      *slog.Logger

	mu         sync.RWMutex
	containers map[string]*Entry // by id
	names      map[string]string // name → id
	tasks      map[string]*Entry // by task id
}

// Dir is the directory of a container's record, logs and network files.
func (t *Table) Dir(id string) string {
	return filepath.Join(t.stateDir, "containers", id)
}

// ByID returns the container with this full id, or nil.
func (t *Table) ByID(id string) *Entry {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.containers[id]
}

// Find resolves a name, an id, or a unique id prefix, in docker's order.
func (t *Table) Find(ref string) (*Entry, error) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if c, ok := t.containers[ref]; ok {
		return c, nil
	}
	if id, ok := t.names[strings.TrimPrefix(ref, "/")]; ok {
		return t.containers[id], nil
	}
	var found *Entry
	if ref != "" {
		for id, c := range t.containers {
			if strings.HasPrefix(id, ref) {
				if found != nil {
					return nil, errkind.Invalid("multiple IDs found with provided prefix: %s", ref)
				}
				found = c
			}
		}
	}
	if found == nil {
		return nil, errkind.NotFound("No such container: %s", ref)
	}
	return found, nil
}

// Acquire finds a container and locks it for one operation. The caller unlocks c.Op.
func (t *Table) Acquire(ref string) (*Entry, error) {
	c, err := t.Find(ref)
	if err == nil {
		err = c.Acquire()
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// All returns every container, newest first.
func (t *Table) All() []*Entry {
	t.mu.RLock()
	out := slices.AppendSeq(make([]*Entry, 0, len(t.containers)), maps.Values(t.containers))
	t.mu.RUnlock()
	slices.SortFunc(out, func(a, b *Entry) int { // Created and ID never change
		return cmp.Or(b.rec.Created.Compare(a.rec.Created), cmp.Compare(a.rec.ID, b.rec.ID))
	})
	return out
}

// Add claims the name and makes the container visible. Its first Update writes the record.
func (t *Table) Add(r record.Container) (*Entry, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if id, ok := t.names[r.Name]; ok {
		return nil, nameInUse(r.Name, id)
	}
	return t.insert(r), nil
}

// Remove takes the container out of the table and frees its name.
func (t *Table) Remove(c *Entry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	delete(t.containers, c.rec.ID)
	if t.tasks[c.rec.Task] == c {
		delete(t.tasks, c.rec.Task)
	}
	if t.names[c.rec.Name] == c.rec.ID {
		delete(t.names, c.rec.Name)
	}
}

// Tasks lists the ids of the cluster's tasks that have a container.
func (t *Table) Tasks() []string {
	var out []string
	for _, c := range t.All() {
		if c.rec.Task != "" {
			out = append(out, c.rec.Task)
		}
	}
	return out
}

// ByTask returns the container of a task, or nil.
func (t *Table) ByTask(id string) *Entry {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.tasks[id]
}

// insert makes an entry for r. The caller holds t.mu.
func (t *Table) insert(r record.Container) *Entry {
	c := &Entry{table: t, rec: r, changed: make(chan struct{})}
	t.containers[r.ID] = c
	t.names[r.Name] = r.ID
	if r.Task != "" {
		t.tasks[r.Task] = c
	}
	return c
}
