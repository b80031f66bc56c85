package agent

import (
	"maps"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
)

// holdExpiry ends each api.PortHold after api.MaxPortHold by this node's clock, since the leader that began it may be gone.
// The zero value is ready.
type holdExpiry struct {
	seen      Tables
	deadlines map[holdKey]time.Time
}

type holdKey struct{ table, service, task string }

// apply returns the tables without the holds that have expired, and a channel that receives when the next one does.
func (h *holdExpiry) apply(tables Tables) (Tables, <-chan time.Time) {
	h.noteNewHolds(api.MeshTable, h.seen.Mesh, tables.Mesh)
	for id, table := range tables.Networks {
		h.noteNewHolds(id, h.seen.Networks[id], table)
	}
	h.seen = tables

	var next time.Time
	for key, deadline := range h.deadlines {
		hold := tables.table(key.table).Services.Get(key.service).GetHold()
		switch {
		case hold == nil || hold.TaskId != key.task:
			delete(h.deadlines, key)
		case !time.Now().Before(deadline):
			tables = tables.withoutHold(key)
		case next.IsZero() || deadline.Before(next):
			next = deadline
		}
	}

	if next.IsZero() {
		return tables, nil
	}
	return tables, time.After(time.Until(next))
}

func (h *holdExpiry) noteNewHolds(id string, before, now Table) {
	if h.deadlines == nil {
		h.deadlines = map[holdKey]time.Time{}
	}
	for c := range now.Services.Since(before.Services) {
		hold := c.New.GetHold()
		key := holdKey{id, c.Key, hold.GetTaskId()}
		if hold != nil && h.deadlines[key].IsZero() {
			h.deadlines[key] = time.Now().Add(api.MaxPortHold)
		}
	}
}

func (t Tables) table(id string) Table {
	if id == api.MeshTable {
		return t.Mesh
	}
	return t.Networks[id]
}

// withoutHold copies what it changes, because the originals must go on matching the leader's digests.
func (t Tables) withoutHold(key holdKey) Tables {
	table := t.table(key.table)
	service := proto.CloneOf(table.Services.Get(key.service))
	service.Hold = nil
	table.Services = table.Services.With(key.service, service)

	if key.table == api.MeshTable {
		t.Mesh = table
	} else {
		t.Networks = maps.Clone(t.Networks)
		t.Networks[key.table] = table
	}
	return t
}
