// This file prolongs the start period for the first task of a new service, which may set its data up before it listens.

package health

import (
	"context"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"

	"skein/runtime/reason"
)

// The exit codes of a shell that cannot run a program.
const (
	exitNotExecutable = 126
	exitNotFound      = 127
)

// FailureOf tells how a probe of a check has failed.
func FailureOf(cfg *container.HealthConfig, res *container.HealthcheckResult) reason.Code {
	switch {
	case res.ExitCode < 0 && res.End.Sub(res.Start) >= Timeout(cfg):
		return reason.ProbeTimeout
	case res.ExitCode < 0, res.ExitCode == exitNotExecutable, res.ExitCode == exitNotFound:
		return reason.ProbeNotRun
	}
	return reason.Unhealthy
}

// endFirstStartIfDue ends the first start for good, once the container has a verdict, listens, or has used its time up.
func (h *Monitor) endFirstStartIfDue() {
	if !h.inFirstStart {
		return
	}

	r := h.cfg.Container
	timeIsUp := time.Since(r.State.StartedAt) >= r.FirstStartPeriod
	if h.status() != container.Starting || timeIsUp || h.cfg.ListensItself() {
		h.inFirstStart = false
		h.cfg.FirstStartEnded()
	}
}

// firstStartExcuses reports whether a probe has failed, and the first start keeps that from counting.
func (h *Monitor) firstStartExcuses(ctx context.Context, res *container.HealthcheckResult) bool {
	if !h.inFirstStart || res.ExitCode == 0 {
		return false
	}
	return FailureOf(h.cfg.Container.HealthCheck(), res) != reason.ProbeNotRun && !h.lacksProgram(ctx)
}

// lacksProgram sees through a check such as "curl -f URL || exit 1", which hides the shell's exit code. It asks that shell, which knows
// its builtins and its PATH.
func (h *Monitor) lacksProgram(ctx context.Context) bool {
	if h.hasProgram {
		return false
	}

	r := h.cfg.Container
	cmd := command(r, r.HealthCheck())
	program := neededProgram(cmd)
	if program == "" {
		return false
	}

	lookup := slices.Clone(cmd)
	lookup[len(lookup)-1] = "command -v " + program + " || exit 127"
	res := h.cfg.Prober.Probe(ctx, r, lookup, Timeout(r.HealthCheck()))
	h.hasProgram = res.ExitCode == 0
	return res.ExitCode == exitNotFound
}

// neededProgram returns the first word of a shell's line, if the check cannot pass without it; otherwise "".
func neededProgram(cmd []string) string {
	isShell := slices.Contains([]string{"sh", "ash", "bash", "dash"}, path.Base(cmd[0]))
	if !isShell || len(cmd) < 3 || cmd[len(cmd)-2] != "-c" {
		return ""
	}

	line := strings.TrimSpace(cmd[len(cmd)-1])
	line = regexp.MustCompile(`\|\|\s*(exit\s*\d*|false)\s*;?$`).ReplaceAllString(line, "")
	for _, separator := range []string{"||", ";", "\n", " & "} {
		if strings.Contains(line, separator) {
			return "" // Another command may stand in for the first.
		}
	}

	plainWord := regexp.MustCompile(`^[\w./][\w./-]*(\s|$)`)
	return strings.TrimSpace(plainWord.FindString(line))
}
