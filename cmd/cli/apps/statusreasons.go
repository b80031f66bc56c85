package apps

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"skein/manager/api/checkup"
	"skein/manager/api/health"
)

// printReasons says what is wrong with services, and how to fix it. A reason that several share is said once, with all their names.
func printReasons(w io.Writer, services []service) {
	names := map[health.Reason][]string{}
	for _, s := range services {
		for _, r := range s.reasonsToPrint() {
			names[r] = append(names[r], s.Name)
		}
	}

	for _, s := range services {
		var lines []string
		var log, cause string
		onlyInforms := true
		for _, r := range s.reasonsToPrint() {
			if names[r][0] != s.Name {
				continue
			}

			sharers := names[r]
			if r.IsAdvice() {
				sharers = checkup.Few(sharers) // A zone that comes back concerns every service.
			}
			lines = append(lines, strings.Join(sharers, ", ")+": "+r.Text)
			if r.Fix != "" {
				lines = append(lines, "  "+r.Fix)
			}

			onlyInforms = onlyInforms && r.IsAdvice() && r.Fix == ""
			log = cmp.Or(log, r.Log)
			cause = cmp.Or(cause, r.Cause)
		}
		if len(lines) == 0 {
			continue
		}

		fmt.Fprintln(w)
		for _, line := range lines {
			printWrapped(w, line)
		}
		if log != "" {
			printWrapped(w, "  Log: "+log)
		}
		if cause != "" {
			printWrapped(w, "  Cause: "+cause)
		}
		if !onlyInforms {
			printWrapped(w, "  See: skein why "+s.Name)
		}
	}
}

// reasonsToPrint puts advice first, so that a log line and a cause follow the reasons that they explain.
func (s service) reasonsToPrint() []health.Reason {
	var advice, problems []health.Reason
	for _, r := range s.Reasons {
		switch {
		case r.Code == health.Starting && s.Has(health.AwaitsStop): // The advice says what the tasks wait for.
		case r.IsAdvice():
			advice = append(advice, r)
		default:
			problems = append(problems, r)
		}
	}
	return append(advice, problems...)
}
