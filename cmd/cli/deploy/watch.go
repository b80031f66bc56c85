package deploy

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	dockercli "github.com/docker/cli/cli"

	"skein/cmd/cli/output"
	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// attach shows a deploy from its beginning, and returns its verdict unless the flags say to detach.
func (r *run) attach(d project.Deploy) error {
	if !r.verbose && !r.planShown {
		printChangedServices(r.log(), d)
	}
	v, finish := r.newDisplay()
	troubled := false // a task whose wait for its port is over counts as ready, until its node repeats the complaint
	d, err := r.follow(d, v, func(d project.Deploy) bool {
		troubled = troubled || slices.ContainsFunc(d.Services, func(p project.Progress) bool { return p.State == project.Running && p.Detail != "" })
		return r.detach || !troubled && serves(d)
	})
	if err == nil && !r.detach && !d.State.Done() {
		version := "new"
		if d.Source == project.FromRollback {
			version = "earlier"
		}
		if r.verbose || !isRoutineDeploy(d) {
			fmt.Fprintf(r.log(), "The %s version is running. Watching it for failures.\n", version)
		}
		if r.verbose {
			r.showAddresses(d)
		}
		d, err = r.follow(d, v, func(project.Deploy) bool { return false })
	}
	finish()
	if err != nil {
		goesOn(r.cmd.ErrOrStderr(), d)
		return err
	}
	if err := r.result(deployResult{d, r.unchecked}, d.ID); err != nil {
		return err
	}
	if r.verbose {
		fmt.Fprintln(r.log())
	}
	if !d.State.Done() {
		goesOn(r.log(), d)
		return nil
	}
	r.warn(shortageWarnings(d))
	if err = r.conclude(r.log(), d); err == nil {
		r.showAddresses(d)
	}
	return err
}

// isLeftShort reports whether a deploy has accepted a service that lacks tasks, as it does if the service's node is down.
func isLeftShort(p project.Progress) bool {
	return p.State == project.Succeeded && p.Ready < p.Wanted
}

// shortageWarnings keeps a verdict from being read as "everything else runs".
func shortageWarnings(d project.Deploy) (warnings []string) {
	for _, p := range d.Services {
		if isLeftShort(p) {
			warnings = append(warnings, fmt.Sprintf("warning: service %s has %d of %d tasks ready. See: skein why %[1]s", p.Name, p.Ready, p.Wanted))
		}
	}
	return warnings
}

// serves reports whether all tasks that a deploy starts are ready, so that only its verdict is left.
func serves(d project.Deploy) bool {
	ready := func(p project.Progress) bool {
		return p.State == project.Running && p.Wanted > 0 && p.Ready >= p.Wanted && p.Detail == ""
	}
	behind := func(p project.Progress) bool {
		return !ready(p) && p.State != project.Succeeded && p.Action != project.Remove
	}
	return d.State == project.Running && slices.ContainsFunc(d.Services, ready) && !slices.ContainsFunc(d.Services, behind)
}

// follow shows a deploy until it ends or has come far enough. It returns the last that it has seen, also with an error.
func (r *run) follow(d project.Deploy, v display, enough func(project.Deploy) bool) (project.Deploy, error) {
	for v.show(d); !d.State.Done() && !enough(d); v.show(d) {
		var next project.Deploy
		if err := r.persist(http.MethodGet, fmt.Sprintf("%s?after=%d", deployPath(d.ID), d.Version), nil, &next); err != nil {
			return d, err
		}
		d = next
	}
	return d, nil
}

func goesOn(w io.Writer, d project.Deploy) {
	text := fmt.Sprintf("Deploy %s is still in progress. To wait for it: skein deploy attach %[1]s", printable.Line(d.ID))
	fmt.Fprintln(output.Wrapped(w), text)
}

func (r *run) conclude(w io.Writer, d project.Deploy) error {
	headline := fmt.Sprintf("Deploy %s %s after %s", printable.Line(d.ID), d.State, printable.Duration(d.Ended.Sub(d.Started)))
	if d.State != project.Succeeded {
		return r.failure(headline, d.Verdict)
	}
	fmt.Fprintln(output.Wrapped(w), headline+".")
	return nil
}

