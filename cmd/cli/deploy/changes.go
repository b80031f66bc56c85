package deploy

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"strings"

	"skein/cmd/cli/volumes"
	"skein/manager/api/printable"
	"skein/manager/api/project"
)

func (r *run) printPlan(w io.Writer, p project.Plan) {
	r.warn(p.Warnings)
	printChanges(w, p.Changes)
	volumes.PrintPlanned(w, p.Volumes)
	if len(p.Changes) == 0 {
		fmt.Fprintln(w, "No changes.")
		return
	}
	count := map[string]int{}
	for _, c := range p.Changes {
		count[c.Action]++
	}
	var sums []string
	for _, action := range []string{project.Create, project.Update, project.Run, project.Remove} {
		if count[action] > 0 {
			sums = append(sums, fmt.Sprintf("%d to %s", count[action], action))
		}
	}
	fmt.Fprintf(w, "\nPlan: %s.\n", strings.Join(sums, ", "))
}

func printChanges(w io.Writer, changes []project.Change) {
	signs := map[string]string{project.Create: "+", project.Remove: "-", project.Run: ">"}
	digest := regexp.MustCompile(`(@sha256:[0-9a-f]{12})[0-9a-f]{52}`)
	value := func(s string) string { return cmp.Or(digest.ReplaceAllString(s, "$1"), "(none)") }
	for _, c := range changes {
		fmt.Fprintln(w, cmp.Or(signs[c.Action], "~"), c.Kind, printable.Line(c.Name))
		for _, f := range c.Fields {
			path := strings.TrimPrefix(f.Path, "TaskTemplate.")
			if !strings.HasPrefix(path, "ContainerSpec.Labels") { // the service has labels too
				path = strings.TrimPrefix(path, "ContainerSpec.")
			}
			fmt.Fprintln(w, printable.Line(fmt.Sprintf("    %s: %s → %s", path, value(f.Old), value(f.New))))
		}
		for _, t := range c.Tasks {
			fmt.Fprintln(w, printable.Line(taskLine(t)))
		}
		if c.StopFirst {
			fmt.Fprintln(w, "    stop-first: there is no room for an extra task, so each replica stops before its replacement starts")
		} else if c.Batch > 0 {
			fmt.Fprintf(w, "    one at a time until the first has passed its monitor time, then up to %d at once\n", c.Batch)
		}
	}
}

func taskLine(t project.TaskChange) string {
	tasks := fmt.Sprintf("%d tasks", t.Count)
	if t.Count == 1 {
		tasks = "1 task"
	}
	switch node := cmp.Or(t.To, t.From); {
	case t.Unfit != "":
		return fmt.Sprintf("  ! %s will not fit: %s", tasks, t.Unfit)
	case t.Action == project.Move:
		tasks += " from " + t.From + " to " + t.To
	case node != "":
		tasks += " on " + node
	}
	return "    " + t.Action + " " + tasks
}
