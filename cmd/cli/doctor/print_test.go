package doctor

import (
	"strings"
	"testing"

	"skein/manager/api/checkup"
	"skein/manager/api/health"
)

func TestNoAllClearForAnAppThatIsScaledToZero(t *testing.T) {
	for code, want := range map[health.Code]bool{health.NoReplica: false, health.FailedDeploy: true} {
		found := []checkup.Finding{{Severity: checkup.Advice, Conditions: []string{string(code)}}}
		var printed strings.Builder
		err := verdict(found, printFindings(&printed, found))
		if err != nil || strings.Contains(printed.String(), "No problem found") != want {
			t.Errorf("%s: error %v, printed %q", code, err, &printed)
		}
	}
}
