package autoscale

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/api/load"
	"skein/manager/api/route"
	"skein/manager/headroom"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/store/decision"
)

const (
	// tolerance is how far above its target a signal may be. Replicas go only if the rest stays at or below it, and the gap prevents flapping.
	tolerance = load.Tolerance
	// stepPause lets one step up show in the signals before the next.
	stepPause = 10 * time.Second
	// minStep is how many replicas one step may add where doubling adds fewer.
	minStep = 4
	// stableAfter is how long a task must have run before the cool-down to zero begins.
	stableAfter = 5 * time.Second
)

// scaler chooses the replicas of one revision of a service.
type scaler struct {
	load.Autoscale
	labels  map[string]string
	routed  bool
	traffic route.Traffic
	metric  metricPoll

	readings []reading
	overload overload
	needs    needs
	trial    trial
	lastUp   stepUp
	chosen   int // in the last round

	step     *step  // of this round, until the round has taken it
	shortage string // why the last step did not fit into memory
}

// step is a change of the replicas.
type step struct {
	svc      *store.Service
	version  uint64 // of the document in adjusted.Scales
	from, to int
	reason   string
}

// takeStep returns the changes for the step of this round, if there is one. It asks the nodes, so it must run outside a view.
func (s *scaler) takeStep(ctx context.Context, meter *headroom.Meter, now time.Time) []*api.Change {
	next := s.step
	if next == nil {
		return nil
	}
	s.step = nil

	s.shortage = meter.ScaleWarning(ctx, next.svc.Id, next.to-next.from)
	return scaleTo(next.svc, next.version, next.from, next.to, s.withShortage(next.reason), now)
}

func (s *scaler) withShortage(reason string) string {
	if s.shortage == "" {
		return reason
	}
	return reason + "; warning of the last scale-up: " + s.shortage
}

// needs gives the most replicas that were needed within the cool-down. Later entries have fewer.
type needs []need

type need struct {
	replicas int
	at       time.Time
}

func (q *needs) add(replicas int, now time.Time, cooldown time.Duration) (most need) {
	list := *q
	for len(list) > 0 && list[len(list)-1].replicas <= replicas {
		list = list[:len(list)-1]
	}
	for len(list) > 0 && now.Sub(list[0].at) >= cooldown {
		list = list[1:]
	}
	*q = append(list, need{replicas, now})
	return (*q)[0]
}

// roundUp forgives the last digits of a float, and bounds what a metric can claim.
func roundUp(replicas float64) int { return int(math.Ceil(min(replicas, 1e9) * (1 - 1e-9))) }

func (s *scaler) decide(tx store.ReadTx, o *observation) (*load.Scaling, []*api.Change) {
	doc, have := adjusted.Scales.Get(tx, o.svc.Id), adjusted.Replicas(tx, o.svc)
	signals := s.signals(o, have)
	least, most, open := s.BoundsAt(o.now)
	want, reason := s.choose(o, signals, have, doc.Value.Time)

	verdict := s.followTrial(tx, o, have)
	reason = joinReasons(verdict, reason)
	want, reason = s.trial.ceiling.limit(o, signals, have, want, reason)

	if bounded := max(least, min(want, most)); bounded != want {
		bound := fmt.Sprintf("min is %d", least)
		if bounded < want {
			bound = fmt.Sprintf("max is %d", most)
		}
		if bounded != s.Min && bounded > want || bounded != s.Max && bounded < want {
			bound += " by the schedule " + strings.Join(open, " and ")
		}
		want, reason = bounded, bound+"; "+reason
	}
	if o.frozen {
		want, reason = have, fmt.Sprintf("frozen; it would have %d: %s", want, reason)
	}
	// The numbers that a growing step passes last too short to be measured.
	isGrowing := want <= s.lastUp.to && o.now.After(s.lastUp.began) && o.now.Sub(s.lastUp.began) < stepPause
	if want > have && have > 0 && !isGrowing && s.hasTrials() {
		s.trial.stepUpFrom(have, o.now)
	}

	s.chosen = want
	status := &load.Scaling{Replicas: want, Running: len(o.running), Min: least, Max: most, Reason: s.withShortage(reason), Changed: doc.Value.Time}
	if s.trial.ceiling.isConfirmed() {
		status.Ceiling = s.trial.ceiling.replicas
	}
	for _, sig := range signals {
		sig.Replicas = roundUp(sig.least)
		status.Signals = append(status.Signals, sig.Signal)
	}
	switch {
	case want != have:
		status.Changed = o.now
		status.Reason = reason
		s.step = &step{svc: o.svc, version: doc.Version, from: have, to: want, reason: reason}
	case doc.Version == 0 || doc.Value.Replicas != have: // by a person's new bounds or revision
		kept := adjusted.Scale{Replicas: have, Revision: o.svc.Revision, Time: doc.Value.Time}
		return status, []*api.Change{adjusted.Scales.Expect(o.svc.Id, doc.Version), adjusted.Scales.Put(o.svc.Id, kept)}
	}
	return status, nil
}

