package deploy

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"skein/cmd/cli/output"
	"skein/cmd/cli/volumes"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/manager/api/volume"
)

// printBriefPlan is printPlan without --verbose: what will change, how, and then what needs attention.
func (r *run) printBriefPlan(w io.Writer, p project.Plan) {
	changes := misfitsFirst(r.foldChosenOrders(p.Changes))
	if r.routine {
		printRoutineChanges(w, changes, r.jobs)
		p.Changes = withoutReruns(p.Changes)
		p.Volumes = slices.DeleteFunc(slices.Clone(p.Volumes), awaitsFirstTask)
	} else {
		printBriefChanges(w, changes)
	}

	notable := notableVolumes(p)
	volumes.PrintPlanned(w, withoutBackupNotes(notable))
	if p.Rollout != "" && !r.routine {
		fmt.Fprintln(w, "Rollout:", printable.Line(p.Rollout))
	}

	p.Notices = slices.Concat(p.Notices, backupWarning(notable))
	notices := p.RankedNotices()
	for _, n := range notices {
		if n.Routine {
			r.warned[n.Text] = true // also keeps the deploy's record from repeating it
		}
	}
	r.printNotices(notices)

	if !slices.ContainsFunc(p.Changes, func(c project.Change) bool { return !c.Internal }) {
		fmt.Fprintln(w, r.noChanges())
	} else if !r.routine {
		fmt.Fprintln(w, planTotals(p))
	}
	r.planShown = true
}

// awaitsFirstTask reports whether a volume is planned only because no task has had it yet, as that of a cron job before its first run.
// The deploy that added the mount has named it.
func awaitsFirstTask(v volume.Planned) bool {
	return v.Effect == volume.CreatedEmpty && v.Kind != volume.Unnamed && len(v.Nodes) == 0
}

// withoutReruns leaves out the tasks of services that keep their replicas and placement. A new one of those only runs a job or a script
// again, which is no reason to list the stack's volumes.
func withoutReruns(changes []project.Change) []project.Change {
	movesTasks := func(f project.Field) bool {
		return strings.HasPrefix(f.Path, "Mode.") || strings.HasPrefix(f.Path, "TaskTemplate.Placement.")
	}

	changes = slices.Clone(changes)
	for i, c := range changes {
		if !slices.ContainsFunc(c.Fields, movesTasks) {
			changes[i].Tasks = nil
		}
	}
	return changes
}

// backupWarning returns one notice for each advice, about the data that the plan adds to its stack. "backup: off" needs none.
func backupWarning(planned []volume.Planned) (notices []project.PlanNotice) {
	namesByAdvice := map[string][]string{}
	for _, v := range planned {
		isNewGap := v.NoBackup && !v.BackupOff && !v.WasMounted
		if isNewGap && !slices.Contains(namesByAdvice[v.BackupAdvice], v.Name) {
			namesByAdvice[v.BackupAdvice] = append(namesByAdvice[v.BackupAdvice], v.Name)
		}
	}

	for _, advice := range slices.Sorted(maps.Keys(namesByAdvice)) {
		names := strings.Join(namesByAdvice[advice], ", ")
		text := "no backup of " + names + ": " + cmp.Or(advice, `add "x-skein: {backup: {to: TARGET}}" to the file`)
		notices = append(notices, project.PlanNotice{Severity: project.Warns, Text: text, AboutData: true})
	}
	return notices
}

// notableVolumes leaves out the volumes that stay with their services, unless the plan changes a mount or adds a task.
func notableVolumes(p project.Plan) (notable []volume.Planned) {
	mountsChange := slices.ContainsFunc(p.Changes, changesMounts)
	for _, v := range p.Volumes {
		stays := v.Effect == volume.Kept || v.Effect == volume.Bound && v.WasMounted
		if !stays || mountsChange || beginsHolding(p, v) {
			notable = append(notable, v)
		}
	}
	return notable
}

// beginsHolding reports whether a task waits for an anonymous volume from this deploy on. A plan lists that of an unchanged service only then.
func beginsHolding(p project.Plan, v volume.Planned) bool {
	changesOwner := func(c project.Change) bool { return c.Kind == "service" && strings.HasPrefix(v.Name, c.Name+".") }
	return v.Kind == volume.Unnamed && v.Note != "" && !slices.ContainsFunc(p.Changes, changesOwner)
}

