package queue

// This file lets scripts and styles wait beyond their deadline, at no cost to the forms and API calls of their lane.
//
// A later deadline would not do. The oldest goes first, so a standing queue of scripts would keep all others from reaching the front in
// time. Nor can the others simply go first, or tabs that poll would keep every script out. So until its deadline a script waits like any
// request. Then it moves to a second list, which gets a place only if nobody in the first one can use it.
//
// That place is still taken when the next form arrives. To make up for it, each place that goes to overtime earns the lane a pass, with
// which one request without overtime goes ahead of the scripts.

// maxPasses keeps a long overload from saving up so many passes that API calls could later keep scripts out.
const maxPasses = 16

// beginOvertime reports whether a request whose time is over goes on waiting.
func (q *Queue) beginOvertime(w *waiter) bool {
	if w.Overtime <= 0 {
		return false
	}

	q.mu.Lock()
	defer q.mu.Unlock()

	// Time alone can make a task eligible, as when its ejection ends.
	q.dispatch()

	// Overtime has a bound of its own, so that it does not fill the lane.
	l := &q.lanes[w.Lane]
	hasLeft := w.element == nil
	if hasLeft || w.isInOvertime || l.overtime.Len() >= MaxWaiting {
		return false
	}

	l.waiting.Remove(w.element)
	w.isInOvertime = true
	w.element = l.insert(w)
	return true
}

// usePasses offers places to the requests without overtime. Only one that gets ahead of another uses up a pass.
func (q *Queue) usePasses(l *lane) {
	isOvertaking := false
	for e := l.waiting.Front(); e != nil && l.passes > 0 && !q.areAllBlocked(); {
		w := e.Value.(*waiter)
		e = e.Next()
		if w.Overtime > 0 {
			isOvertaking = true
			continue
		}

		hasPlace := q.offer(w)
		if hasPlace && isOvertaking {
			l.passes--
		}
	}
}
