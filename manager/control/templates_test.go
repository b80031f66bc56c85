package control_test

import (
	"fmt"
	"strings"
	"testing"

	"skein/manager/api"
)

func TestBracesInVariables(t *testing.T) {
	f := setup(t)
	for i, c := range []struct{ value, want string }{
		{`hunter2{{"{{"}}x`, "<nil>"},
		{"hunter2{{x", "<nil>"},
		{"{{.Task.Slot}}{{hunter2}}", `Env[0] = "A=...": invalid template`},
		{"{{.Task.hunter2}}", `write {{"{{"}}`},
	} {
		spec := fmt.Appendf(nil, `{"Name":"s%d","TaskTemplate":{"ContainerSpec":{"Image":"i","Env":[%q]}}}`, i, "A="+c.value)
		_, err := f.srv.CreateService(t.Context(), &api.CreateRequest{SpecJson: spec})
		if got := fmt.Sprint(err); !strings.Contains(got, c.want) || strings.Contains(got, "hunter2") {
			t.Errorf("%s: %v, want %s without the value", c.value, err, c.want)
		}
	}
}