// choose returns the replicas that the signals ask for, whatever the bounds are.
func (s *scaler) choose(o *observation, signals []signal, have int, changed time.Time) (int, string) {
	top, enough, missing := signal{Signal: load.Signal{Text: "it follows its bounds and schedule alone"}}, 0, ""
	for i, sig := range signals {
		if i == 0 || sig.least > top.least {
			top = sig
		}
		enough, missing = max(enough, roundUp(sig.most)), cmp.Or(missing, sig.Missing)
	}
	if have > 0 && !slices.ContainsFunc(o.running, func(t runningTask) bool { return t.age >= stableAfter }) {
		enough, missing = max(enough, 1), cmp.Or(missing, "no task has kept running yet") // at zero, a version that fails would look healthy
	}
	if len(s.needs) == 0 || have > s.chosen || o.updating { // a new leader or revision knows nothing of the time before
		s.needs.add(have, o.now, s.Cooldown)
	}
	if top.least > float64(have)*tolerance {
		if want := s.stepTowards(top, have, changed, o.now); want > have {
			s.needs.add(want, o.now, s.Cooldown)
			return want, top.Text
		}
	}
	least, _, _ := s.BoundsAt(o.now)
	peak := s.needs.add(min(enough, have), o.now, s.Cooldown)
	switch {
	case peak.replicas < have && (len(signals) == 0 || have == least):
		return peak.replicas, top.Text
	case peak.replicas < have:
		return peak.replicas, fmt.Sprintf("no more were needed for %v; %s", s.Cooldown, top.Text)
	case o.updating:
		return have, "no replica is removed during an update; " + top.Text
	case enough < have && have > least:
		return have, fmt.Sprintf("cooling down for another %v: %s", peak.at.Add(s.Cooldown).Sub(o.now).Round(time.Second), top.Text)
	case missing != "":
		return have, fmt.Sprintf("data is missing (%s); %s", missing, top.Text)
	}
	return have, top.Text
}

// stepUp is the last time that replicas were added.
type stepUp struct {
	began    time.Time
	to, most int
}

// stepTowards returns as many replicas as may be had now, for a signal that asks for more than there are.
func (s *scaler) stepTowards(sig signal, have int, changed, now time.Time) int {
	// A step in the first seconds of a spike goes by a mean that is mostly from before it. The demand of visitors who are kept out does
	// not depend on the replicas, so such a step can grow to its full size without waiting for its effect.
	mayGrow := sig.keepsVisitorsOut && s.lastUp.to == have
	if mayGrow {
		changed = s.lastUp.began
	}

	switch {
	case have == 0 || now.Sub(changed).Abs() >= stepPause:
		s.lastUp = stepUp{began: now, most: max(2*have, have+minStep)}
	case !mayGrow:
		return have
	}

	s.lastUp.to = min(roundUp(sig.least), s.lastUp.most)
	return s.lastUp.to
}

func scaleTo(svc *store.Service, version uint64, from, to int, reason string, now time.Time) []*api.Change {
	return []*api.Change{
		adjusted.Scales.Expect(svc.Id, version),
		adjusted.Scales.Put(svc.Id, adjusted.Scale{Replicas: to, Revision: svc.Revision, Time: now.UTC()}),
		decision.Record(decision.About(svc, now, "scale", fmt.Sprintf("replicas %d to %d: %s", from, to, reason))),
	}
}
