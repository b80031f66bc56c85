// This file asks before a rollback that gives a service other data than it uses now.

package deploy

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/moby/moby/api/types/swarm"
	"github.com/spf13/cobra"

	"skein/cmd/cli/output"
	"skein/manager/api/endpoint"
	"skein/manager/api/project"
)

func addRollbackYesFlag(cmd *cobra.Command) {
	cmd.Flags().BoolP("yes", "y", false, "Do not ask, even if a service would get other data than it uses now")
}

func otherDataNotices(plan project.Plan) []project.PlanNotice {
	return slices.DeleteFunc(slices.Clone(plan.Notices), func(n project.PlanNotice) bool { return n.Code != project.RiskOtherData })
}

// asksAbout reports whether a person has to confirm the plan of a rollback.
func (r *run) asksAbout(plan project.Plan) bool {
	yes, _ := r.cmd.Flags().GetBool("yes") // "service update --rollback" has no such flag.
	return len(otherDataNotices(plan)) > 0 && !yes && output.CanAsk(r.cmd)
}

func (r *run) confirmOtherData() error {
	agreed, err := output.Confirm(r.cmd, "\nRoll back to the other data?")
	if agreed || err != nil {
		return err
	}
	return errors.New("nothing was changed")
}

// reviewServiceRollback tells of other data, and asks. to is the number of a revision, or 0 for the previous spec.
func (r *run) reviewServiceRollback(service swarm.Service, to uint64) error {
	plan, err := r.planServiceRollback(service, to)
	if err != nil {
		// Managers plan it as an update, which they may refuse. Nothing blocks a rollback, and that reports its own errors.
		return nil
	}

	r.printNotices(otherDataNotices(plan))
	if !r.asksAbout(plan) {
		return nil
	}
	return r.confirmOtherData()
}

func (r *run) planServiceRollback(service swarm.Service, to uint64) (plan project.Plan, _ error) {
	spec := service.PreviousSpec
	if to != 0 {
		var revisions []endpoint.Revision
		if err := r.Get(r.cmd, fmt.Sprintf("/skein/services/%s/revisions?number=%d", service.ID, to), &revisions); err != nil || len(revisions) == 0 {
			return plan, err
		}

		spec = &swarm.ServiceSpec{}
		if err := json.Unmarshal(revisions[0].Spec, spec); err != nil {
			return plan, err
		}
	}
	if spec == nil {
		return plan, nil
	}

	err := r.Ask(r.cmd, http.MethodPost, "/skein/updates/"+service.ID+"/plan", spec, &plan)
	return plan, err
}
