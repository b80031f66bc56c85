package dispatcher

import (
	"time"

	"skein/runtime/aligned"
)

// The wheel looks at each node when its lease may have ended. A beat only notes its time: nothing is moved or armed by it, and a turn costs
// the nodes of one slot.
const (
	wheelStep  = 100 * time.Millisecond
	wheelSlots = 64 // a turn of 6.4 s: a node with a later deadline is looked at earlier, and put back
)

type wheel struct {
	began   time.Time
	at      int  // step that was taken last
	resting bool // the next turn is more than a step away
	count   int  // nodes in it
	slots   [wheelSlots][]*node
}

// add has a node returned by the step of an instant, or by the next step; at most a turn ahead.
func (w *wheel) add(n *node, at time.Time) {
	step := int((at.Sub(w.began) + wheelStep - 1) / wheelStep)
	step = min(max(step, w.at+1), w.at+wheelSlots-1)
	w.slots[step%wheelSlots] = append(w.slots[step%wheelSlots], n)
	w.count++
}

// due takes the steps up to now and returns the nodes in them.
func (w *wheel) due(now time.Time) (out []*node) {
	for last := int(now.Sub(w.began) / wheelStep); w.at < last; {
		if last-w.at > wheelSlots {
			w.at = last - wheelSlots // all of it is due
		}
		w.at++
		slot := &w.slots[w.at%wheelSlots]
		w.count -= len(*slot)
		out = append(out, *slot...)
		clear(*slot)
		*slot = (*slot)[:0]
	}
	return out
}

// rest returns the time until the next turn. It skips empty steps, but so few that a rest is not taken for a stall.
func (w *wheel) rest() time.Duration {
	const longestRest = heartbeat / 2
	steps := 1
	for steps < int(longestRest/wheelStep) && len(w.slots[(w.at+steps)%wheelSlots]) == 0 {
		steps++
	}
	w.resting = steps > 1
	if steps == int(longestRest/wheelStep) {
		return aligned.Next(longestRest) // Nothing is due before, so the turn can share a wake-up.
	}
	return time.Duration(steps) * wheelStep
}
