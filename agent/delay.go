package agent

import (
	"slices"
	"sync"
	"time"

	"skein/manager/api"
	"skein/manager/api/site"
)

// delayBeats is how many heartbeats make one measurement. The fastest counts: the others have waited for a processor.
const delayBeats = 5

// calmRounds is how many measurements in a row lower the delay. That of an overloaded node goes up and down, and each change costs an entry
// of the log and a new welcome.
const calmRounds = 6

// delayMeter measures the round trip to the leader by the heartbeats of one session.
type delayMeter struct {
	mu       sync.Mutex
	sequence uint64
	sent     time.Time
	trips    []time.Duration
	calm     int           // measurements in a row that were far below told
	told     time.Duration // to the managers
}

// beat returns the next heartbeat. It has the delay if that is far from what the managers know, since they write it to the log.
func (m *delayMeter) beat(now time.Time) *api.Heartbeat {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sequence, m.sent = m.sequence+1, now
	beat := &api.Heartbeat{Sequence: m.sequence}
	if len(m.trips) < delayBeats {
		return beat
	}
	delay := slices.Min(m.trips)
	m.trips = m.trips[:0]
	if m.calm++; delay >= m.told/2 {
		m.calm = 0
	}
	if delay > max(site.Near, m.told*3/2) || m.calm == calmRounds {
		if m.told, m.calm = delay, 0; delay < site.Near {
			m.told = 0
		}
		beat.Delay = &api.NodeDelay{Millis: uint32(m.told.Milliseconds())}
	}
	return beat
}

func (m *delayMeter) answered(reply *api.HeartbeatReply, now time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.sequence != 0 && reply.GetSequence() == m.sequence {
		m.trips = append(m.trips, now.Sub(m.sent))
	}
}

// firstPatience is that of a node which has never had a session, and may be anywhere.
const firstPatience = 2 * time.Second

// patience is how much longer than a near node this one waits for a manager: half of what the leader grants, so it can call again in time.
func (a *Agent) patience() time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.known.welcome == nil {
		return firstPatience
	}
	return site.Patience(a.known.welcome.Node.GetDelay().Duration()) / 2
}