// withoutBackupNotes leaves out what backupWarning says.
func withoutBackupNotes(planned []volume.Planned) (shown []volume.Planned) {
	for _, v := range planned {
		if v.NoBackup && v.Note == volume.NoteNoBackup {
			v.Note = ""
		}
		v.NoBackup = false
		shown = append(shown, v)
	}
	return shown
}

func changesMounts(c project.Change) bool {
	if c.Kind != "service" || c.Action == project.Run || c.Internal {
		return false
	}
	return c.Action == project.Create || slices.ContainsFunc(c.Fields, isMount) || addsTasks(c)
}

func isMount(f project.Field) bool {
	return strings.HasPrefix(f.Path, "TaskTemplate.ContainerSpec.Mounts")
}

func addsTasks(c project.Change) bool {
	return slices.ContainsFunc(c.Tasks, func(t project.TaskChange) bool { return t.Action == project.Create })
}

func headingOf(c project.Change) string {
	return cmp.Or(signs[c.Action], "~") + " " + c.Kind + " " + c.Name
}

func printBriefChanges(w io.Writer, changes []project.Change) {
	changes = slices.DeleteFunc(slices.Clone(changes), func(c project.Change) bool { return c.Internal })
	for _, c := range joinNewFiles(changes) {
		printFacts(w, headingOf(c), factsOf(c))
		for _, t := range c.Tasks {
			if t.Unfit != "" {
				fmt.Fprintln(w, printable.Line(taskLine(t)))
			}
		}
	}
}

// joinNewFiles puts one change in the place of all new files.
func joinNewFiles(changes []project.Change) (joined []project.Change) {
	first := -1
	for _, c := range foldNewFiles(changes) {
		switch {
		case c.Kind != project.KindFile || c.Action != project.Create:
			joined = append(joined, c)
		case first < 0:
			first = len(joined)
			joined = append(joined, c)
		default:
			joined[first].Kind = "files"
			joined[first].Name += ", " + c.Name
		}
	}
	return joined
}

// printFacts uses one line if that fits a terminal, and otherwise one for each fact.
func printFacts(w io.Writer, heading string, facts []string) {
	const longestLine = 100
	columns := min(cmp.Or(output.Width(w), longestLine), longestLine)

	line := heading + ": " + strings.Join(facts, "; ")
	if len(facts) > 0 && utf8.RuneCountInString(line) <= columns {
		fmt.Fprintln(w, printable.Line(line))
		return
	}
	fmt.Fprintln(w, printable.Line(heading))
	for _, fact := range facts {
		fmt.Fprintln(w, "    "+printable.Line(fact))
	}
}

func factsOf(c project.Change) []string {
	var facts []string
	if c.Image != "" {
		name, _, _ := strings.Cut(c.Image, "@")
		facts = append(facts, name)
	}
	facts = append(facts, c.Summary...)
	for _, ports := range c.Ports {
		facts = append(facts, "ports "+ports)
	}
	if len(c.Routes) > 0 {
		facts = append(facts, "routes "+strings.Join(c.Routes, ", "))
	}
	tasks := map[string]int{}
	for _, t := range c.Tasks {
		if t.Unfit == "" {
			tasks[t.Action] += t.Count
		}
	}
	// To the user a task that is replaced is the same on any node. The lines on volumes say where data is.
	tasks[project.Restart] += tasks[project.Move]
	for _, action := range []string{project.Create, project.Restart, project.Remove} {
		if tasks[action] > 0 && c.Action != project.Run {
			facts = append(facts, action+" "+counted(tasks[action], "task"))
		}
	}
	if c.Action == project.Run {
		facts = append(facts, "runs again")
	}
	if c.StopFirst {
		facts = append(facts, "stop-first, since there is no room for an extra task")
	}
	return facts
}

// printChangedServices stands in for the plan where a command has none, as "env set".
func printChangedServices(w io.Writer, d project.Deploy) {
	var changes []project.Change
	for _, p := range d.Services {
		if p.Action != "" {
			changes = append(changes, project.Change{Kind: "service", Name: p.Name, Action: p.Action})
		}
	}
	printRoutineChanges(output.Wrapped(w), changes, nil)
}

func counted(count int, noun string) string {
	if count == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", count, noun)
}
