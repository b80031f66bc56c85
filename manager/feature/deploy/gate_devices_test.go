package deploy

import (
	"slices"
	"strings"
	"testing"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
)

func TestTheGateRefusesADeviceThatMayNotBeMounted(t *testing.T) {
	file := func(volume, device string) project.Project {
		return shop(app("web", "v1", with(`"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":%q,"Target":"/data",`+
			`"VolumeOptions":{"DriverConfig":{"Options":{"type":"none","o":"bind","device":%q}}}}]}}`, volume, device)))
	}

	for _, test := range []struct{ name, volume, device, want string }{
		{name: "unchanged", volume: "data", device: "/srv/old"},
		{name: "another spelling", volume: "data", device: "/srv//old/"},
		{name: "another folder", volume: "data", device: "/srv/new", want: "volume data may go on using /srv/old"},
		{name: "another folder and name", volume: "data2", device: "/srv/new"},
		{name: "a relative folder", volume: "data2", device: "./files", want: `volume data2 has the relative device "files"`},
	} {
		t.Run(test.name, func(t *testing.T) {
			inCluster(t, func(c *cluster) {
				c.deploy(file("data", "/srv/old"), project.Succeeded)

				notices := c.plan(file(test.volume, test.device)).Notices
				notices = slices.DeleteFunc(notices, func(n project.PlanNotice) bool { return !n.Refuses || !strings.HasPrefix(n.Text, "volume ") })

				switch {
				case test.want == "" && len(notices) == 0:
				case test.want == "", len(notices) != 1, !strings.HasPrefix(notices[0].Text, test.want):
					c.Errorf("got %s, want %q", ledger.Encode(notices), test.want)
				}
			})
		})
	}
}
