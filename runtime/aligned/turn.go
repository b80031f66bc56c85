package aligned

import "time"

const (
	// groupSize is how many nodes share a turn. The last of them must get its answer within a few milliseconds, because a node measures its
	// distance from the leader by its heartbeats.
	groupSize = 16
	// The first two groups have the odd quarters of a second. An idle leader is awake for Raft then, and nodes do none of their checks.
	firstTurn  = 250 * time.Millisecond
	secondTurn = 750 * time.Millisecond
	// pairStride shifts each further pair of groups. It spreads them both over the seconds of a long period and within a second.
	pairStride = 1191 * time.Millisecond
)

// NextTurn returns the time until the node with this index should next send a periodic message to the leader: more than 0, at most period.
// A few nodes share each turn, so the leader serves them in one wake-up, and periods of whole seconds share it too. Clocks that differ
// only make that saving smaller.
func NextTurn(period time.Duration, nodeIndex uint32) time.Duration {
	group := nodeIndex / groupSize
	offset := firstTurn
	if group%2 == 1 {
		offset = secondTurn
	}
	offset += time.Duration(group/2) * pairStride
	return untilMultiple(time.Now().Add(-offset), period)
}
