package proxy

import (
	"net/http"
	"slices"
	"strconv"

	"skein/manager/api/route"
)

// errNoSuchTask answers a test request for a version that is not in this node's rotation.
var errNoSuchTask = &refusal{http.StatusServiceUnavailable, "the service has no ready task of that version"}

// askedRevisions returns the revisions that a test request is for; nil if any task may answer.
func (x *exchange) askedRevisions() (revisions []uint64) {
	const maxRevisions = 64
	values := x.in.Header[route.TestRevisionHeader]
	if len(values) == 0 || !x.isTest() {
		return nil
	}
	for _, value := range values[:min(len(values), maxRevisions)] {
		revision, _ := strconv.ParseUint(value, 10, 64) // no task has revision 0
		revisions = append(revisions, revision)
	}
	return revisions
}

// pickRevision chooses a task of the given revisions that was not tried; nil if there is none. Anybody can send a test request, so it
// never reaches a side of a canary that gets no clients.
func (to *target) pickRevision(revisions []uint64, tried []*backend, trial trial) *backend {
	ready := to.rotation.Load()
	pools := []*pool{&ready.rest, &ready.canary}
	switch split := to.service.Split; {
	case split == nil, split.Recall:
	case split.Percent == 0:
		pools = pools[:1]
	case split.Percent == 100:
		pools = pools[1:]
	}
	for _, p := range pools {
		if b := p.pick(choice{tried: tried, trial: trial, only: revisions}); b != nil {
			return b
		}
	}
	return nil
}

func (c *choice) excludes(revision uint64) bool {
	return revision < c.oldest || c.only != nil && !slices.Contains(c.only, revision)
}
