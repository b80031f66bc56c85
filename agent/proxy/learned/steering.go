package learned

import (
	"math"
	"time"
)

const (
	// shortestQueue is the least time that the limit lets requests wait inside the app.
	shortestQueue = time.Second
	// maxStep is the largest factor by which one round changes the places.
	maxStep = 2.0
	// Once the places have been too many, they grow by at most carefulStep for carefulRounds rounds. The first pages of a new task meet
	// idle workers. Without this, each task of a rollout would double the places of all, and the site would collapse again.
	carefulStep   = 1.25
	carefulRounds = 3
	// floorRounds late rounds in a row with a single place show that the app itself is slow. One such round may only show the queue
	// that other nodes have made. Nodes that took it for normal would raise each other's targets, until the site collapsed again.
	floorRounds = 3
	// confirmingRounds with a queue show that places which were taken over from the other side suit this one. The first does not: its
	// fastest page has met an idle task.
	confirmingRounds = 2
)

// steering moves the places of one side so that the app keeps a short queue. Then no worker is idle, however many there are, and nodes
// need no agreement: each sees the same queue.
type steering struct {
	places   float64       // at each task; at least 1
	unqueued time.Duration // the fastest page without a queue, as far as that is known

	round     sample // of the requests that were sent since the places last changed
	isDrained bool   // a request with a place was served, so the app has worked off the backlog of its collapse

	carefulRounds int // what is left of them

	lateRounds       int           // in a row, with a single place
	fastestLateRound time.Duration // of those

	unconfirmedRounds int    // what is left of confirmingRounds; 0: the places are this side's own
	latest            sample // of all pages, whenever they were sent

	lastWaited time.Time
	lastPage   time.Time // zero: there was none
}

// newSteering starts with a single place. More would slow down the work on the backlog, above all with several nodes.
func newSteering(now time.Time) steering {
	return steering{places: 1, unqueued: LongestPlace, round: sample{began: now}, lastWaited: now}
}

func (s *steering) servesPages(now time.Time) bool { return now.Sub(s.lastPage) <= idleAfter }

// follow takes over what another side has learned.
func (s *steering) follow(now time.Time, other *steering) {
	s.places = other.places
	s.unqueued = other.unqueued
	s.isDrained = other.isDrained
	s.carefulRounds = other.carefulRounds
	s.round = sample{began: now}
	s.lateRounds = 0

	s.unconfirmedRounds = confirmingRounds
	s.latest = sample{began: now}
}

// isSwamped reports whether the places are far too many. A version that is eight times slower gets new requests faster than it serves
// them, since places are freed after LongestPlace. Rounds wait behind that backlog, and would never catch up.
func (s *steering) isSwamped(now time.Time, took time.Duration) bool {
	areOwn := s.unconfirmedRounds == 0
	isAtFloor := !s.isDrained || s.places < 2
	if areOwn && isAtFloor || !s.latest.add(now, took) {
		return false
	}

	fastest := s.latest.fastest
	s.latest = sample{began: now}

	// A side's own places swing, and rounds mend a short swing at less cost than a new start.
	longest := LongestPlace
	if areOwn {
		longest *= 2
	}
	return fastest > max(longest, 2*s.target())
}

// target is the wanted time of the fastest page.
func (s *steering) target() time.Duration { return max(late, s.unqueued+shortestQueue) }

// addPage takes in a page that had a place. It reports whether the app is too slow for a limit to help, even without a queue.
func (s *steering) addPage(now, began time.Time) (isSlowByItself bool) {
	if s.isSwamped(now, now.Sub(began)) {
		*s = newSteering(now)
	}

	s.lastPage = now
	if began.Before(s.round.began) {
		return false // It shows the effect of an earlier number of places.
	}

	// The first page has waited behind the backlog, and its time says nothing about the places.
	if !s.isDrained {
		s.isDrained = true
		s.round = sample{began: now}
		return false
	}

	if !s.round.add(now, now.Sub(began)) {
		return false
	}
	round := s.round
	s.round = sample{began: now}
	return s.endRound(round)
}

func (s *steering) endRound(round sample) (isSlowByItself bool) {
	s.unqueued = min(s.unqueued, round.fastest)
	target := s.target()

	hadQueue := s.lastWaited.After(round.began)
	if hadQueue && s.unconfirmedRounds > 0 {
		s.unconfirmedRounds--
	}

	if isLateAtFloor := s.places < 2 && round.fastest > target; !isLateAtFloor {
		s.lateRounds = 0
	} else if s.addLateRound(round.fastest) {
		s.unqueued = s.fastestLateRound
		return s.unqueued > LongestPlace
	}

	// With pages of 0.4 s, the wanted queue is 1.6 s. If the fastest page took 0.8 s, the queue is a quarter of that, and the places
	// double. The root keeps several nodes from overshooting together.
	wantedQueue := target - s.unqueued
	queue := round.fastest - s.unqueued + time.Nanosecond
	factor := math.Sqrt(float64(wantedQueue) / float64(queue))
	factor = min(max(factor, 1/maxStep), maxStep)

	// Places that nobody needs would grow without end, and be no limit at the next spike.
	if factor < 1 || hadQueue {
		s.step(factor)
	}
	return false
}

func (s *steering) step(factor float64) {
	switch {
	case factor < 1 && s.places >= 2:
		s.carefulRounds = carefulRounds
	case factor > carefulStep && s.carefulRounds > 0:
		s.carefulRounds--
		factor = carefulStep
	}
	s.places = max(1, s.places*factor)
}

// addLateRound reports whether there have been floorRounds of them, and then counts anew.
func (s *steering) addLateRound(fastest time.Duration) bool {
	if s.lateRounds == 0 || fastest < s.fastestLateRound {
		s.fastestLateRound = fastest
	}

	s.lateRounds++
	if s.lateRounds < floorRounds {
		return false
	}
	s.lateRounds = 0
	return true
}
