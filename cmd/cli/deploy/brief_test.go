package deploy

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/project"
	"skein/manager/api/volume"
)

func TestWhatABriefPlanShows(t *testing.T) {
	const marker = "MARKER"
	change := func(c project.Change) project.Plan { return project.Plan{Changes: []project.Change{c}} }
	notice := func(n project.PlanNotice) project.Plan {
		n.Text = marker
		return project.Plan{Notices: []project.PlanNotice{n}, Warnings: []string{marker}}
	}
	data := func(effect volume.Effect, nodes ...string) project.Plan {
		return project.Plan{Volumes: []volume.Planned{{Name: marker, Effect: effect, Nodes: nodes}}}
	}
	fields := []project.Field{{Path: marker, New: "1"}}
	for name, row := range map[string]struct {
		plan  project.Plan
		shown bool
	}{
		"fields with a summary":        {change(project.Change{Fields: fields, Summary: []string{"edited"}}), false},
		"an internal change":           {change(project.Change{Name: marker, Internal: true}), false},
		"a task that does not fit":     {change(project.Change{Tasks: []project.TaskChange{{Count: 1, Unfit: marker}}}), true},
		"a routine note":               {notice(project.PlanNotice{Severity: project.Informs, Routine: true}), false},
		"a routine warning about data": {notice(project.PlanNotice{Severity: project.Warns, AboutData: true, Routine: true}), false},
		"a note about data":            {notice(project.PlanNotice{Severity: project.Informs, AboutData: true}), true},
		"a warning":                    {notice(project.PlanNotice{Severity: project.Warns}), true},
		"a warning about data":         {notice(project.PlanNotice{Severity: project.Warns, AboutData: true}), true},
		"an exposure":                  {notice(project.PlanNotice{Severity: project.Exposes}), true},
		"a volume that stays":          {data(volume.Kept, "a"), false},
		"a split volume":               {data(volume.Kept, "a", "b"), false},
		"a volume that is left unused": {data(volume.LeftUnused, "a"), true},
	} {
		for _, verbose := range []bool{false, true} {
			var out strings.Builder
			r := newRun(daemon.Client{}, &cobra.Command{})
			r.cmd.SetErr(&out)
			r.verbose = verbose
			r.printPlan(&out, row.plan)
			r.warn(row.plan.Warnings) // as the deploy's record repeats them
			if strings.Contains(out.String(), marker) != (row.shown || verbose) {
				t.Errorf("%s, verbose %v: got\n%s", name, verbose, &out)
			}
		}
	}
}

func TestOnlyNewDataIsWarnedOfForLackOfABackup(t *testing.T) {
	planned := []volume.Planned{
		{Name: "old", NoBackup: true, WasMounted: true}, {Name: "new", NoBackup: true}, {Name: "saved"}, {Name: "off", NoBackup: true, BackupOff: true},
	}

	notices := backupWarning(planned)
	if len(notices) != 1 || !strings.HasPrefix(notices[0].Text, "no backup of new: ") {
		t.Errorf("got %+v", notices)
	}
}

func TestBriefProgressSaysOnlyNews(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		v := newBriefView(&out, func([]string) {})
		for _, step := range []struct {
			name    string
			after   time.Duration
			detail  string
			cause   *project.Cause
			printed bool
		}{
			{name: "an early count"},
			{name: "a count of a slow deploy", after: time.Minute, printed: true},
			{name: "the same count", after: time.Minute},
			{name: "a reason to wait", detail: "no node", printed: true},
			{name: "the same reason", detail: "no node"},
			{name: "the verdict's cause", detail: "exit 3", cause: &project.Cause{Message: "web failed: exit 3"}},
		} {
			out.Reset()
			time.Sleep(step.after)
			web := project.Progress{Name: "web", State: project.Running, Wanted: 2, Detail: step.detail}
			v.show(project.Deploy{Verdict: project.Verdict{State: project.Running, Cause: step.cause}, Services: []project.Progress{web}})
			if (out.Len() > 0) != step.printed {
				t.Errorf("%s: got %q", step.name, &out)
			}
		}
	})
}

