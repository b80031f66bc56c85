// This file interrupts a command at one of its steps.

package data

import (
	"context"
	"fmt"
	"time"

	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
)

// A stage is a moment between two steps of a command.
type stage string

const (
	planned        stage = "after the plan"
	copied         stage = "after the copy"
	lookedFor      stage = "after the node has reported the spare"
	checked        stage = "before the decision"
	decided        stage = "after the decision"
	writersEnded   stage = "before the renames"
	betweenRenames stage = "between the renames"
	switchedIn     stage = "after the renames"
	stamped        stage = "before the source goes"
	deleted        stage = "after the deletion"
)

// An interruption is what happens at a stage.
type interruption string

const (
	callerGivesUp  interruption = "the caller gives up"
	leaderChanges  interruption = "the leader changes"
	daemonDies     interruption = "the daemon dies"
	machineDies    interruption = "the machine dies"
	nodeIsCutOff   interruption = "the node is cut off"
	deployBegins   interruption = "a deploy begins"
	stateIsSaved   interruption = "the state is backed up"
	stateIsRewound interruption = "the state is recovered"
	disaster       interruption = "the machine dies and the state is recovered"
)

var (
	interruptions           = []interruption{callerGivesUp, leaderChanges, daemonDies, machineDies, nodeIsCutOff, deployBegins}
	interruptionsOfRecovery = []interruption{stateIsSaved, stateIsRewound, disaster}
)

// breakpoint is the stage at which the running command is to be interrupted.
type breakpoint struct {
	at      stage
	reached chan struct{}
}

// reach holds its caller at a breakpoint until the interruption has begun. The caller does not have the lock.
func (w *world) reach(at stage) {
	var hit *breakpoint
	w.locked(func() {
		if w.breakpoint != nil && w.breakpoint.at == at {
			hit = w.breakpoint
			w.breakpoint = nil
		}
	})
	if hit != nil {
		close(hit.reached)
		time.Sleep(time.Microsecond) // Virtual time passes only when all others wait.
	}
}

// stagesAround tells how far the leader has got by what it asks of a node.
func stagesAround(r *volumepb.RefreshRequest) (before, after stage) {
	switch {
	case r.Check != nil:
		return "", checked
	case r.Name != "":
		return "", lookedFor
	}
	return decided, ""
}

// commandTimeout is when a person stops waiting for an answer.
const commandTimeout = time.Minute

// run gives a command that concerns a machine, and interrupts three of four. The command must not draw from w.users.
func (s *site) run(name command, on *machine, do func(context.Context) error) error {
	ctx, giveUp := context.WithTimeout(s.ctx, commandTimeout)
	defer giveUp()
	point := &breakpoint{at: pick(s.people, stagesOf[name]...), reached: make(chan struct{})}
	how := pick(s.people, interruptions...)
	if s.mayRecover() && s.users.IntN(3) == 0 {
		how = pick(s.people, interruptionsOfRecovery...)
	}
	if s.users.IntN(4) > 0 {
		s.locked(func() { s.breakpoint = point })
	}
	defer s.locked(func() { s.breakpoint = nil })
	s.said(nil, "%s begins on %s", name, on.host)
	done := make(chan error, 1)
	go func() { done <- do(ctx) }()
	select {
	case err := <-done:
		return err
	case <-point.reached:
	}
	s.locked(func() {
		s.note("%s: %s", point.at, how)
		s.counts[string(how)]++
		s.counts[interruptedAt(name, point.at)]++
		s.counts[interruptedBy(name, point.at, how)]++
	})
	s.interrupt(how, on, giveUp)
	return <-done
}

func interruptedAt(name command, at stage) string { return fmt.Sprintf("%s, %s", name, at) }

func interruptedBy(name command, at stage, how interruption) string {
	return fmt.Sprintf("%s: %s", interruptedAt(name, at), how)
}

func (s *site) interrupt(how interruption, on *machine, giveUp func()) {
	// The longer time is enough for a failover.
	length := time.Second + pick(s.people, s.upTo(10*time.Second), s.upTo(2*leaseTime))
	var err error
	switch how {
	case callerGivesUp:
		giveUp()
	case leaderChanges:
		err = s.changeLeader()
	case daemonDies, machineDies:
		on.stop(how == machineDies)
		time.Sleep(length)
		on.start()
	case nodeIsCutOff:
		s.locked(func() { on.cutFor(length) })
	case deployBegins:
		err = s.upgrade()
	case stateIsSaved:
		err = s.backUp()
	case stateIsRewound:
		err = s.recoverState()
	case disaster:
		on.stop(true)
		err = s.recoverState()
		time.Sleep(length)
		on.start()
	}
	s.said(err, "%s", how)
}

// atLeader calls f with the leader of the moment. Its context ends with that leader's term.
func (w *world) atLeader(ctx context.Context, f func(context.Context, *term) error) error {
	var t *term
	w.locked(func() { t = w.term })
	if t == nil || ctx.Err() != nil {
		return errAway
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(t.ctx, cancel)()
	if err := f(ctx, t); err != nil {
		return err
	}
	return ctx.Err() // The answer is lost.
}

// askVolumes calls one of the routes of "skein volume".
func (w *world) askVolumes(ctx context.Context, verb string, r volume.Request) (out volume.Outcome, err error) {
	err = w.atLeader(ctx, func(ctx context.Context, t *term) error {
		answer, err := t.routes["POST "+volume.Path+"/"+verb](ctx, feature.Request{Body: encode(r)})
		if outcome, is := answer.(volume.Outcome); is {
			out = outcome
		}
		return err
	})
	return out, err
}
