package deploy

import (
	"fmt"
	"io"
	"strings"

	"skein/cmd/cli/stack"
	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// misfits names and describes each service that a plan leaves with more tasks without a node than it has now.
func misfits(plan project.Plan) (services, problems []string) {
	for _, change := range plan.Changes {
		unfit, why := 0, ""
		for _, tasks := range change.Tasks {
			if tasks.Unfit != "" {
				unfit += tasks.Count
				why = tasks.Unfit
			}
		}
		if unfit > change.AlreadyUnfit {
			services = append(services, change.Name)
			problems = append(problems, printable.Line(fmt.Sprintf("service %s does not fit: %s", change.Name, why)))
		}
	}
	return services, problems
}

// checkFits warns of a plan with misfits. With --strict it refuses.
func (r *run) checkFits(strict bool, plan project.Plan) error {
	services, problems := misfits(plan)
	if len(problems) == 0 {
		return nil
	}
	if !strict && r.log() != io.Discard { // The plan above has the reasons.
		return r.doubt(false, "not every task of %s fits: change the reservations, replicas or placement, or add a node", strings.Join(services, ", "))
	}
	return r.doubt(strict, "%s\nChange the reservations, replicas or placement, or add a node.", strings.Join(problems, "\n"))
}

// checkFitsIfStrict is checkPlan for the commands that show no plan.
func (r *run) checkFitsIfStrict(o stack.Options, p project.Project) error {
	if !o.Strict {
		return nil
	}
	plan, err := r.plan(o.Name, p)
	if err != nil {
		return err
	}
	return r.checkPlan(true, plan)
}
