package hostname

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
)

// Users have data under these names: a row that fails is a loss of data, not an outdated test.
func TestOf(t *testing.T) {
	long, cut := "shop_"+strings.Repeat("a", 57), "shop-"+strings.Repeat("a", 47)
	socket := []mount.Mount{{Type: mount.TypeBind, Source: "/run/other.sock", Target: "/var/run/docker.sock"}}
	for _, test := range []struct {
		name, service, mark string
		container           swarm.ContainerSpec
		want                string
	}{
		{name: "a replica", service: "shop_db", mark: BySlot, want: "shop-db-2"},
		{name: "a global service", service: "shop_db", mark: ByNode, want: "shop-db-0123456789ab"},
		{name: "a hyphen in the service", service: "shop_a-b", mark: BySlot, want: "shop-a-b-2"},
		{name: "an underscore in the service", service: "shop_a_b", mark: BySlot, want: "shop-a-b-12e83499-2"},
		{name: "a hyphen in the stack", service: "shop-a_b", mark: BySlot, want: "shop-a-b-fb347b15-2"},
		{name: "capitals", service: "shop_DB", mark: BySlot, want: "shop-db-61852402-2"},
		{name: "a long name", service: long + "x", mark: BySlot, want: cut + "-fe36f734-2"},
		{name: "another long name", service: long + "y", mark: BySlot, want: cut + "-77e1b345-2"},
		{name: "no mark", service: "shop_db"},
		{name: "its own name", service: "shop_db", mark: BySlot, container: swarm.ContainerSpec{Hostname: "db"}},
		{name: "the engine's socket", service: "shop_db", mark: BySlot, container: swarm.ContainerSpec{Mounts: socket}},
		{name: "a socket proxy", service: "shop_db", mark: BySlot, container: swarm.ContainerSpec{Env: []string{"DOCKER_HOST=tcp://proxy:2375"}}},
	} {
		t.Run(test.name, func(t *testing.T) {
			labels := map[string]string{Label: test.mark}
			got := Of(Task{Service: test.service, ServiceLabels: labels, Container: &test.container, Slot: 2, NodeID: "0123456789abcdef"})
			if got != test.want || len(got) > 63 {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
