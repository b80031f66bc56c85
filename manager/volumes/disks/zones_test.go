package disks_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	docker "github.com/moby/moby/api/types/volume"

	"skein/manager/store"
	"skein/manager/volumes/disks"
)

func zoneNames(zones []docker.Topology) string {
	var names []string
	for _, zone := range zones {
		names = append(names, zone.Segments["zone"])
	}
	return strings.Join(names, " ")
}

func TestZonesForCreation(t *testing.T) {
	const a, b = `{"Segments": {"zone": "a"}}`, `{"Segments": {"zone": "b"}}`
	for name, test := range map[string]struct {
		asked                string
		services             []string // by the nodes on which they may run
		otherInB, waits      bool
		requisite, preferred string
	}{
		"no service yet":           {requisite: "a b"},
		"no constraint":            {services: []string{"ab"}, requisite: "a b", preferred: "a b"},
		"a constraint":             {services: []string{"b"}, requisite: "a b", preferred: "b"},
		"two services":             {services: []string{"ab", "b"}, requisite: "a b", preferred: "b a"},
		"its other disk exists":    {services: []string{"ab"}, otherInB: true, requisite: "a b", preferred: "b"},
		"no driver where it runs":  {services: []string{"c"}, requisite: "a b", waits: true},
		"a person's preference":    {asked: `"Preferred": [` + a + `]`, services: []string{"b"}, preferred: "a"},
		"a person's list of zones": {asked: `"Requisite": [` + a + `,` + b + `]`, services: []string{"b"}, requisite: "a b", preferred: "b"},
		"a person's only zone":     {asked: `"Requisite": [` + a + `]`, services: []string{"b"}, requisite: "a"},
	} {
		other := disk(t, "other", "{}")
		other.Info.AccessibleTopology = []docker.Topology{{Segments: map[string]string{"zone": "b"}}}
		v := newView(other)
		for _, service := range test.services {
			v.task(service, "", "v")
			if container := v.services[service].Spec.TaskTemplate.ContainerSpec; test.otherInB {
				container.Mounts = append(container.Mounts, mount.Mount{Type: mount.TypeCluster, Source: "other"})
			}
		}
		d := disk(t, "v", `{"AccessibilityRequirements": {`+test.asked+`}}`)
		zones, ready := d.ZonesForCreation(v, func(svc *store.Service, node *store.Node) bool { return strings.Contains(svc.Name, node.Id) })
		if zoneNames(zones.Requisite) != test.requisite || zoneNames(zones.Preferred) != test.preferred || ready == test.waits {
			t.Errorf("%s: %+v, ready: %v", name, zones, ready)
		}
	}
}

func TestPlaceWithin(t *testing.T) {
	for name, test := range map[string]struct {
		allowed    []string
		down, want string
	}{
		"its zone is allowed":  {allowed: []string{"a", "b"}},
		"only another zone":    {allowed: []string{"a"}, want: "cluster volume v is in the zone zone=b, where the service may run on no node"},
		"no node at all":       {},
		"its zone has no node": {allowed: []string{"b"}, down: "b", want: "cluster volume v is in the zone zone=b, and the driver"},
	} {
		d := disk(t, "v", "{}")
		d.Info.AccessibleTopology = []docker.Topology{{Segments: map[string]string{"zone": "b"}}}
		v := newView(d)
		v.down = test.down
		why := disks.PlaceWithin(v, v.task("db", "", "v"), func(n *store.Node) bool { return slices.Contains(test.allowed, n.Id) }).Wait.Why
		if !strings.HasPrefix(why, test.want) || (why == "") != (test.want == "") {
			t.Errorf("%s: %q, want %q", name, why, test.want)
		}
	}
}
