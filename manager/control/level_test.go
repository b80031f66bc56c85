package control_test

import (
	"fmt"
	"strings"
	"testing"

	"skein/manager/api"
)

func TestVolumeGroupIsChecked(t *testing.T) {
	f := setup(t)
	for _, c := range []struct{ mode, want string }{{"Global", "cannot stay on one node"}, {"Replicated", "<nil>"}} {
		spec := fmt.Appendf(nil, `{"Name":"s","Labels":{"skein.volume.group":"g"},"Mode":{%q:{}},"TaskTemplate":{"ContainerSpec":{"Image":"i"}}}`, c.mode)
		if _, err := f.srv.CreateService(t.Context(), &api.CreateRequest{SpecJson: spec}); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
