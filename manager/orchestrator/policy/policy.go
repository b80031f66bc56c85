// Package policy is the rollout policy. Decide says whether a rolling update may begin a task, which old tasks it keeps, whether it is
// complete, and why it waits. The orchestrator counts the slots, asks again after each change, and carries the answer out.
//
// Whether a version is bad is no question of this package. Crashes are counted by the orchestrator, and HTTP errors by package answers,
// which acts through updatestate.Rules.
package policy

import (
	"slices"

	"skein/manager/api/specdefault"
	"skein/manager/store/updatestate"
)

// MaxProofTime is the part of the monitor time that proves a task. A version that opens its port and then fails would otherwise have
// replaced every replica by the time that its first task shows it. It is 5 s, a running time that nodes confirm whatever the spec says.
const MaxProofTime = specdefault.Monitor

// Phase is where an update stands.
type Phase int

// The phases.
const (
	Idle Phase = iota // there is none, or its rollback is paused
	Updating
	RollingBack
	PausedForTasks     // too many new tasks have failed
	PausedForResponses // the tasks run, and the judge of HTTP responses has failed them
)

// Update is the settings in force, which in a rollback are those of rollback_config.
type Update struct {
	Phase Phase
	// Revision is that of the service with which the update began.
	Revision uint64
	// Parallelism is how many slots it replaces at once; 0: all.
	Parallelism uint64
	// StartsFirst is the order start-first, if the service's data allows it.
	StartsFirst bool
	// SharesNodes says that no host port or limit per node keeps a new task from running beside an old one.
	SharesNodes bool
	// IgnoresFailures is failure_action: continue.
	IgnoresFailures bool
	// IsRouted says that a route leads to the service.
	IsRouted bool
}

// MayGoFaster reports whether updatestate.Pace has an effect. It has where more tasks at once cost no capacity.
func (u Update) MayGoFaster() bool { return u.Parallelism == 1 && u.StartsFirst && u.SharesNodes }

// Slots counts the places of a service's replicas. A slot may count in several fields. A task is up, and serves, once its node reports
// it as ready, and its running time counts from then.
type Slots struct {
	Outdated int // the update has yet to begin them
	Begun    int // it has made their new task

	Starting int // begun, and not yet up
	Delaying int // up for less than update_config.delay
	Coming   int // Starting, or about to get another task for a lost one
	Failed   int // a new task has ended within its monitor time

	Proven  int // a new task has run for its monitor time or MaxProofTime, whichever is shorter
	Watched int // a new task has yet to pass its whole monitor time
	Passed  int // one has

	Serving    int // a task of any version serves
	ServingOld int
	ServingNew int // and has not failed there

	NeedRoom int // the new task fits on no node
	Stranded int // they have no node, through no fault of the update, or another database server has their directory

	Broken        int // Outdated, and nothing is lost by beginning them, so they go first
	OnTrial       int // an earlier attempt at this version has reached them, and they have yet to show that it works
	PassedEarlier int // a task of such an attempt serves, and has passed its whole monitor time

	Absent  int // of a global service: their node is down or silent
	Present int // a task has run there, and the update can reach them

	Wanting int // they have a task, or are going to get one
	HasRun  int // a task of this version has run there, whichever attempt made it
}

// Decision is what an update may do now.
type Decision struct {
	// MayBegin lets one more outdated slot get its new task. If the order is stop-first, that stops the slot's old task.
	MayBegin bool
	Keep     Keep
	Complete bool
	// Wait is why an update in progress neither begins a slot nor is complete.
	Wait Wait
}

// Keep says which old tasks stay although their successors serve.
type Keep struct {
	All  bool // all that are healthy
	Last bool // whichever is left when the others have gone, as a fallback
	// InPlaceOfNew is for a paused update: where both versions run in a slot, the new task ends and the good old one stays.
	InPlaceOfNew bool
}

// Decide is a pure function.
func Decide(update Update, rules updatestate.Rules, slots Slots) Decision {
	s := situation{update, rules, slots}

	switch update.Phase {
	case Idle:
		return Decision{}
	case PausedForTasks:
		return Decision{Keep: Keep{InPlaceOfNew: slots.Passed == 0}}
	case PausedForResponses:
		return Decision{Keep: Keep{InPlaceOfNew: true}}
	case RollingBack:
		s.rules = updatestate.Rules{} // They are about the version that is going away.
	}

	d := Decision{Keep: s.keep()}
	if slots.Outdated > 0 {
		d.Wait = s.waitToBegin()
		d.MayBegin = d.Wait == NoWait
	} else {
		d.Wait = s.waitToComplete()
		d.Complete = d.Wait == NoWait
	}
	return d
}

