package machine

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/manager/api/endpoint"
	"skein/manager/api/memberset"
	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// checkMembers refuses the reboot of a node whose drain would wait for a missing member of a set. It reports whether the drain has to be
// forced, which it never has in a cluster without sets: that one may be too old to know how.
func (r *rebooting) checkMembers(ctx context.Context, c cluster, nodeID string) (forceDrain bool, _ error) {
	services, err := c.ServiceList(ctx, client.ServiceListOptions{})
	isMember := func(s swarm.Service) bool { return s.Spec.Labels[memberset.Label] != "" }
	if err != nil || !slices.ContainsFunc(services.Items, isMember) {
		return false, err
	}
	if r.force {
		return true, nil
	}
	var plan project.Plan
	if err := c.via.ask(ctx, http.MethodPost, (*endpoint.Row)(endpoint.PlanDrain).PathOf(nodeID), &plan); err != nil {
		return false, err
	}
	if len(plan.Held) > 0 {
		return false, fmt.Errorf("%s: repair the set first, or use --force", printable.Line(strings.Join(plan.Held, "; ")))
	}
	return false, nil
}
