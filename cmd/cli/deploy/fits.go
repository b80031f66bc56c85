package deploy

import (
	"fmt"
	"io"
	"slices"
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

	advice := "the reservations, replicas or placement, or add a node"
	if onlyPlatformsMisfit(plan, services) {
		advice = "the image to one for the platform of the nodes"
	}

	text := fmt.Sprintf("%s\nChange %s.", strings.Join(problems, "\n"), advice)
	if strict {
		return fmt.Errorf("%s\n--strict refuses this: nothing was changed", text)
	}

	if r.log() != io.Discard { // The plan above has the reasons.
		text = fmt.Sprintf("not every task of %s fits: change %s", strings.Join(services, ", "), advice)
	}
	r.warn([]string{"warning: " + text})
	return nil
}

// onlyPlatformsMisfit reports whether the platforms of their images are all that keeps the tasks of some services from a node.
func onlyPlatformsMisfit(plan project.Plan, services []string) bool {
	hasOtherCause := func(t project.TaskChange) bool { return t.Unfit != "" && !t.WrongPlatform }
	return !slices.ContainsFunc(plan.Changes, func(c project.Change) bool {
		return slices.Contains(services, c.Name) && slices.ContainsFunc(c.Tasks, hasOtherCause)
	})
}

// checkFitsIfStrict is checkFits for the commands that show no plan.
func (r *run) checkFitsIfStrict(o stack.Options, p project.Project) error {
	if !o.Strict {
		return nil
	}
	plan, err := r.plan(o.Name, p)
	if err != nil {
		return err
	}
	return r.checkFits(true, plan)
}