type situation struct {
	update Update
	rules  updatestate.Rules
	slots  Slots
}

// waitForProof returns NoWait once the old capacity may go.
func (s situation) waitForProof() Wait {
	switch {
	case s.update.Phase == RollingBack, s.update.IgnoresFailures, s.slots.ServingOld == 0:
		return NoWait // The version has worked before, nothing would follow from a failure, or there is no capacity to lose.
	case s.slots.Proven == 0:
		return ForProof
	case s.rules.Hold == updatestate.HoldCapacity:
		return ForResponses
	}
	return NoWait
}

func (s situation) keep() Keep {
	hasPassed := s.slots.Passed+s.slots.PassedEarlier > 0 && s.rules.Hold == updatestate.NoHold

	return Keep{
		// A new task that fits nowhere may need the room of an old one.
		All:  s.update.StartsFirst && s.waitForProof() != NoWait && s.slots.NeedRoom == 0,
		Last: s.hasFallback() && !hasPassed,
	}
}

func (s situation) hasFallback() bool { return s.update.StartsFirst && s.rules.KeepsFallback }

func (s situation) waitToBegin() Wait {
	// A recall of earlier revisions does not stop the update that replaces them.
	if recalled := s.rules.RecalledRevisions(); len(recalled) > 0 && slices.Max(recalled) >= s.update.Revision {
		return ForResponses
	}

	switch {
	case s.awaitsTrial() && s.slots.Broken == 0:
		return ForProof
	case s.update.Parallelism == 0:
		return NoWait
	case uint64(s.slots.Starting) >= s.batch():
		return ForStart
	case uint64(s.slots.Starting+s.slots.Delaying) >= s.batch():
		return ForDelay
	case uint64(s.slots.Starting+s.slots.ServingNew) >= s.firstBatch():
		// A tolerated failure or a dead node fills no place of the first batch, or the update would wait for ever.
		return s.waitForProof()
	}
	return NoWait
}

func (s situation) awaitsTrial() bool { return s.slots.OnTrial > 0 && !s.update.IgnoresFailures }

// firstBatch is how many slots may have a new task before the proof.
func (s situation) firstBatch() uint64 {
	// Both old tasks of a pair stay anyway, so the second slot begins as soon as the first is up,
	// and the deploy takes one monitor time instead of two.
	// That needs a route: without one, versions can be compared only while some slot is still old.
	isPair := s.slots.Begun+s.slots.Outdated == 2
	if isPair && s.update.IsRouted && s.rules.Pace.LeftToSkein && s.update.MayGoFaster() {
		return 2
	}
	return s.update.Parallelism
}

// batch is how many slots may be starting at once. Where it grows, each slot that is up lets one more begin.
func (s situation) batch() uint64 {
	grows := s.rules.Pace.LargestBatch > 0 && s.update.MayGoFaster() && s.slots.Passed > 0 && s.slots.Failed == 0
	if !grows {
		return s.update.Parallelism
	}

	up := max(0, s.slots.Begun-s.slots.Coming)
	return min(s.rules.Pace.LargestBatch, uint64(1+up))
}

func (s situation) waitToComplete() Wait {
	switch {
	case s.slots.Coming > 0:
		return ForStart
	case s.awaitsTrial():
		return ForMonitor
	case s.slots.Watched > 0 && (!s.update.IgnoresFailures || s.hasFallback()):
		return ForMonitor // If failures are ignored, only a fallback depends on the outcome.
	case s.slots.Passed > 0 && s.rules.Hold != updatestate.NoHold:
		return ForResponses
	case s.slots.Stranded > 0 && s.slots.Serving == 0:
		return ForNode // Nothing shows that this version runs.
	case s.slots.Absent > 0 && s.slots.Present == 0 && s.update.Phase == Updating:
		return ForNode
	case s.awaitsFirstRun():
		return ForStart
	}
	return NoWait
}

// awaitsFirstRun reports whether the version has yet to run anywhere. That no slot is busy does not show that it has: the update does not
// wait for added slots, nor for a task of an earlier attempt on a faulty node. Once complete, the version would be a rollback's target.
func (s situation) awaitsFirstRun() bool {
	// A rollback's version has run before. One whose failures are tolerated may never run, and its update must end all the same.
	if s.update.Phase == RollingBack || s.update.IgnoresFailures || s.slots.Failed > 0 {
		return false
	}
	return s.slots.Wanting > 0 && s.slots.HasRun == 0
}
