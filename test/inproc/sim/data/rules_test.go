package data

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"skein/manager/api"
)

// The rules.
const (
	neverEmpty = "1 never empty by surprise"
	oneWriter  = "2 one writer"
	shared     = "3 one volume for a Compose file"
	onlyPerson = "4 only a person deletes"
	comesBack  = "every service runs in the end"
)

// files is the content of a volume. A move takes it along; what a move leaves behind is another.
type files struct {
	// inner is what lies in the spare of a folder, by the paths that it has when that is switched in.
	inner map[string]*stored

	serial  int
	written bool
	starts  int

	// The rest is for storage histories.
	content    *content
	pristine   bool // they are what the node has copied from an image or the project
	unreported bool // they were, and no leader has heard of the first write
}

// truth is what the people of a history may expect. It knows nothing of the cluster's records.
type truth struct {
	// real has the files of each volume that there is one of; none: it was never written, or a person has let it start empty.
	real map[string]*files
	// own has those of each replica of the service that has a copy on each node.
	own map[uint64]*files
	// startedOn has the files that each service last started on, since the state was last restored.
	startedOn map[string]*files
	// given are the tasks that a node was told of before a person chose other data. It may start them before it hears of that.
	given map[string]bool
	// overlooked are files beside which the present state, restored and unaware of them, has begun an unrelated volume of their name.
	overlooked []*files
	// rightful are those that earlier states have overlooked. A state that knows them may go on with them: to it the unrelated volume
	// looks exactly like one that somebody made by hand, which must not hold a service up.
	rightful []*files
}

func (t *truth) restored() {
	clear(t.own)
	clear(t.startedOn)
	t.rightful = append(t.rightful, t.overlooked...)
	t.overlooked = nil
}

func (t *truth) deleted(name string, f *files) {
	if t.real[name] == f {
		delete(t.real, name)
	}
	maps.DeleteFunc(t.own, func(_ uint64, own *files) bool { return own == f })
}

// chose notes that a person has made other files the volume; nil: empty ones. The caller has the lock.
func (w *world) chose(name string, f *files) {
	if w.truth.real[name] = f; name == cacheVolume {
		clear(w.truth.own)
	}
	for _, m := range w.machines {
		for id := range m.containers {
			w.truth.given[id] = true
		}
	}
}

// holder returns the machine that has some files, nil if they are destroyed. The caller has the lock.
func (w *world) holder(name string, f *files) *machine {
	for _, m := range w.machines {
		for _, s := range []*stored{m.disk[name], m.unmounted[name]} {
			if s != nil && s.files == f {
				return m
			}
		}
	}
	return nil
}

// starts checks the rules for a container that starts now. The caller has the lock.
func (w *world) starts(m *machine, id string, c *container) {
	w.counts["starts"]++
	w.judgeStopped(c)
	if w.databases != nil {
		w.startsBesideDatabases(m, id, c)
		return
	}
	if w.ledger != nil {
		w.startsWithLedger(m, id, c)
		return
	}
	if w.survives {
		if c.running = true; c.service == "solo" {
			w.note("%s: task %.5s starts", m.host, id)
			w.checkSurvivor(m, c)
		}
		return
	}
	for _, name := range c.names {
		f := m.disk[name].files
		w.note("%s: task %.5s of %s.%d starts on %s #%d", m.host, id, c.service, c.slot, name, f.serial)
		if m.disk[name].generation == 0 { // rare histories are needed to show the harm
			w.violate(neverEmpty, "%s starts on %s, which is marked as a spare: any older copy would outrank it", c.service, name)
		}
		w.checkWriters(m, c, f)
		if !w.truth.given[id] {
			w.checkData(c, name, f)
		}
		f.written, c.has = true, append(c.has, f)
	}
	c.running = true
}

func (w *world) checkWriters(m *machine, c *container, f *files) {
	if c.service == etcKind.service {
		return // A folder below /etc holds its replica, but may have an old and a new task at once.
	}
	for id, other := range m.containers {
		if !slices.Contains(other.has, f) {
			continue
		}
		if a := m.told[id]; a == nil || api.TaskState(a.Desired) > api.TaskRunning && !m.goOnSharing(c, other) {
			w.violate(oneWriter, "%s starts while task %.5s of %s, which was told to stop, has its volume", c.service, id, other.service)
		} else if isDatabase(c.service) && isDatabase(other.service) {
			w.violate(oneWriter, "%s starts beside task %.5s of %s", c.service, id, other.service)
		}
	}
}

// goOnSharing reports whether a stopping container is of another service that still has a wanted task with the same volumes.
func (m *machine) goOnSharing(starting, stopping *container) bool {
	if starting.service == stopping.service {
		return false
	}
	for id, next := range m.containers {
		wanted := m.told[id] != nil && api.TaskState(m.told[id].Desired) <= api.TaskRunning
		if wanted && next.service == stopping.service && slices.Equal(next.names, stopping.names) {
			return true
		}
	}
	return false
}

func (w *world) checkData(c *container, name string, f *files) {
	want, rule := w.truth.real[name], neverEmpty
	switch name {
	case cacheVolume:
		want, w.truth.own[c.slot] = w.truth.own[c.slot], f
	case uploadsVolume:
		rule = shared
	}
	w.truth.real[name], w.truth.startedOn[c.service+" "+name] = f, f
	switch holder := w.holder(name, want); {
	case want == nil || want == f:
	case w.excused(c, name, holder, f):
		w.counts["starts that a restored state could not know to be wrong"]++
		if !f.written {
			w.truth.overlooked = append(w.truth.overlooked, want)
		}
	case slices.Contains(w.truth.rightful, f):
		w.counts["starts on data that an earlier state had overlooked"]++
	default:
		w.violate(rule, "%s.%d starts on %s #%d, and its data is #%d", c.service, c.slot, name, f.serial, want.serial)
	}
}

// excused reports whether the data is where a restored state cannot know it to be: on a machine that has not shown it since, and that the
// state does not have to wait for. It waits for those that it knows, unless it has a copy of its own that looks right.
func (w *world) excused(c *container, name string, holder *machine, f *files) bool {
	if w.counts["restore"] == 0 {
		return false
	}
	if holder == nil || holder.unmounted[name] != nil || holder.id == "" || w.hidden[name] {
		return true
	}
	return slices.Contains(c.unheard, holder) && (f.written || !w.known[holder.id])
}

func isDatabase(service string) bool {
	return slices.ContainsFunc([]string{"_db", "_postgres", "solo"}, func(name string) bool { return strings.HasSuffix(service, name) })
}

// needed returns a service that exists and has last started on some files, "" if there is none. The caller has the lock.
func (w *world) needed(name string, f *files, mounts map[string]bool) string {
	for _, key := range slices.Sorted(maps.Keys(w.truth.startedOn)) {
		if w.truth.startedOn[key] == f && mounts[key] && w.truth.real[name] == f && name != cacheVolume {
			return fmt.Sprint("service and volume ", key)
		}
	}
	return ""
}
