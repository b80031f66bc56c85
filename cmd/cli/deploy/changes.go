package deploy

import (
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"skein/cmd/cli/output"
	"skein/cmd/cli/volumes"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/manager/api/setting"
)

func (r *run) printPlan(w io.Writer, p project.Plan) {
	w = output.Wrapped(w)
	p = withoutRefusals(p) // They end the output.
	p.Notices = slices.Concat(p.Notices, r.unsaved)

	if r.otherFiles != "" && removesServices(p) {
		r.warn([]string{"warning: this plan removes services, and " + printable.Line(r.otherFiles)})
	}

	printCommits(w, p.Commits)
	if !r.verbose {
		r.printBriefPlan(w, p)
		return
	}
	notices := p.RankedNotices()
	notes := slices.IndexFunc(notices, func(n project.PlanNotice) bool { return n.Severity == project.Informs })
	if notes < 0 {
		notes = len(notices)
	}
	r.printNotices(notices[:notes])
	printChanges(w, misfitsFirst(p.Changes))
	volumes.PrintPlanned(w, p.Volumes)
	r.printNotices(notices[notes:])
	if len(p.Changes) == 0 {
		fmt.Fprintln(w, r.noChanges())
		return
	}
	fmt.Fprintf(w, "\n%s\n", planTotals(p))
	if p.Rollout != "" {
		fmt.Fprintln(w, "Rollout:", printable.Line(p.Rollout))
	}
}

// planTotals returns the line that counts the changes. Scripts look for it, so its form must stay.
func planTotals(p project.Plan) string {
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
	return "Plan: " + strings.Join(sums, ", ") + "."
}

// printNotices notes what it has said, since the deploy's record repeats it.
func (r *run) printNotices(notices []project.PlanNotice) {
	headings := map[project.Severity]string{project.Exposes: "EXPOSED"}
	for _, n := range notices {
		if !r.warned[n.Text] {
			r.warn([]string{cmp.Or(headings[n.Severity], string(n.Severity)) + ": " + n.Text})
			r.warned[n.Text] = true
		}
	}
}

func misfitsFirst(changes []project.Change) []project.Change {
	var unfit, others []project.Change
	for _, c := range changes {
		if slices.ContainsFunc(c.Tasks, func(t project.TaskChange) bool { return t.Unfit != "" }) {
			unfit = append(unfit, c)
		} else {
			others = append(others, c)
		}
	}
	return append(unfit, others...)
}

// foldNewFiles puts one change in the place of many new files of one folder.
func foldNewFiles(changes []project.Change) (folded []project.Change) {
	const mostListed = 3
	folderOf := func(c project.Change) string {
		if c.Kind != project.KindFile || c.Action != project.Create {
			return ""
		}
		return c.Name[:strings.LastIndex(c.Name, "/")+1]
	}
	count, said := map[string]int{}, map[string]bool{}
	for _, c := range changes {
		count[folderOf(c)]++
	}
	for _, c := range changes {
		switch folder := folderOf(c); {
		case folder == "" || folder == "./" || count[folder] <= mostListed:
			folded = append(folded, c)
		case !said[folder]:
			said[folder] = true
			c.Name = fmt.Sprintf("%s* (%d files)", folder, count[folder])
			folded = append(folded, c)
		}
	}
	return folded
}

// signs begin the lines of changes. An update has "~".
var signs = map[string]string{project.Create: "+", project.Remove: "-", project.Run: ">"}

func printChanges(w io.Writer, changes []project.Change) {
	digest := regexp.MustCompile(`(@sha256:[0-9a-f]{12})[0-9a-f]{52}`)
	value := func(s string) string { return cmp.Or(digest.ReplaceAllString(s, "$1"), "(none)") }
	for _, c := range foldNewFiles(changes) {
		fmt.Fprintln(w, cmp.Or(signs[c.Action], "~"), c.Kind, printable.Line(c.Name))
		if c.Image != "" {
			fmt.Fprintln(w, "    image:", printable.Line(value(c.Image)))
			c.Fields = nil // Ports says the same in words.
		}
		for _, ports := range c.Ports {
			fmt.Fprintln(w, "    ports:", printable.Line(ports))
		}
		if len(c.Routes) > 0 {
			fmt.Fprintln(w, "    routes:", printable.Line(strings.Join(c.Routes, ", ")))
		}
		for _, f := range c.Fields {
			if match, known := setting.Find(setting.Service, strings.TrimPrefix(f.Path, "Labels.")); known && f.Title != "" {
				f.Old = showSetting(match, f.Old)
				f.New = showSetting(match, f.New)
			}
			path := strings.TrimPrefix(f.Path, "TaskTemplate.")
			if !strings.HasPrefix(path, "ContainerSpec.Labels") { // the service has labels too
				path = strings.TrimPrefix(path, "ContainerSpec.")
			}
			fmt.Fprintln(w, printable.Line(fmt.Sprintf("    %s: %s → %s", cmp.Or(f.Title, path), value(f.Old), value(f.New))))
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

// showSetting returns one side of a changed setting. In a field, a label that is there but empty is a pair of quotes.
func showSetting(match setting.Match, value string) string {
	if match.Setting == setting.RouteResponseHeader.Setting && value == `""` {
		return "(removed from responses)"
	}
	return cmp.Or(value, match.Show(""))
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
