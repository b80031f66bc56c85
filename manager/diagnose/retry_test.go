package diagnose

import (
	"strings"
	"testing"

	"skein/manager/api"
)

func TestOnlyChangesBelongInTheComposeFile(t *testing.T) {
	s := &service{cluster: &cluster{}}
	s.Spec.Name = "shop_web"
	s.Spec.Labels = map[string]string{stackLabel: "shop"}

	for _, test := range []struct {
		name      string
		fix       Fix
		namesFile bool
	}{
		{name: "a new limit", fix: s.update("--limit-pids {}", 100), namesFile: true},
		{name: "an interrupted task", fix: s.interruption(api.Task{}).Fix},
		{name: "an unknown failure", fix: s.startFailure(api.Task{}).Fix},
	} {
		t.Run(test.name, func(t *testing.T) {
			if strings.Contains(test.fix.Note, "Compose file") != test.namesFile {
				t.Errorf("%s has the note %q", test.fix.Command, test.fix.Note)
			}
		})
	}
}
