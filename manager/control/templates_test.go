package control_test

import (
	"fmt"
	"strings"
	"testing"

	"skein/manager/api"
)

func TestBracesInVariables(t *testing.T) {
	f := setup(t)
	for i, c := range []struct {
		level       uint32
		value, want string
	}{
		{api.LevelGates - 1, "hunter2{{x", `the variable A is no template: if its {{ is meant as text, write {{"{{"}}`},
		{api.LevelGates - 1, `hunter2{{"{{"}}x`, "<nil>"},
		{api.LevelGates, "hunter2{{x", "<nil>"},
		{api.LevelGates, "{{.Task.Slot}}{{hunter2}}", `Env[0] = "A=...": invalid template`},
		{api.LevelGates, "{{.Task.hunter2}}", `write {{"{{"}}`},
	} {
		f.level(c.level)
		spec := fmt.Appendf(nil, `{"Name":"s%d","TaskTemplate":{"ContainerSpec":{"Image":"i","Env":[%q]}}}`, i, "A="+c.value)
		_, err := f.srv.CreateService(t.Context(), &api.CreateRequest{SpecJson: spec})
		if got := fmt.Sprint(err); !strings.Contains(got, c.want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s at level %d: %v, want %s without the value", c.value, c.level, err, c.want)
		}
	}
}
