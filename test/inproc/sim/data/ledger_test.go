// This file judges the storage histories. It knows what containers wrote and what people asked for, and nothing of the cluster's records.

package data

import (
	"fmt"
	"slices"
	"time"

	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
)

const (
	waitsForWrites = "a task waits for what it has written"
	waitsForNoMore = "a task waits for nothing else"
	namingKeeps    = "naming a volume keeps its content"
	allOrNothing   = "a command changes nothing or is finished"
	switchesPair   = "no task starts on half a switch"
	findsRenamed   = "a recovered state waits for a renamed copy that it has not heard of"
	staysMounted   = "files stay under a running container"
	losesNothing   = "nothing written is lost"
)

// content is what files hold after a write or a restore. Copies have the same. With nil, they hold at most what a node has put there.
type content struct {
	serial int
	before *content
}

func (c *content) String() string {
	if c == nil {
		return "nothing"
	}
	return fmt.Sprint("c", c.serial)
}

// includes reports whether c is an earlier content with nothing but writes since.
func (c *content) includes(earlier *content) bool {
	for c != nil && c != earlier {
		c = c.before
	}
	return c == earlier
}

// contents is what a container finds, in the order of its mounts.
type contents [maxMounts]*content

// replacement is a command or a failover that puts other content in the place of some of a service's.
type replacement struct {
	with  map[int]*content // by mount
	ended time.Time        // zero while the command runs
	// confirmed is set if the command has succeeded, and seen once a container has found its result.
	confirmed, seen bool
}

func (r *replacement) applyTo(c contents) contents {
	for i, next := range r.with {
		c[i] = next
	}
	return c
}

// endedBefore allows for an entry that is on its way to the log when the command fails.
func (r *replacement) endedBefore(t time.Time) bool {
	return !r.ended.IsZero() && r.ended.Add(100*time.Millisecond).Before(t)
}

// account is what the owner of a service may expect.
type account struct {
	kind
	// latest is what the container "writer" has left in the files "in", on the machine "on".
	latest contents
	writer *container
	in     []*files
	on     *machine
	// open are the replacements that the next container may or must find, in their order.
	open []*replacement
}

// ledger is all that was written in a storage history. The callers of this file's functions have the lock.
type ledger struct {
	accounts map[string]*account // by service
	// kept are the contents that some disk must include.
	kept []*content
}

func (w *world) newContent(before *content) *content {
	w.counts["contents"]++
	next := &content{serial: w.counts["contents"], before: before}
	w.ledger.release(before) // The next includes it.
	w.ledger.kept = append(w.ledger.kept, next)
	return next
}

func (l *ledger) release(c *content) {
	l.kept = slices.DeleteFunc(l.kept, func(other *content) bool { return other == c })
}

// write has a running container write to all that it mounts.
func (w *world) write(c *container) {
	a := w.ledger.accounts[c.service]
	for i, f := range c.has {
		f.unreported = f.unreported || f.pristine
		f.pristine = false
		f.written = true
		f.content = w.newContent(f.content)
		if c == a.writer {
			a.latest[i] = f.content
		}
	}
}

// noteReported records that a leader has taken in a report.
func (m *machine) noteReported(found []*volumepb.Found) {
	for _, f := range found {
		if s := m.disk[f.Name]; s != nil && (!f.Unwritten || m.w.defect == missesWrites) {
			s.files.unreported = false
		}
	}
}

// noteClaim records what the leader can know when it gets the claim of a task.
func (m *machine) noteClaim(task string) {
	if m.w.defect == clearsWay {
		m.dropLeftovers()
	}
	if c := m.containers[task]; c != nil && m.w.ledger != nil {
		c.claimed = time.Now()
		c.mayMissWrite = m.w.ledger.accounts[c.service].hasUnreportedWrite()
	}
}

// hasUnreportedWrite reports whether no leader can know that a service has written.
func (a *account) hasUnreportedWrite() bool {
	return len(a.in) > 0 && !slices.ContainsFunc(a.in, func(f *files) bool { return !f.unreported })
}

// hasLeftWrites reports whether a service was last on an unwritten copy, while one with writes lies on another machine.
func (w *world) hasLeftWrites(a *account) bool {
	if a.disposable || a.latest != (contents{}) && !a.hasUnreportedWrite() {
		return false
	}
	return slices.ContainsFunc(w.machines, func(m *machine) bool {
		left := m.disk[a.writer.names[0]]
		return m != a.on && left != nil && left.files.content != nil
	})
}

// possible returns all that a container may find if the leader has agreed to its start at a time.
func (a *account) possible(claimed time.Time) []contents {
	all := []contents{a.latest}
	for _, r := range a.open {
		var replaced []contents
		for _, c := range all {
			replaced = append(replaced, r.applyTo(c))
		}
		if r.confirmed && !r.seen && r.endedBefore(claimed) {
			all = nil
		}
		all = append(all, replaced...)
	}
	return all
}

func contentsOf(c *container) (found contents) {
	for i, f := range c.has {
		found[i] = f.content
	}
	return found
}

