// This file judges what becomes of the database's writes. It goes by the containers and the disks, and knows nothing of the cluster's records.

package data

import (
	"context"
	"log/slog"
	"slices"
	"time"

	"skein/manager/feature"
)

const (
	keepsNewest = "nothing removes the newest point as a side effect"
	statesLoss  = "no loss is understated"
	savesWrites = "no write is lost that could have been saved"
)

// writes is where the database's writes are. A container writes all the time while it runs.
type writes struct {
	writers map[*files][]*container
	// origins has the standby copy that some files were made of.
	origins map[*files]*standby
	// givenUp are the files that a person has removed or replaced, though a dead machine may still have them.
	givenUp []*files
	spares  []*standby
	// overruled is set while a person chooses other data, or accepts a second writer.
	overruled bool
}

func (w *writes) startsOn(f *files, c *container) {
	if w.writers == nil {
		w.writers = map[*files][]*container{}
	}
	w.writers[f] = append(w.writers[f], c)
	w.givenUp = slices.DeleteFunc(w.givenUp, func(other *files) bool { return other == f && !w.overruled })
}

func (w *writes) continues(f *files, origin *standby) {
	if w.origins == nil {
		w.origins = map[*files]*standby{}
	}
	w.origins[f] = origin
}

// missingFrom returns the span of writes that were made to the source of a standby copy after that was taken.
func (w *writes) missingFrom(s *standby) (span time.Duration) {
	for _, c := range w.writers[s.of] {
		end := c.endedAt
		if c.running {
			end = time.Now()
		}
		span = max(span, end.Sub(s.taken))
	}
	return span
}

// contains reports whether some files are the source of a standby copy, or were made of it by moves and failovers.
func (w *writes) contains(f *files, s *standby) bool {
	for f != s.of {
		if w.origins[f] == nil {
			return false
		}
		f = w.origins[f].of
	}
	return true
}

// isSuperseded reports whether a spare or the standby copy of another machine has all writes of a machine's standby copy.
func (w *world) isSuperseded(on *machine) bool {
	others := slices.Clone(w.writes.spares)
	for _, m := range w.machines {
		if m != on && m.standby != nil && m.standby.time != 0 {
			others = append(others, m.standby)
		}
	}
	return slices.ContainsFunc(others, func(other *standby) bool {
		return w.writes.contains(other.of, on.standby) && !other.taken.Before(on.standby.taken)
	})
}

// hasPointToLose reports whether a machine has a whole standby copy that nothing supersedes. A restored state is excused: it may not know
// the copy, and the node's own guard against that is not modelled.
func (w *world) hasPointToLose(m *machine) bool {
	return m.standby != nil && m.standby.time != 0 && w.counts["restore"] == 0 && !w.drilling && !w.isSuperseded(m)
}

// judgeOverwrite runs before a round replaces the standby copy of a machine. The caller has the lock.
func (w *world) judgeOverwrite(m *machine, next *standby) {
	if w.hasPointToLose(m) && !w.writes.contains(next.of, m.standby) {
		w.violate(keepsNewest, "%s: the copy of #%d is overwritten with #%d", m.host, m.standby.of.serial, next.of.serial)
	}
}

// judgeDeletion runs before the standby copy of a machine is deleted. The caller has the lock.
func (w *world) judgeDeletion(m *machine) {
	if !w.hasPointToLose(m) {
		return
	}
	for _, other := range w.machines {
		own := other.disk[soloVolume]
		if own != nil && w.writes.contains(own.files, m.standby) && !slices.Contains(w.writes.givenUp, own.files) {
			return
		}
	}
	w.violate(keepsNewest, "%s: the copy of #%d is deleted, and its source is gone", m.host, m.standby.of.serial)
}

// judgingLosses returns an environment whose log checks the loss that each failover states.
func (w *world) judgingLosses(env feature.Env) feature.Env {
	env.Log = slog.New(lossJudge{slog.DiscardHandler, w})
	return env
}

type lossJudge struct {
	slog.Handler
	w *world
}

func (lossJudge) Enabled(context.Context, slog.Level) bool { return true }

func (j lossJudge) Handle(_ context.Context, r slog.Record) error {
	values := map[string]slog.Value{}
	for attr := range r.Attrs {
		values[attr.Key] = attr.Value
	}
	stated, isFailover := values["lost"]
	if !isFailover {
		return nil
	}
	j.w.locked(func() {
		for _, m := range j.w.machines {
			if m.host != values["to"].String() || m.standby == nil {
				continue
			}
			j.w.counts["losses judged"]++
			// The figure is worked out before its entry is in the log, and a writer without a lease goes on meanwhile.
			if lost := j.w.writes.missingFrom(m.standby); lost > stated.Duration()+inTransit {
				j.w.violate(statesLoss, "the failover to %s states %v, and loses %v", m.host, stated, lost)
			}
		}
	})
	return nil
}
