package proxy

import (
	"net/http"
	"slices"
	"strings"
)

// This file sends a stream to the task that has the fewest. Streams stay for hours, so taking turns would never fill a new replica.

// asksForStream goes by the request, since the task is chosen before there is a response.
func asksForStream(out *http.Request) bool {
	if out.Header["Upgrade"] != nil {
		return true
	}

	acceptsEvents := func(accept string) bool { return strings.Contains(accept, "text/event-stream") }
	return out.Method == http.MethodGet && slices.ContainsFunc(out.Header["Accept"], acceptsEvents)
}

// fewestStreams returns the task whose turn it is, unless a candidate of the same version has fewer streams from this node.
// The turn has decided version and site, so a deploy and a canary judge the same shares as with other requests.
func (to *target) fewestStreams(inTurn *backend, rules choice, isCandidate func(*backend) bool) *backend {
	side := to.poolOf(inTurn)
	tasks := side.backends
	if slices.Contains(side.near, inTurn) {
		tasks = side.near
	}

	// Ties go to the next in turn, or all nodes would choose the same task.
	first, _ := slices.BinarySearchFunc(tasks, inTurn, compareBackends)

	best := inTurn
	for i := range tasks {
		b := tasks[(first+i)%len(tasks)]
		if b.streams.Open() >= best.streams.Open() || !to.haveSameVersion(b, inTurn, rules.trial) {
			continue
		}

		// A task that fails has the fewest, so it gets only its own turns.
		fails := b.streams.LastBroke() || b.record.failures.Load() > 0
		if !fails && rules.admits(b) && isCandidate(b) {
			best = b
		}
	}
	return best
}

func anyTask(*backend) bool { return true }

func (to *target) haveSameVersion(a, b *backend, trial trial) bool {
	versions := to.service.FormerVersions
	return versions[a.revision] == versions[b.revision] && trial.covers(a) == trial.covers(b)
}

// openStreams returns this node's WebSockets and event streams of a service, by task.
func (p *Proxy) openStreams(serviceID string) map[string]int {
	p.mu.Lock()
	defer p.mu.Unlock()

	counts := map[string]int{}
	if set := p.builder.tasks[serviceID]; set != nil {
		for id, t := range set.byID {
			if open := t.streams.Open(); open > 0 {
				counts[id] = open
			}
		}
	}
	return counts
}
