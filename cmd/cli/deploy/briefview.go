package deploy

import (
	"fmt"
	"io"
	"strings"
	"time"

	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// slowAfter is how long a deploy must have printed no progress for a mere count of tasks to be news.
const slowAfter = 10 * time.Second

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
		if event := d.Events[v.seenEvents]; !event.Routine {
			fmt.Fprintln(v.out, printable.Line(withoutCause(event.Message, d.Cause)))
		}
	}
	isSlow := !d.State.Done() && time.Since(v.printedAt) >= slowAfter
	for _, p := range d.Services {
		last := v.printed[p.Name]
		if !hasOwnDetail(p, d.Cause) {
			p.Detail = ""
		}
		// A service that waits for another is only following depends_on.
		isActive := p.State != project.Waiting
		hasNewDetail := p.Detail != "" && p.Detail != last.Detail
		hasNewCount := !p.State.Done() && p.Ready < p.Wanted && p != last.Progress && !last.repeatsTooSoon(p)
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

// withoutCause shortens an event that quotes the cause of a failure, which the verdict gives.
func withoutCause(event string, cause *project.Cause) string {
	if cause == nil {
		return event
	}
	return strings.Replace(event, ": "+cause.Message, ".", 1)
}