func TestOnlyAFirstStartSaysEarlyWhatItWaitsFor(t *testing.T) {
	for action, wantPrinted := range map[string]bool{project.Create: true, project.Update: false} {
		synctest.Test(t, func(t *testing.T) {
			var out strings.Builder
			v := newBriefView(&out, func([]string) {})
			time.Sleep(10 * time.Second)

			web := project.Progress{Name: "web", Action: action, State: project.Running, Wanted: 1, Pace: "health check fails"}
			v.show(project.Deploy{Verdict: project.Verdict{State: project.Running}, Services: []project.Progress{web}})
			if strings.Contains(out.String(), web.Pace) != wantPrinted {
				t.Errorf("%s: got %q", action, &out)
			}
		})
	}
}

func TestAServiceThatLacksTasksHasNotSucceeded(t *testing.T) {
	for p, short := range map[project.Progress]bool{
		{State: project.Succeeded, Wanted: 1}:           true,
		{State: project.Succeeded, Ready: 2, Wanted: 3}: true,
		{State: project.Succeeded, Ready: 1, Wanted: 1}: false,
		{State: project.Succeeded}:                      false,
	} {
		warnings := shortageWarnings(project.Deploy{Services: []project.Progress{p}})
		if (len(warnings) == 1) != short || strings.Contains(describe(p), string(project.Succeeded)) == short {
			t.Errorf("%+v: shown as %q, with the warnings %q", p, describe(p), warnings)
		}
	}
}

func TestRepeatedLogLinesAreCounted(t *testing.T) {
	for lines, want := range map[string]string{"a,b,a": "a,b,a", "a,a,a,b": "a (3 times),b", "a,,,b,b": "a,,b (2 times)"} {
		if got := strings.Join(foldRepeats(strings.Split(lines, ",")), ","); got != want {
			t.Errorf("%s: got %s, want %s", lines, got, want)
		}
	}
}

func TestABriefPlanEndsWithItsTotals(t *testing.T) {
	for _, test := range []struct {
		name    string
		changes []project.Change
		want    string
	}{
		{"nothing", nil, "No changes."},
		{"only an internal change", []project.Change{{Action: project.Update, Internal: true}}, "No changes."},
		{"one action", []project.Change{{Action: project.Create}, {Action: project.Create}}, "Plan: 2 to create."},
		{"two actions", []project.Change{{Action: project.Remove}, {Action: project.Update}}, "Plan: 1 to update, 1 to remove."},
	} {
		t.Run(test.name, func(t *testing.T) {
			var out strings.Builder
			newRun(daemon.Client{}, &cobra.Command{}).printBriefPlan(&out, project.Plan{Changes: test.changes})
			if !strings.HasSuffix("\n"+out.String(), "\n"+test.want+"\n") {
				t.Errorf("want the last line %q, got\n%s", test.want, &out)
			}
		})
	}
}

func TestOtherFilesComeFirstIfServicesAreRemoved(t *testing.T) {
	for _, c := range []struct{ name, action, otherFiles, begins string }{
		{"a removal", project.Remove, "OTHER", "warning: this plan removes services, and OTHER\n"},
		{"the same files", project.Remove, "", "- service"},
		{"no removal", project.Create, "OTHER", "+ service"},
	} {
		t.Run(c.name, func(t *testing.T) {
			var out strings.Builder
			r := newRun(daemon.Client{}, &cobra.Command{})
			r.cmd.SetErr(&out)
			r.otherFiles = c.otherFiles

			r.printPlan(&out, project.Plan{Changes: []project.Change{{Kind: "service", Action: c.action}}})
			if !strings.HasPrefix(out.String(), c.begins) {
				t.Errorf("got\n%s", &out)
			}
		})
	}
}
