package verbs

import (
	"errors"
	"strings"
	"testing"

	"skein/cmd/cli/output"
	"skein/manager/api/requestspb"
	"skein/runtime/errkind"
)

func TestFollowingRequests(t *testing.T) {
	var out strings.Builder
	f := requestFollower{out: &out, notes: &out, options: &output.Options{Format: "table"}}
	shed := []requestspb.Request{{Status: 503, Shed: true, Method: "GET", Host: "a", Path: "/\x1b[2J", Client: "::1"}}
	const header = "TIME STATUS DURATION METHOD PATH CLIENT TASK "
	const row = `0001-01-01T00:00:00.000Z 503 overload 0.0ms GET a/\x1b[2J ::1 -`

	// Each step follows the one before.
	for _, step := range []struct {
		name, cursor, prints string
		result               requestspb.Result
		err                  error
		ends                 bool
	}{
		{name: "the first request", result: requestspb.Result{Cursor: "1", Requests: shed}, prints: header + row},
		{name: "the daemon stops", cursor: "1", err: errors.New("no daemon"), prints: "Still trying: no daemon"},
		{name: "it stays away", cursor: "1", err: errors.New("no daemon")},
		{name: "it is back", cursor: "1", result: requestspb.Result{Cursor: "2", Requests: shed, Missed: []string{"n1"}},
			prints: "All nodes respond again. Requests on node n1 may be missing here: they came too fast, or the daemon restarted. " + row},
		{name: "the token is revoked", cursor: "2", err: errkind.Denied("unknown token"), ends: true},
	} {
		t.Run(step.name, func(t *testing.T) {
			out.Reset()
			f.fetch = func(cursor string) (requestspb.Result, error) {
				if cursor != step.cursor {
					t.Errorf("asked after %q, want %q", cursor, step.cursor)
				}
				return step.result, step.err
			}

			err := f.poll()
			if got := strings.Join(strings.Fields(out.String()), " "); got != step.prints || (err != nil) != step.ends {
				t.Errorf("printed %q and returned %v, want %q", got, err, step.prints)
			}
		})
	}
}
