package diagnose

import (
	"fmt"
	"strings"
	"testing"

	"skein/manager/api/checkup"
)

func TestWhyKnowsHostNames(t *testing.T) {
	for lookup, want := range map[string]string{
		"member-2":  "host name of web.2",
		"membber-2": `"member-2"`,
		"cache":     "no service or task",
	} {
		w := newWorld()
		set(&w.web.Spec.TaskTemplate, `{"ContainerSpec":{"Hostname":"member-{{.Task.Slot}}","TTY":true},"Networks":[{"Target":"back"}]}`)
		w.task("pending", "", 0)
		w.tasks[1].Slot = 2
		w.paths[checkup.Path+"/id-a/task"] = fmt.Sprintf(`{"Lookups":[%q]}`, lookup)
		w.paths["/tasks/t0/logs"] = strings.Repeat("no such host\n", often)
		a, err := Why(t.Context(), w.get, nil, "web")
		if got := fmt.Sprint(a.Findings); err != nil || !strings.Contains(got, want) {
			t.Errorf("%s: %s, %v; want %s", lookup, got, err, want)
		}
	}
}
