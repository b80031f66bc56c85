package deploy

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/mattn/go-runewidth"
	"golang.org/x/term"

	"skein/cmd/cli/output"
	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// A terminal that is smaller, or does not know its size, gets plain lines.
const (
	minColumns = 20
	minRows    = 4
)

// liveTable shows a deploy on a terminal as one table, which it draws again in place. All other output goes above it.
type liveTable struct {
	out   io.Writer
	size  func() (columns, rows int)
	warn  func([]string)
	brief bool

	deploy     project.Deploy
	seenEvents int
	drawn      int // lines between the top of the table and the cursor
}

// newDisplay returns the way to show a deploy on the command's output. The caller calls finish before it prints the verdict.
func (r *run) newDisplay() (_ display, finish func()) {
	out, errOut := r.log(), r.cmd.ErrOrStderr()
	size := func() (columns, rows int) {
		if file, ok := out.(*os.File); ok {
			columns, rows, _ = term.GetSize(int(file.Fd())) // What is no terminal has no size.
		}
		return columns, rows
	}
	columns, rows := size()
	if columns < minColumns || rows < minRows || os.Getenv("TERM") == "dumb" || r.detach {
		if !r.verbose {
			return newBriefView(out, r.warn), func() {}
		}
		return &view{events: out, progress: out, warn: r.warn}, func() {}
	}
	table := &liveTable{out: out, size: size, warn: r.warn, brief: !r.verbose}
	r.cmd.SetOut(aboveTable{table, out})
	r.cmd.SetErr(aboveTable{table, errOut})
	return table, func() {
		r.cmd.SetOut(out)
		r.cmd.SetErr(errOut)
		table.finish()
	}
}

// aboveTable takes the table away before it writes. The next look at the deploy draws it again.
type aboveTable struct {
	table *liveTable
	to    io.Writer
}

func (w aboveTable) Write(text []byte) (int, error) {
	w.table.draw(nil)
	return w.to.Write(text)
}

// Unwrap lets output.Width find the terminal.
func (w aboveTable) Unwrap() io.Writer { return w.to }

func (t *liveTable) show(d project.Deploy) {
	t.deploy = d
	t.warn(d.Warnings)
	for ; t.seenEvents < len(d.Events); t.seenEvents++ {
		event := d.Events[t.seenEvents]
		isLeftToVerdict := t.brief && quotesCause(event, d.Cause)
		if !event.Routine && !isLeftToVerdict {
			fmt.Fprintln(output.Wrapped(aboveTable{t, t.out}), printable.Line(event.Message))
		}
	}
	// The cursor cannot return to a line that has wrapped or scrolled away, so the last column and the last row stay free.
	columns, rows := t.size()
	width, height := max(columns, minColumns)-1, max(rows, minRows)-1
	services, hidden := mostUrgent(d.Services, height-1)
	lines := tableLines(services, d.Stack, width)
	if hidden > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", hidden))
	}
	for i := range lines {
		lines[i] = runewidth.Truncate(lines[i], width, "…")
	}
	t.draw(lines)
}

// finish leaves the services on the screen with their whole status, since nothing is drawn over them any more.
func (t *liveTable) finish() {
	if t.brief && t.deploy.State.Done() {
		// The verdict follows, so only the services that add something to it stay.
		t.deploy.Services = slices.DeleteFunc(slices.Clone(t.deploy.Services), func(p project.Progress) bool {
			return t.deploy.State != project.Failed && !hasOwnDetail(p, t.deploy.Cause)
		})
		for i, p := range t.deploy.Services {
			if p.Ready < p.Wanted && !hasOwnDetail(p, t.deploy.Cause) {
				t.deploy.Services[i].Detail = ""
				t.deploy.Services[i].Pace = ""
			}
		}
	}
	columns, _ := t.size()
	lines := tableLines(t.deploy.Services, t.deploy.Stack, max(columns, minColumns)-1)
	for i := range lines {
		lines[i] = output.Wrap(lines[i], output.Width(t.out))
	}
	t.draw(lines)
}

// draw replaces the table with one write, so that it does not flicker.
func (t *liveTable) draw(lines []string) {
	const upAndEraseBelow = "\r\x1b[%dA\x1b[J"
	var frame strings.Builder
	if t.drawn > 0 {
		fmt.Fprintf(&frame, upAndEraseBelow, t.drawn)
	}
	for _, line := range lines {
		frame.WriteString(line + "\n")
	}
	t.drawn = len(lines)
	fmt.Fprint(t.out, frame.String())
}

// mostUrgent returns the services to show in so many rows. If some are hidden, it leaves a row to say so.
func mostUrgent(services []project.Progress, rows int) (shown []project.Progress, hidden int) {
	if len(services) <= rows {
		return services, 0
	}
	order := []project.State{project.Failed, project.RollingBack, project.Running, project.Waiting, project.RolledBack, project.Succeeded}
	shown = slices.SortedStableFunc(slices.Values(services), func(a, b project.Progress) int {
		return cmp.Compare(slices.Index(order, a.State), slices.Index(order, b.State))
	})[:rows-1]
	return shown, len(services) - len(shown)
}

// tableLines returns the header and a line for each service. Names take at most a third of the width, and a narrow table has no actions.
func tableLines(services []project.Progress, stack string, width int) []string {
	const widthForActions = 60
	if len(services) == 0 {
		return nil
	}
	type row struct{ name, action, status string }
	rows := []row{{"SERVICE", "ACTION", "STATUS"}}
	for _, p := range services {
		rows = append(rows, row{printable.Line(strings.TrimPrefix(p.Name, stack+"_")), cmp.Or(p.Action, "-"), tableStatus(p)})
	}
	nameWidth := 0
	for _, r := range rows {
		nameWidth = max(nameWidth, len(r.name))
	}
	nameWidth = min(nameWidth, max(width/3, len(rows[0].name)))
	var lines []string
	for _, r := range rows {
		line := runewidth.FillRight(runewidth.Truncate(r.name, nameWidth, "…"), nameWidth+2)
		if width >= widthForActions {
			line += fmt.Sprintf("%-6s  ", r.action)
		}
		lines = append(lines, printable.Line(line+r.status))
	}
	return lines
}

func tableStatus(p project.Progress) string {
	// Tasks that are not counted yet must not read as ready.
	if p.State == project.Running && p.Wanted == 0 && p.Detail == "" {
		return "in progress"
	}
	return describe(p)
}
