package apps

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"skein/manager/api/health"
)

// healthWord is the state for people. A stopped app whose data is in danger keeps that state beside the word.
func healthWord(state health.State, stopped bool) string {
	switch {
	case !stopped:
		return string(state)
	case state == health.Healthy:
		return "stopped"
	}
	return "stopped, " + string(state)
}

// printStops says since when and by whom the apps of the shown services are stopped.
func printStops(w io.Writer, apps []app, shown []service) {
	isShown := func(own service) bool {
		return slices.ContainsFunc(shown, func(s service) bool { return s.Name == own.Name })
	}

	for _, a := range apps {
		if a.Stopped == nil || !slices.ContainsFunc(a.Services, isShown) {
			continue
		}

		fmt.Fprintln(w)
		printWrapped(w, fmt.Sprintf("%s was stopped %s by %s.", a.Name, strings.ToLower(ago(a.Stopped.Since)), a.Stopped.By))
		printWrapped(w, "  To start it: skein stack start "+a.Stack)
	}
}
