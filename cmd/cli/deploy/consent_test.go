package deploy

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"skein/cmd/cli/daemon/daemontest"
	"skein/manager/api/project"
)

func TestWhichPlansNeedAnAnswer(t *testing.T) {
	changing := func(c project.Change) project.Plan { return project.Plan{Changes: []project.Change{c}} }
	unfit := []project.TaskChange{{Count: 1, Unfit: "no node"}}
	for name, c := range map[string]struct {
		plan project.Plan
		want bool
	}{
		"an update":                 {changing(project.Change{Kind: "service", Action: project.Update}), false},
		"a service is removed":      {changing(project.Change{Kind: "service", Action: project.Remove}), true},
		"a file is removed":         {changing(project.Change{Kind: project.KindFile, Action: project.Remove}), false},
		"a task does not fit":       {changing(project.Change{Kind: "service", Tasks: unfit}), true},
		"a task did not fit before": {changing(project.Change{Kind: "service", Tasks: unfit, AlreadyUnfit: 1}), false},
		"a warning":                 {project.Plan{Notices: []project.PlanNotice{{Text: "a port is public"}}}, false},
	} {
		if got := isRisky(c.plan); got != c.want {
			t.Errorf("%s: asks: %v, want %v", name, got, c.want)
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
