package deploy

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon/daemontest"
	"skein/manager/api/project"
)

func TestWaitTurn(t *testing.T) {
	busy, second, free := project.Turn{Latest: "shop.1", Busy: true}, project.Turn{Latest: "shop.1", Ahead: 1}, project.Turn{Latest: "shop.1"}
	overtaken := project.Turn{Latest: "shop.2", Busy: true}
	for name, c := range map[string]struct {
		turns     []any // the last one repeats
		applies   []error
		build     time.Duration
		want, err string
	}{
		"at once":           {[]any{free}, nil, 0, "turn prepare apply leave", ""},
		"after two":         {[]any{busy, second, free}, nil, 0, "turn wait prepare apply leave", ""},
		"with a new leader": {[]any{busy, errdefs.ErrUnavailable, free}, nil, 0, "turn wait prepare apply leave", ""},
		"with a long build": {[]any{free}, nil, time.Minute + time.Second, "turn prepare turn apply leave", ""},
		"overtaken":         {[]any{free, overtaken, project.Turn{Latest: "shop.2"}}, []error{errdefs.ErrConflict}, 0, "turn prepare apply turn wait prepare apply leave", ""},
		"refused":           {[]any{free}, []error{errdefs.ErrConflict}, 0, "turn prepare apply turn leave", "conflict"},
		"too long":          {[]any{busy}, nil, 0, "turn wait leave", "has not got its turn within 1m0s: deploy shop.1 is in progress"},
	} {
		synctest.Test(t, func(t *testing.T) {
			steps := make(chan string, 100)
			cmd := &cobra.Command{}
			cmd.SetContext(t.Context())
			cmd.SetOut(&strings.Builder{})
			cmd.SetErr(&strings.Builder{})
			r := newRun(daemontest.Client(t, func(req *http.Request) (_ any, err error) {
				switch path := req.RequestURI; {
				case strings.HasSuffix(req.URL.Path, "/apply"):
					if steps <- "apply"; len(c.applies) > 0 {
						err, c.applies = c.applies[0], c.applies[1:]
					}
					return project.Deploy{Verdict: project.Verdict{State: project.Succeeded}}, err
				case strings.HasSuffix(path, "&leave"):
					steps <- "leave"
					return nil, nil
				case strings.HasSuffix(path, "&wait"):
					steps <- "wait"
					time.Sleep(5 * time.Second)
				default:
					steps <- "turn"
				}
				turn := c.turns[0]
				c.turns = c.turns[min(1, len(c.turns)-1):]
				err, _ = turn.(error)
				return turn, err
			}), cmd)
			r.waitTurn = time.Minute
			err := r.startInTurn("shop", func() (project.Deploy, error) {
				steps <- "prepare"
				time.Sleep(c.build)
				return r.apply("shop", project.Project{})
			})
			close(steps)
			var got []string
			for step := range steps {
				got = append(got, step)
			}
			if text := strings.Join(slices.Compact(got), " "); text != c.want || (err == nil) != (c.err == "") || !strings.Contains(fmt.Sprint(err), c.err) {
				t.Errorf("%s: %s, %v; want %s, %q", name, text, err, c.want, c.err)
			}
		})
	}
}
