package deploy

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// A routine deploy only updates what the stack has already, as new code or a changed variable does. People run it many times a day, so the
// brief view shows only what changes, the migration, the verdict and the address.

// isRoutine reports whether a plan creates and removes nothing, changes no mount, and has room for all tasks.
func isRoutine(p project.Plan) bool {
	needsDetail := func(c project.Change) bool {
		return !c.Internal && (addsOrRemoves(c.Action) || slices.ContainsFunc(c.Fields, isMount))
	}
	return p.Fits() && !slices.ContainsFunc(p.Changes, needsDetail)
}

// isRoutineDeploy is isRoutine for a deploy that has started.
func isRoutineDeploy(d project.Deploy) bool {
	return !slices.ContainsFunc(d.Services, func(p project.Progress) bool { return addsOrRemoves(p.Action) })
}

func addsOrRemoves(action string) bool { return action == project.Create || action == project.Remove }

// announce prints the plan of a deploy that starts without a question.
func (r *run) announce(p project.Plan) {
	r.routine = !r.verbose && isRoutine(p)
	r.printPlan(r.log(), p)
}

// endPlan sets a long plan apart from the progress that follows it.
func (r *run) endPlan() {
	if !r.routine {
		fmt.Fprintln(r.log())
	}
}

// printRoutineChanges gives one line to all services that change in the same way. A job that runs with that change gets its own after them.
func printRoutineChanges(w io.Writer, changes []project.Change, jobs []string) {
	changes = slices.DeleteFunc(slices.Clone(changes), func(c project.Change) bool { return c.Internal })
	runs := func(c project.Change) bool { return slices.Contains(jobs, c.Name) && addsTasks(c) }

	var joined []project.Change
	var followers []string
	for _, c := range changes {
		isFollowed := func(other project.Change) bool { return !runs(other) && isSameChange(c, other) }
		i := slices.IndexFunc(joined, isFollowed)

		switch {
		case runs(c) && slices.ContainsFunc(changes, isFollowed):
			followers = append(followers, c.Name)
		case i >= 0:
			joined[i].Name += ", " + c.Name
			joined[i].Tasks = slices.Concat(joined[i].Tasks, c.Tasks)
		default:
			joined = append(joined, c)
		}
	}

	for _, c := range joined {
		printRoutineChange(w, c)
	}
	for _, name := range followers {
		fmt.Fprintln(w, signs[project.Run], "service", printable.Line(name)+": runs with the same change")
	}
}

func isSameChange(a, b project.Change) bool {
	isServiceUpdate := func(c project.Change) bool { return c.Kind == "service" && c.Action == project.Update }
	return isServiceUpdate(a) && isServiceUpdate(b) && slices.Equal(a.Summary, b.Summary) && a.StopFirst == b.StopFirst
}

// printRoutineChange keeps a single edit on one line, however long that is.
func printRoutineChange(w io.Writer, c project.Change) {
	if names := strings.Split(c.Name, ", "); len(names) > 1 {
		slices.Sort(names)
		c.Name = strings.Join(names, ", ")
		c.Kind += "s"
	}

	facts := factsOf(c)
	if len(facts) == 0 || len(c.Summary) > 1 {
		printFacts(w, headingOf(c), facts)
		return
	}
	fmt.Fprintln(w, printable.Line(headingOf(c)+": "+strings.Join(facts, "; ")))
}
