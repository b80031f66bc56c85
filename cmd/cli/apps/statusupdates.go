package apps

import (
	"fmt"
	"io"

	"skein/manager/api/health"
)

// printUpdates gives a line to each unfinished update. The table names the new image, which may run nowhere yet.
func printUpdates(w io.Writer, apps []app, shown []service) {
	// The line of a stuck deploy has the count and the wait already.
	holdsUpDeploy := map[string]bool{}
	for _, a := range apps {
		holdsUpDeploy[a.Deploy.StuckService] = true
	}

	var lines []string
	for _, s := range shown {
		if s.Update != nil && !holdsUpDeploy[s.Name] {
			lines = append(lines, describeUpdate(s.Service))
		}
	}

	if len(lines) > 0 {
		fmt.Fprintln(w)
	}
	for _, line := range lines {
		printWrapped(w, line)
	}
}

func describeUpdate(s health.Service) string {
	u := s.Update
	kind, version := "update", "new"
	if u.Rollback {
		kind, version = "rollback", "earlier"
	}
	if u.Paused {
		kind = "paused " + kind
	}

	line := fmt.Sprintf("%s: %s: %d of %d tasks have the %s version", s.Name, kind, u.UpToDate, u.Wanted, version)
	waitsForStop := u.Wait == health.WaitsForStart && s.StopWait != nil // That gets a line of its own.
	if u.Detail != "" && !waitsForStop && !reasonExplainsWait(s) {
		line += "; " + u.Detail
	}
	return line
}

// reasonExplainsWait reports whether one of a service's reasons, which get lines of their own, says what its update waits for.
func reasonExplainsWait(s health.Service) bool {
	waitsForTask := s.Update.Wait == health.WaitsForNode || s.Update.Wait == health.WaitsForStart
	return waitsForTask && s.Has(health.NoTask, health.FewTasks, health.Unhealthy, health.MemberWaits)
}
