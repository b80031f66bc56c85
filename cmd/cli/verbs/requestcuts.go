package verbs

import (
	"cmp"
	"fmt"
	"io"
	"strings"

	"skein/manager/api/printable"
	"skein/manager/api/requestspb"
)

// printCuts names the paths of which a drain has lately cut responses, and says what would have saved them. On a busy site, those
// responses have left the list of requests within seconds.
func (s requestSearch) printCuts(w io.Writer, result requestspb.Result) {
	var paths []string
	for _, cuts := range result.Cuts {
		path := printable.Line(cmp.Or(cuts.Key, "other paths"))
		paths = append(paths, fmt.Sprintf("%s (%d)", path, cuts.WebSockets+cuts.Streams+cuts.Responses))
	}
	if len(paths) > 0 {
		line := fmt.Sprintf("Recently cut by a drain: %s.", strings.Join(paths, ", "))
		if s.status == "" {
			line += " To list them, use --status cut."
		}
		fmt.Fprintln(w, line)
	}

	if advice := adviseOnCuts(result); advice != "" {
		fmt.Fprintln(w, advice)
	}
}

// adviseOnCuts returns nothing for WebSockets alone, because their clients reconnect.
func adviseOnCuts(result requestspb.Result) string {
	var hasResponses, hasStreams bool
	for _, cuts := range result.Cuts {
		hasResponses = hasResponses || cuts.Responses > 0
		hasStreams = hasStreams || cuts.Streams > 0
	}
	for _, r := range result.Requests { // These may be older than the counts.
		hasResponses = hasResponses || r.Cut == requestspb.CutResponse
		hasStreams = hasStreams || r.Cut == requestspb.CutStream
	}

	var cures []string
	if hasResponses {
		cures = append(cures, "For downloads and POST streams, raise stop_grace_period or the route's timeout; with only one replica, set drain.timeout.")
	}
	if hasStreams {
		cures = append(cures, "For event streams and gRPC streams, set a longer drain.timeout.")
	}
	if len(cures) == 0 {
		return ""
	}
	return "Cut responses outlasted a task that was being stopped. " + strings.Join(cures, " ") + ` See "Let long responses finish" in docs/guides/streams.md`
}
