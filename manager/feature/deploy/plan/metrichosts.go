package plan

import (
	"context"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/metrichost"
)

// checkMetricHosts looks at all services of a request together, since the one that a URL names may be new too.
// It may wait for a resolver, so it does not run on the copy, which other plans queue for.
func (m *Maker) checkMetricHosts(ctx context.Context, req *Request) error {
	if req.Intent == project.IntentRollback {
		return nil // It brings back what was deployed before.
	}

	var specs []*swarm.ServiceSpec
	for i := range req.Services {
		specs = append(specs, &req.Services[i].Spec)
	}
	return metrichost.Checker{Store: m.Store, LookupHost: m.LookupHost}.Check(ctx, specs...)
}