// startsWithLedger judges a container that starts now, and lets it write.
func (w *world) startsWithLedger(m *machine, id string, c *container) {
	a := w.ledger.accounts[c.service]
	w.counts["starts of "+c.service]++
	var mounted []*files
	for _, name := range c.names {
		f := m.disk[name].files
		if !a.disposable {
			w.checkWriters(m, c, f)
		}
		mounted = append(mounted, f)
	}
	c.has = mounted
	c.running = true
	found := contentsOf(c)
	w.note("%s: task %.5s of %s.%d starts on %v with %v", m.host, id, c.service, c.slot, c.names, found[:len(c.has)])
	if !a.disposable && c.slot > 1 && volume.IsUnnamedName(c.names[0]) {
		return // The account is that of the first replica: see scaleAnonymous.
	}
	if !a.disposable {
		w.judgeStart(m, a, c, found)
	}
	switch {
	case a.disposable || a.writer == nil || a.writer.names[0] == c.names[0]:
	case volume.IsUnnamedName(c.names[0]):
		w.counts["starts after a name was taken away"]++
	default:
		w.counts["starts under a given name"]++
	}
	a.latest = found
	a.writer = c
	a.in = mounted
	a.on = m
	a.open = slices.DeleteFunc(a.open, func(r *replacement) bool { return r.endedBefore(c.claimed) })
	for _, r := range a.open {
		r.seen = r.seen || r.applyTo(found) == found
	}
	if !a.writesRarely {
		w.write(c)
	}
}

func (w *world) judgeStart(m *machine, a *account, c *container, found contents) {
	possible := a.possible(c.claimed)
	if slices.Contains(possible, found) {
		return
	}
	mayBeUnchanged := slices.Contains(possible, a.latest)
	rule := waitsForWrites
	switch {
	case mayBeUnchanged && a.latest == contents{}:
		// It has lost nothing, and is back on a copy that an earlier task has left.
		return
	case mayBeUnchanged && c.mayMissWrite:
		w.counts["starts before a first write was reported"]++
		return
	case isMixture(found, possible):
		rule = switchesPair
	case w.isOutOfSight(c, c.names[0], possible):
		w.counts["starts that a restored state could not know to be wrong"]++
		return
	case w.isOutOfSight(c, a.otherName(c.names[0]), possible):
		rule = findsRenamed
	case a.writer != nil && !slices.Equal(a.writer.names, c.names):
		rule = namingKeeps
	case len(a.open) > 0:
		rule = allOrNothing
	}
	w.violate(rule, "%s starts with %v, want one of %v", c.service, found, possible)
}

// isMixture reports whether each mount on its own has something that is possible.
func isMixture(found contents, possible []contents) bool {
	for i := range found {
		if !slices.ContainsFunc(possible, func(c contents) bool { return c[i] == found[i] }) {
			return false
		}
	}
	return true
}

// isOutOfSight reports whether a volume with the right data is on a machine that had not reported to a recovered state when that let a
// container start.
func (w *world) isOutOfSight(c *container, wanted string, possible []contents) bool {
	for _, m := range c.unheard {
		for name, s := range m.disk {
			if of, _, isAside := volume.ParseAsideName(name); isAside && !m.hasVolume(of) {
				name = of // The machine has died between the renames.
			}
			isRight := func(want contents) bool { return s.files.content == want[0] }
			if name == wanted && slices.ContainsFunc(possible, isRight) {
				return true
			}
		}
	}
	return false
}

// judgeRunning checks a container of a cluster that has come to rest. Commands have taken effect by then, or never will.
func (w *world) judgeRunning(a *account, c *container) {
	possible := a.possible(time.Now())
	if found := contentsOf(c); !a.disposable && !slices.Contains(possible, found) {
		w.violate(allOrNothing, "%s runs on with %v, want one of %v", c.service, found, possible)
	}
	a.open = nil
}

// judgeTakeover runs when a standby copy becomes the volume. It may lack the last writes, but must not bring replaced data back.
func (w *world) judgeTakeover(snapshot *content) {
	a := w.ledger.accounts[standbyKind.service]
	possible := a.possible(time.Now())
	if !slices.ContainsFunc(possible, func(c contents) bool { return c[0].includes(snapshot) }) {
		w.violate(allOrNothing, "%s fails over to %v, which is no earlier state of %v", a.service, snapshot, possible)
	}
	a.open = append(a.open, &replacement{with: map[int]*content{0: snapshot}, ended: time.Now()})
}

// judgeRemoval runs when a person has deleted what was listed as unused.
func (w *world) judgeRemoval(name string, gone *content) {
	if gone == nil || w.isOnDisk(gone) {
		return
	}
	w.ledger.kept = slices.DeleteFunc(w.ledger.kept, gone.includes)
	for _, a := range w.ledger.accounts {
		canDoWithout := func(c contents) bool { return !slices.Contains(c[:], gone) }
		if !a.disposable && !slices.ContainsFunc(a.possible(time.Now()), canDoWithout) {
			w.violate(losesNothing, "%s was listed as unused, and had the data of %s", name, a.service)
		}
	}
}

func (w *world) isOnDisk(c *content) bool {
	for _, m := range w.machines {
		for _, s := range m.disk {
			if s.files.includes(c) {
				return true
			}
		}
	}
	return false
}

// audit checks that the disks have all that was written, and that no person has deleted.
func (w *world) audit() {
	for _, c := range w.ledger.kept {
		if !w.isOnDisk(c) {
			w.violate(losesNothing, "no disk has %v", c)
		}
	}
}
