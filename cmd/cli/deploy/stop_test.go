package deploy

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/daemon/daemontest"
	"skein/manager/api/project"
)

func TestStopAndStart(t *testing.T) {
	starting := func(state project.State, detail string) project.StopProgress {
		return project.StopProgress{Services: []project.Progress{{Name: "shop_web", State: state, Detail: detail, Wanted: 2}}}
	}
	stopping := func(state project.State) project.StopProgress {
		p := starting(state, "")
		p.Stopped = &project.Stop{By: "user ci"}
		p.Warnings = []string{"warning: /cache"}
		return p
	}
	denied := errdefs.ErrPermissionDenied.WithMessage("needs deploy:shop")

	for _, c := range []struct {
		name    string
		command func(daemon.Client) *cobra.Command
		answers []any // in turn; the last repeats
		fails   bool
		once    []string
	}{
		{
			name: "a stop outlasts a leader", command: stopCommand,
			answers: []any{stopping(project.Running), errdefs.ErrUnavailable, stopping(project.Running), stopping(project.Succeeded)},
			once:    []string{"/cache", "shop_web  stopping", "shop_web  stopped", "skein stack start shop"},
		},
		{
			name: "a start outlasts a leader", command: startCommand,
			answers: []any{starting(project.Waiting, ""), errdefs.ErrUnavailable, starting(project.Running, ""), starting(project.Succeeded, "")},
			once:    []string{"shop_web  starting", "shop is running"},
		},
		{
			name: "a stop is reversed", command: stopCommand, fails: true,
			answers: []any{stopping(project.Running), starting(project.Succeeded, "")},
			once:    []string{"started it meanwhile"},
		},
		{
			name: "a start is reversed", command: startCommand, fails: true,
			answers: []any{starting(project.Running, ""), stopping(project.Succeeded)},
			once:    []string{"user ci has stopped it"},
		},
		{
			name: "a service fails", command: startCommand, fails: true,
			answers: []any{starting(project.Failed, "exit code 3")},
			once:    []string{"failed to start", "shop_web: exit code 3", "roll it back"},
		},
		{
			name: "the time is up", command: startCommand, fails: true,
			answers: []any{starting(project.Running, "no suitable node")},
			once:    []string{"after 10m", "shop_web: no suitable node", "roll it back"},
		},
		{name: "a reader", command: stopCommand, fails: true, answers: []any{denied, nil}, once: []string{"deploy:shop"}},
		{name: "a stranger", command: stopCommand, fails: true, answers: []any{denied}, once: []string{"deploy:shop"}},
		{name: "no such stack", command: startCommand, fails: true, answers: []any{errdefs.ErrNotFound}, once: []string{"not found"}},
	} {
		t.Run(c.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var requests, posts int
				cmd := c.command(daemontest.Client(t, func(req *http.Request) (any, error) {
					answer := c.answers[min(requests, len(c.answers)-1)]
					requests++
					if req.Method == http.MethodPost {
						posts++
					}
					err, _ := answer.(error)
					return answer, err
				}))

				var out strings.Builder
				cmd.SetOut(&out)
				cmd.SetErr(&out)
				cmd.SetContext(t.Context())

				err := cmd.RunE(cmd, []string{"shop"})
				if (err != nil) != c.fails || posts != 1 {
					t.Errorf("got %v after %d POSTs", err, posts)
				}

				fmt.Fprint(&out, err)
				for _, text := range c.once {
					if strings.Count(out.String(), text) != 1 {
						t.Errorf("want %q once in:\n%s", text, &out)
					}
				}
			})
		})
	}
}

func TestNamesCloseToStopAndStartAreNoVerbs(t *testing.T) {
	root, stack := &cobra.Command{Use: "skein"}, &cobra.Command{Use: "stack"}
	root.AddCommand(stack)
	stack.AddCommand(StackCommands(daemon.Client{})...)

	for word, want := range map[string]bool{"shop": false, "store": false, "stage": false, "stop": true, "history": true} {
		t.Run(word, func(t *testing.T) {
			if got := isVerb(root, word); got != want {
				t.Errorf("got %v", got)
			}
		})
	}
}

func TestStopAndStartRefuseAPath(t *testing.T) {
	for _, name := range []string{"shop/", "./shop", ".", ".."} {
		t.Run(name, func(t *testing.T) {
			client := daemontest.Client(t, func(*http.Request) (any, error) { return nil, errdefs.ErrNotFound.WithMessage("page not found") })

			for _, cmd := range []*cobra.Command{stopCommand(client), startCommand(client)} {
				cmd.SetContext(t.Context())
				if err := cmd.RunE(cmd, []string{name}); !strings.Contains(fmt.Sprint(err), "not the name of a stack") {
					t.Errorf("%s: got %v", cmd.Name(), err)
				}
			}
		})
	}
}
