package diagnose

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"skein/manager/api/project"
)

func TestAdviceForAChangeOfVariables(t *testing.T) {
	deploys := []project.Deploy{
		{Source: project.FromEnv, Started: time.Unix(50, 0)},
		{Source: project.FromProject, Started: time.Unix(30, 0), Ended: time.Unix(40, 0)},
		{Source: project.FromEnv, Started: time.Unix(10, 0), Ended: time.Unix(20, 0)},
	}
	for second, want := range map[int64]bool{5: false, 10: true, 25: false, 35: false, 55: true} {
		if got := variableChangeAt(deploys, time.Unix(second, 0)); (got != nil) != want {
			t.Errorf("at %d: got %v", second, got)
		}
	}
	for _, d := range deploys {
		if fix := fmt.Sprint(fixFailedDeploy(d)); strings.Contains(fix, "skein env set") != (d.Source == project.FromEnv) {
			t.Errorf("%s: got %s", d.Source, fix)
		}
	}
}
