package control_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api"
)

func TestServiceNeedsLevel(t *testing.T) {
	f := setup(t)
	for _, level := range []uint32{api.LevelTasks - 1, api.LevelTasks} {
		f.level(level)
		for i, field := range []string{
			`"Labels":{"skein.run":"--privileged"}`,
			`"Mounts":[{"Type":"volume","Source":"v","Target":"/v","VolumeOptions":{"DriverConfig":{"Options":{"size":"1g"}}}}]`,
		} {
			_, err := f.srv.CreateService(t.Context(), &api.CreateRequest{SpecJson: fmt.Appendf(nil, `{"Name":"s%d","TaskTemplate":{"ContainerSpec":{"Image":"i",%s}}}`, i, field)})
			if old := level < api.LevelTasks; old && !errdefs.IsFailedPrecondition(api.FromGRPC(err)) || !old && err != nil {
				t.Errorf("%s at level %d: %v", field, level, err)
			}
		}
	}
}

func TestVolumeGroupIsChecked(t *testing.T) {
	f := setup(t)
	for _, c := range []struct {
		level      uint32
		mode, want string
	}{{api.LevelDeploys, "Replicated", "needs feature level 7"}, {api.LevelVolumeGroups, "Global", "cannot stay on one node"}, {api.LevelVolumeGroups, "Replicated", "<nil>"}} {
		f.level(c.level)
		spec := fmt.Appendf(nil, `{"Name":"s","Labels":{"skein.volume.group":"g"},"Mode":{%q:{}},"TaskTemplate":{"ContainerSpec":{"Image":"i"}}}`, c.mode)
		if _, err := f.srv.CreateService(t.Context(), &api.CreateRequest{SpecJson: spec}); !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
