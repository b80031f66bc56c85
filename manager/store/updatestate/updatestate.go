// Package updatestate holds what a deploy tells the orchestrator, placement and the dispatcher about the rolling updates of a service.
// None of it is part of the spec, so that an unchanged file still gives an empty plan. Only this package knows how it is stored.
package updatestate

import "skein/manager/api/route"

// Rules are those of one service. The zero value is an update as Docker's clients get it.
type Rules struct {
	// KeepsFallback lasts for a deploy. A start-first update then keeps its last old task running until a new one has passed its
	// monitor time. That task is out of rotation while its successor serves.
	KeepsFallback bool
	// Pace lasts for a deploy.
	Pace Pace
	// Forced lasts for a deploy with --force and for its rollback. Members of a set then do not wait for missing ones.
	Forced bool

	// Hold is what the judge of HTTP responses asks of the update.
	Hold Hold
	// Recall is the share of requests that a new version gets while it looks worse than the old one; nil otherwise. Meanwhile the
	// fallback is in rotation. The new tasks of a service without routes leave rotation.
	Recall *route.Split

	// DefaultOrder says that Skein has chosen start-first, and not the file. Where reservations leave no room for an extra task, the
	// update is stop-first. It outlasts the deploy, because rollbacks and rotations need the same room.
	DefaultOrder bool
	// OptionalOverlap says that the planner has made that choice, for a service that Docker and earlier releases update stop-first. Without
	// a route, it starts first only while it has several replicas, and only on nodes that have the memory for both tasks.
	OptionalOverlap bool
	// NamedStopFirst says that the file has "order: stop-first". A stored spec cannot tell, because managers and Docker's client fill
	// that in as the default. It counts only while the spec is stop-first.
	NamedStopFirst bool

	// RollsBack is the revision of an update by hand that is rolled back if it fails, although its spec says "pause". Managers fill
	// that in as the default, also where the service's file has left it open.
	RollsBack uint64

	// Undecodable is the error of a document that does not decode. Such a document keeps no old capacity, and recalls no revision.
	Undecodable error
}

// IsHeld reports whether the judge of HTTP responses asks anything.
func (r Rules) IsHeld() bool { return r.Hold != NoHold || r.Recall != nil }

// HasNotes reports whether there are rules that last as long as their service.
func (r Rules) HasNotes() bool { return r.DefaultOrder || r.NamedStopFirst || r.RollsBack != 0 }

// RecalledRevisions returns those of the version that looks worse.
func (r Rules) RecalledRevisions() []uint64 {
	if r.Recall == nil {
		return nil
	}
	return r.Recall.Revisions
}

// Hold is how far an update may go before its responses are judged.
type Hold int

// The holds, from the weakest to the strongest.
const (
	NoHold Hold = iota
	// HoldCompletion lets it advance. It does not complete, and keeps its fallback beyond the monitor time.
	HoldCompletion
	// HoldCapacity also keeps the rest of the old tasks.
	HoldCapacity
)

// Pace is how much faster than its parallelism an update may go.
type Pace struct {
	// LeftToSkein says that the file names neither parallelism nor delay.
	LeftToSkein bool
	// LargestBatch is how many slots it may come to replace at once; 0: batches do not grow.
	LargestBatch uint64
}
