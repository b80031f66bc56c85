package deploy

import (
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/containerd/errdefs"
	dockercli "github.com/docker/cli/cli"

	"skein/cmd/cli/daemon/daemontest"
	"skein/manager/api/project"
)

func TestAttach(t *testing.T) {
	at := func(state project.State, cause *project.Cause) project.Deploy {
		return project.Deploy{ID: "shop.2", Verdict: project.Verdict{State: state, Cause: cause}, Events: []project.Event{{Message: "Updating"}}}
	}
	running, cause := at(project.Running, nil), &project.Cause{Message: "it crashed", ExitCode: new(3), Logs: []string{"\x1b[2Jbye"}}
	for name, c := range map[string]struct {
		answers []any // the last one repeats
		code    int
		want    string
	}{
		"through an outage": {[]any{running, errdefs.ErrUnavailable, errors.New("EOF"), running, at(project.Succeeded, nil)}, 0, "shop.2 succeeded"},
		"failed":            {[]any{running, at(project.Failed, cause)}, 1, "exit code: 3"},
		"rolled back":       {[]any{at(project.RollingBack, cause), at(project.RolledBack, cause)}, 2, `| \x1b[2Jbye`},
		"no leader returns": {[]any{running, errdefs.ErrUnavailable}, 1, "skein deploy attach shop.2"},
	} {
		synctest.Test(t, func(t *testing.T) {
			cmd := attachCommand(daemontest.Client(t, func(*http.Request) (any, error) {
				answer := c.answers[0]
				c.answers = c.answers[min(1, len(c.answers)-1):]
				err, _ := answer.(error)
				return answer, err
			}))
			var out strings.Builder
			cmd.SetOut(&out)
			cmd.SetErr(&out)
			cmd.SetArgs([]string{"shop.2"})
			code := 0
			if err := cmd.ExecuteContext(t.Context()); err != nil {
				status, _ := errors.AsType[dockercli.StatusError](err)
				code = max(1, status.StatusCode)
			}
			if text := out.String(); code != c.code || !strings.Contains(text, c.want) || strings.Count(text, "Updating") != 1 {
				t.Errorf("%s: exit code %d, want %d, %q and each event once:\n%s", name, code, c.code, c.want, text)
			}
		})
	}
}

// noDocker leaves a verdict without the stack's addresses.
