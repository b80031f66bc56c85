package proxy

import (
	"slices"

	"skein/manager/api"
)

// trial knows the tasks of a service whose version is being judged by its answers. They get exactly their turns and are never ejected:
// a version whose sick tasks were spared would look healthy.
type trial struct {
	service    *service
	comparison *api.Comparison // nil: the leader has named none
}

func (p *Proxy) trialOf(s *service) trial {
	return trial{service: s, comparison: p.advice.Load().GetComparisons()[s.record.ServiceId]}
}

func (t trial) covers(b *backend) bool {
	switch s := t.service; {
	case s.Split != nil:
		return slices.Contains(s.Split.Revisions, b.revision)
	case t.comparison != nil:
		return !slices.Contains(t.comparison.OldRevisions, b.revision)
	default:
		// The table can be a second ahead of the advice.
		return s.Updating && !b.since.Before(s.updatingSince)
	}
}
