package deploy

import (
	"fmt"
	"io"
	"strings"
	"time"

	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// slowAfter is how long a deploy must have printed no progress for a service's count of tasks to be news. An ordinary rolling update takes
// less than a minute. A first start is no routine, and its line says what it waits for, such as a download or a health check that fails.
func slowAfter(p project.Progress) time.Duration {
	if p.Action == project.Create {
		return 10 * time.Second
	}
	return time.Minute
}

// briefView is view without --verbose. It leaves out what the plan has said, and what the verdict will say.
type briefView struct {
	out        io.Writer
	warn       func([]string)
	seenEvents int
	printed    map[string]printedLine
	printedAt  time.Time
}

func newBriefView(out io.Writer, warn func([]string)) *briefView {
	return &briefView{out: out, warn: warn, printed: map[string]printedLine{}, printedAt: time.Now()}
}

func (v *briefView) show(d project.Deploy) {
	v.warn(d.Warnings)
	for ; v.seenEvents < len(d.Events); v.seenEvents++ {
		if event := d.Events[v.seenEvents]; !event.Routine && !quotesCause(event, d.Cause) {
			fmt.Fprintln(v.out, printable.Line(event.Message))
		}
	}
	silence := time.Since(v.printedAt)
	for _, p := range d.Services {
		last := v.printed[p.Name]
		if !hasOwnDetail(p, d.Cause) {
			p.Detail = ""
		}
		// A service that waits for another is only following depends_on.
		isActive := p.State != project.Waiting
		hasNewDetail := p.Detail != "" && p.Detail != last.Detail
		hasNewCount := !p.State.Done() && p.Ready < p.Wanted && p != last.Progress && !last.repeatsTooSoon(p)
		isSlow := !d.State.Done() && silence >= slowAfter(p)
		if isActive && (hasNewDetail || isSlow && hasNewCount) {
			v.printed[p.Name] = last.followedBy(p)
			v.printedAt = time.Now()
			fmt.Fprintf(v.out, "  %s  %s\n", printable.Line(p.Name), printable.Line(describe(p)))
		}
	}
}

// hasOwnDetail reports whether a service has something to say that the cause of the deploy's failure does not.
func hasOwnDetail(p project.Progress, cause *project.Cause) bool {
	return p.Detail != "" && (cause == nil || !strings.Contains(cause.Message, p.Detail))
}

// quotesCause reports whether an event gives the cause of a failure, as the start of a rollback does. The verdict tells of both.
func quotesCause(event project.Event, cause *project.Cause) bool {
	return cause != nil && strings.HasSuffix(event.Message, ": "+cause.Message)
}

// briefCause returns the message about a failed task without its service, node and exit code, which the verdict lists below it.
// Only the values of those fields are taken out, so a message of another form stays whole.
func briefCause(c project.Cause) string {
	rest, namesService := strings.CutPrefix(c.Message, "service "+c.Service+" ")
	failed, why, namesNode := strings.Cut(rest, " on node "+c.Node+": ")
	isOneClause := !strings.Contains(failed, ":")
	if c.Task == "" || !namesService || !namesNode || !isOneClause {
		return c.Message
	}

	if c.ExitCode != nil {
		why = strings.Replace(why, fmt.Sprintf("exit (%d)", *c.ExitCode), "exit", 1)
	}
	return "a task " + failed + ": " + why
}
