package verbs

import (
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	"skein/manager/api/printable"
	"skein/manager/api/requestspb"
)

// requestSearch is what `skein requests` was asked for. The client applies the filters, and the leader all else.
type requestSearch struct {
	names             []string // one at most
	since, status, by string
	filters           []string
}

func (s requestSearch) query() url.Values {
	query := url.Values{"name": s.names, "since": {s.since}, "status": {s.status}, "by": {s.by}}

	// Leaders of all versions send the long list to a client that names a time.
	if len(s.filters) > 0 && s.since == "" {
		query.Set("since", time.Unix(0, 0).UTC().Format(time.RFC3339))
	}
	return query
}

// explainEmpty says what was searched, so that nobody takes an empty table for proof that a request never came.
func (s requestSearch) explainEmpty(w io.Writer, result requestspb.Result) {
	scope := "requests"
	if len(s.names) > 0 {
		scope += " to " + printable.Line(s.names[0])
	}
	if s.status != "" {
		scope += " with status " + printable.Line(s.status)
	}

	searched := len(result.Requests) + len(result.Sums)
	if searched == 0 {
		fmt.Fprintf(w, "Found no %s. Skein sees only the requests to routes.\n", scope)
		return
	}

	rows := "newest"
	if s.by != "" {
		rows = "largest sums of"
	}
	fmt.Fprintf(w, "Nothing matches %s among the %s %s (%d searched).\n", printable.Line(strings.Join(s.filters, ", ")), rows, scope, searched)
	fmt.Fprintln(w, `Filters match whole values as shown, with * for any text. Without the route option "log: on", paths and clients are masked: /products/*, 192.0.2.0/24.`)
}
