package tasks

import (
	"fmt"
	"path"
	"strings"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/record"
	"skein/manager/api/printable"
	"skein/runtime/image"
	"skein/runtime/reason"
)

const awaitingCheck = "waiting for its health check"

// Activity implements task.Controller.
func (t *controller) Activity() string {
	text, _ := t.activity.Load().(string)
	return text
}

// describePull leaves out the image's registry and digest, so that the numbers fit on a terminal's line.
func describePull(ref, hostname string, progress image.Progress) string {
	const megabyte = 1_000_000

	name, _, _ := strings.Cut(ref, "@")
	what := path.Base(name) + " on " + hostname

	switch {
	case progress.Size < megabyte:
		return "pulling " + what
	case progress.Fetched >= progress.Size:
		return "unpacking " + what
	}
	return fmt.Sprintf("pulling %s: %d of %d MB", what, progress.Fetched/megabyte, progress.Size/megabyte)
}

// describeCheck returns the activity of a task that is not healthy yet, given the one shown so far.
func describeCheck(r record.Container, h *container.Health, shown string) string {
	isExcused := r.InFirstStart() && len(h.Log) > 0 && h.FailingStreak == 0
	if !isExcused {
		return awaitingCheck
	}
	if shown != awaitingCheck {
		return shown // Output with a time in it would add a line to the deploy's log at each probe.
	}

	probe := h.Log[len(h.Log)-1]
	how := fmt.Sprint("exit code ", probe.ExitCode)
	if sickness(r, h) == reason.ProbeTimeout {
		how = "timeout"
	}

	output := strings.TrimSpace(probe.Output)
	lastLine := output[strings.LastIndexAny(output, "\r\n")+1:]
	text := fmt.Sprintf("health check fails (%s), waiting up to %s: %s", how, printable.Duration(r.FirstStartPeriod), lastLine)
	return strings.TrimSuffix(text, ": ")
}
