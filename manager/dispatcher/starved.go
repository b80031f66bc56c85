package dispatcher

import "time"

const (
	// starvedFrom is how late a turn of the wheel must be for this process to count as starved.
	starvedFrom = heartbeat / 4
	// doubtBound is the silence after which a node is judged even by a leader that has no time.
	doubtBound = 45 * time.Second
)

// starvation is the time that this process has lost. Beats may lie unread meanwhile, so it cannot say who was silent.
type starvation struct {
	due   time.Time // of the wheel's next turn
	until time.Time // when it has run undisturbed for long enough
}

// note is called at each turn.
func (s *starvation) note(now time.Time) {
	if late := now.Sub(s.due); late > starvedFrom {
		s.until = now.Add(min(lease, max(0, s.until.Sub(now))+heartbeat+late))
	}
}

func (s *starvation) lasts(now time.Time) bool {
	return now.Before(s.until) || now.Sub(s.due) > starvedFrom
}

// doubts reports whether the silence of a node may be the leader's fault. That of its own node always may: the judge runs there.
func (d *Dispatcher) doubts(n *node, now time.Time) bool {
	return (n.id == d.cfg.NodeID || d.starved.lasts(now)) && d.silence(n, now) < doubtBound
}
