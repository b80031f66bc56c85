package ledger

import (
	"skein/manager/api/rollout"
	"skein/manager/api/route"
	"skein/manager/store"
)

// WithTestedRoutes returns those of some services that have routes in the revision, and are not exempt from tests.
func (r Revision) WithTestedRoutes(services []string) (tested []string) {
	for _, name := range services {
		spec := r.Services[name].Spec
		if spec != nil && route.IsRouted(spec) && rollout.ComparesAnswers(spec.Labels) {
			tested = append(tested, name)
		}
	}
	return tested
}

// LastRouteTest returns the newest deploy up to a revision that has a verdict on new routes; nil if there is none.
func LastRouteTest(tx store.ReadTx, stack string, upTo uint64) *Record {
	for _, rec := range History(tx, stack) {
		if rec != nil && rec.Revision <= upTo && rec.NewRoutes != nil {
			return rec
		}
	}
	return nil
}
