package volume

import (
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
)

func TestWhichNamesAPolicyMayHave(t *testing.T) {
	for _, c := range []struct {
		name   string
		global bool
		want   bool
	}{
		{name: "data", want: true},
		{name: "data", global: true, want: true},
		{name: "data-{{.Task.Slot}}", want: true},
		{name: "my.data-{{ .Task.Slot }}", want: true},
		{name: `{{.Service.Name}}-{{printf "%02d" .Task.Slot}}`, want: true},
		{name: "data-{{.Task.Slot}}", global: true},
		{name: "{{.Service.Name}}"},
		{name: "data-{{.Node.ID}}"},
		{name: "data-{{.Task.Slot}}-{{.Node.Hostname}}"},
		{name: "data-{{.Task.Slot}}-{{.Task.ID}}"},
		{name: "data-{{.Task.Name}}"},
		{name: `data-{{.Task.Slot}}-{{index . "Node" "ID"}}`},
	} {
		spec := &swarm.ServiceSpec{}
		spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Mounts: []mount.Mount{{Type: mount.TypeVolume, Source: c.name}}}
		spec.Labels = map[string]string{LabelStandby + "." + c.name + ".every": "1m"}
		if c.global {
			spec.Mode.Global = &swarm.GlobalService{}
		}
		if err := CheckStandbys(spec); (err == nil) != c.want {
			t.Errorf("%s (global: %v): got %v, want accepted: %v", c.name, c.global, err, c.want)
		}
		if policies, err := StandbyPolicies(spec.Labels); err != nil || policies[0].Volume != c.name {
			t.Errorf("%s: got the policies %v, %v", c.name, policies, err)
		}
	}
}
