package deploy

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/api/types/system"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon/daemontest"
)

// script has a daemon's answers or errors by path. Each is used up but the last, which repeats.
type script map[string][]any

// run returns a command that talks to that daemon, and what the command prints.
func (s script) run(t *testing.T) (*run, *strings.Builder) {
	printed := &strings.Builder{}
	cmd := &cobra.Command{}
	cmd.SetContext(t.Context())
	cmd.SetOut(printed)
	cmd.SetErr(printed)
	return newRun(daemontest.Client(t, func(req *http.Request) (any, error) {
		answers := s[req.URL.Path]
		if len(answers) == 0 {
			return nil, errors.New("unexpected request for " + req.URL.Path)
		}
		if len(answers) > 1 {
			s[req.URL.Path] = answers[1:]
		}
		err, _ := answers[0].(error)
		return answers[0], err
	}), cmd), printed
}

func TestFirstRequestOutlastsALeaderChange(t *testing.T) {
	lost := errdefs.ErrUnavailable.WithMessage("whether it was done is unknown")
	for name, tc := range map[string]struct {
		manager, fails bool
		answers        []any
	}{
		"a new leader":    {manager: true, answers: []any{lost, lost, nil}},
		"no leader again": {manager: true, answers: []any{lost}, fails: true},
		"a refusal":       {manager: true, answers: []any{errdefs.ErrPermissionDenied, nil}, fails: true},
		"a worker":        {answers: []any{errdefs.ErrUnavailable, nil}, fails: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			r, printed := script{deploysPath: tc.answers, "/info": {system.Info{Swarm: swarm.Info{ControlAvailable: tc.manager}}}}.run(t)
			err := r.probe("shop")
			if (err != nil) != tc.fails || strings.Contains(fmt.Sprint(printed, err), lost.Error()) {
				t.Errorf("%s: %v, after %q", name, err, printed)
			}
		})
	}
}

func TestARefusalNamesTheRoleForDeploying(t *testing.T) {
	read, deploy := errdefs.ErrPermissionDenied.WithMessage("read:shop"), errdefs.ErrPermissionDenied.WithMessage("deploy:shop")
	for _, row := range []struct{ read, plan, want error }{
		{read, deploy, deploy},
		{read, errdefs.ErrInvalidArgument, read},
		{errdefs.ErrUnavailable, deploy, errdefs.ErrUnavailable},
	} {
		r, _ := script{stackPath("shop", "plan"): {row.plan}}.run(t)
		if got := r.refusalToDeploy("shop", row.read); !strings.Contains(got.Error(), row.want.Error()) {
			t.Errorf("%v: got %v", row, got)
		}
	}
}