// failure has the verdict's exit code, and its cause as the text.
func (r *run) failure(headline string, v project.Verdict) error {
	if v.Cause != nil {
		message := v.Cause.Message
		if !r.verbose {
			message = briefCause(*v.Cause)
		}
		headline += ": " + printable.Line(message)
	}

	var b strings.Builder
	b.WriteString(headline)
	if c := v.Cause; c != nil {
		var code string
		if c.ExitCode != nil {
			code = fmt.Sprint(*c.ExitCode)
		}
		for _, row := range [][2]string{{"service", c.Service}, {"task", c.Task}, {"node", c.Node}, {"exit code", code}, {"no log", c.LogsError}} {
			if row[1] != "" {
				fmt.Fprintf(&b, "\n  %-10s %s", row[0]+":", printable.Line(row[1]))
			}
		}
		if c.EarlierError != "" {
			b.WriteString("\n  last error in the log:\n  | " + printable.Line(c.EarlierError))
		}
		if len(c.Logs) > 0 {
			b.WriteString("\n  last log lines:")
		}
		for _, line := range foldRepeats(c.Logs) {
			b.WriteString("\n  | " + printable.Line(strings.ReplaceAll(line, "\t", "    ")))
		}
	}
	return dockercli.StatusError{Status: b.String(), StatusCode: v.State.ExitCode()}
}

// foldRepeats puts one line with a count in the place of identical lines that follow each other.
func foldRepeats(lines []string) (folded []string) {
	count := 0
	for i, line := range lines {
		count++
		if i+1 < len(lines) && lines[i+1] == line {
			continue
		}
		if count > 1 && line != "" {
			line += fmt.Sprintf(" (%d times)", count)
		}
		folded = append(folded, line)
		count = 0
	}
	return folded
}

// display shows each new state of a deploy.
type display interface{ show(project.Deploy) }

// view prints what is new in a deploy as plain lines, as for the log of a CI job.
type view struct {
	events, progress io.Writer
	warn             func([]string)
	seenEvents       int
	seen             map[string]printedLine
}

// countInterval keeps a service of a thousand tasks from printing a thousand lines.
const countInterval = 2 * time.Second

func (v *view) show(d project.Deploy) {
	if v.seen == nil {
		v.seen = map[string]printedLine{}
	}
	v.warn(d.Warnings)
	for ; v.seenEvents < len(d.Events); v.seenEvents++ {
		fmt.Fprintln(v.events, printable.Line(d.Events[v.seenEvents].Message))
	}
	width := 0
	for _, p := range d.Services {
		width = max(width, len(p.Name))
	}
	for _, p := range d.Services {
		was, shown := v.seen[p.Name]
		untouched := !shown && p.Action == "" && (p.State == project.Succeeded && p.Detail == "" || p.State == project.Waiting)
		uncounted := p.Wanted == 0 && p.Detail == "" && !p.State.Done()
		onlyCount := p.State == was.State && p.Detail == was.Detail && p.Ready < p.Wanted
		tooSoon := onlyCount && time.Since(was.at) < countInterval || was.repeatsTooSoon(p)
		if p == was.Progress || untouched || uncounted || tooSoon {
			continue
		}
		v.seen[p.Name] = was.followedBy(p)
		fmt.Fprintf(v.progress, "  %-*s  %s\n", width, printable.Line(p.Name), printable.Line(describe(p)))
	}
}

func describe(p project.Progress) string {
	text := string(p.State)
	switch {
	case p.State == project.Waiting && p.Detail != "":
		return p.Detail
	case p.State == project.Running && p.Ready >= p.Wanted && p.Detail == "":
		text = "ready, watching for failures"
	case p.State == project.Running, isLeftShort(p):
		text = "ready"
	}
	if p.Wanted > 0 {
		text = fmt.Sprintf("%d/%d %s", p.Ready, p.Wanted, text)
	}
	if p.Detail == "" && p.Pace != "" && p.Ready < p.Wanted {
		return text + ", " + p.Pace
	}
	return strings.TrimSuffix(text+": "+p.Detail, ": ")
}
