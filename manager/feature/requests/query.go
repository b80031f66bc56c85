package requests

import (
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"skein/manager/api/requestspb"
	"skein/manager/store"
	"skein/runtime/errkind"
	"skein/runtime/instant"
)

const (
	shortList = 100
	longList  = 1000 // for a client that names a time, or follows
	maxSums   = 100

	maxCutPaths = 5 // they share one line of the command's output

	// statusCut selects the responses that a drain has cut, whatever their HTTP status.
	statusCut = "cut"
)

// query is what a client has asked for.
type query struct {
	name       string
	stacks     []string // nil: any
	onlyStacks bool

	since, until         time.Time
	minStatus, maxStatus uint32
	onlyCut              bool
	grouping             requestspb.Grouping
	after                cursor
	limit                int // of requests

	// Set by chooseServices.
	serviceNames map[string]string // by id
	serviceIDs   []string
	allServices  bool // in place of serviceIDs
}

var groupings = map[string]requestspb.Grouping{
	"":       requestspb.Grouping_NONE,
	"path":   requestspb.Grouping_BY_PATH,
	"client": requestspb.Grouping_BY_CLIENT,
}

func parseQuery(values url.Values, now time.Time) (_ *query, err error) {
	q := &query{name: values.Get("name"), stacks: values["stack"], onlyStacks: values.Get("only-stacks") == "true", until: now, limit: longList}

	grouping, ok := groupings[values.Get("by")]
	if !ok {
		return nil, errkind.Invalid("requests cannot be summed up by %.50q: use path or client", values.Get("by"))
	}
	q.grouping = grouping

	if q.since, err = parseSince(values.Get("since"), now); err != nil {
		return nil, err
	}
	q.onlyCut = strings.EqualFold(values.Get("status"), statusCut)
	if !q.onlyCut {
		if q.minStatus, q.maxStatus, err = parseStatus(values.Get("status")); err != nil {
			return nil, err
		}
	}
	if q.after, err = parseCursor(values.Get("after")); err != nil {
		return nil, err
	}

	if !q.wantsSums() {
		// The short list of cut responses would often have only WebSockets.
		if values.Get("since") == "" && len(q.after) == 0 && !q.onlyCut {
			q.limit = shortList
		}
		return q, nil
	}

	if q.maxStatus != 0 || q.onlyCut || len(q.after) > 0 {
		return nil, errkind.Invalid("sums cover all requests of their period, so they cannot be filtered by status or followed")
	}
	q.since = q.startOfSums()
	return q, nil
}

func (q *query) startOfSums() time.Time {
	return instant.Latest(q.since, q.until.Add(-requestspb.SumPeriod)).Truncate(requestspb.SumSlice)
}

// wantsCuts is false for a follower's polls, and for a client that looks for something else.
func (q *query) wantsCuts() bool { return len(q.after) == 0 && q.maxStatus == 0 }

func (q *query) wantsSums() bool { return q.grouping != requestspb.Grouping_NONE }

func parseSince(text string, now time.Time) (time.Time, error) {
	earliest := time.Unix(0, 0)
	if text == "" {
		return earliest, nil
	}
	if ago, err := time.ParseDuration(text); err == nil && ago >= 0 {
		return now.Add(-ago), nil
	}

	since, err := time.Parse(time.RFC3339, text)
	if err != nil || since.After(now) {
		return since, errkind.Invalid("invalid time %.50q: use a duration such as 10m, or a past time such as 2025-01-31T12:00:00Z", text)
	}
	return instant.Latest(since, earliest), nil
}

var statusPattern = regexp.MustCompile(`^[1-5](xx|[0-9][0-9])$`)

func parseStatus(text string) (lowest, highest uint32, _ error) {
	if text == "" {
		return 0, 0, nil
	}
	text = strings.ToLower(text)
	if !statusPattern.MatchString(text) {
		return 0, 0, errkind.Invalid("invalid status %.50q: use a class such as 5xx, a code such as 404, or cut", text)
	}

	// The pattern leaves only digits.
	low, _ := strconv.Atoi(strings.ReplaceAll(text, "x", "0"))
	high, _ := strconv.Atoi(strings.ReplaceAll(text, "x", "9"))
	return uint32(low), uint32(high), nil
}

func (q *query) forNode(n *store.Node, rows int) *requestspb.Query {
	asked := &requestspb.Query{
		AllServices: q.allServices,
		ServiceIds:  q.serviceIDs,
		Limit:       uint32(rows),
		Grouping:    q.grouping,
		MinStatus:   q.minStatus,
		MaxStatus:   q.maxStatus,
		OnlyCut:     q.onlyCut,
		After:       q.after[n.Index],
	}
	if q.wantsCuts() {
		asked.CutsSince = q.startOfSums().UnixNano()
	}

	// A follower gets all that is new, however long its poll was delayed.
	if asked.After == nil {
		asked.Since = q.since.UnixNano()
	}
	return asked
}
