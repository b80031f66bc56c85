package deploy

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/daemon/daemontest"
	"skein/manager/api/project"
)

func TestOnlyStrictRefusesWithoutConsent(t *testing.T) {
	plan := project.Plan{Notices: []project.PlanNotice{{Text: "an old secret returns", NeedsConsent: true}}}
	var none daemon.Client
	for _, strict := range []bool{false, true} {
		if err := newRun(none, &cobra.Command{}).checkPlan(strict, plan); (err != nil) != strict {
			t.Errorf("strict %t: %v", strict, err)
		}
	}
}

func TestEnvReportsTheRefusalOfItsOwnRoute(t *testing.T) {
	cmd := envListCommand(daemontest.Client(t, func(req *http.Request) (any, error) {
		return nil, fmt.Errorf("%s: %w", req.RequestURI, errdefs.ErrPermissionDenied)
	}))
	cmd.SetOut(io.Discard)
	cmd.SetErr(io.Discard)
	cmd.SetArgs([]string{"--stack", "shop"})
	if err := cmd.ExecuteContext(t.Context()); err == nil || !strings.Contains(err.Error(), "/record") {
		t.Errorf("got %v", err)
	}
}
