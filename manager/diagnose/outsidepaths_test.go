package diagnose

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/volume"
)

func TestMissingPathWithDataElsewhere(t *testing.T) {
	for _, test := range []struct {
		name    string
		holders []string
		home    string
		want    string // in the command; "" leaves the advice to create the path
	}{
		{name: "no data yet"},
		{name: "on its own node", holders: []string{"a"}},
		{name: "on another node", holders: []string{"b"}, want: "skein.volume.group=web"},
		{name: "on several", holders: []string{"b", "c"}, want: "--constraint-add"},
		{name: "a copy on each node is meant", holders: []string{"b"}, home: "on"},
	} {
		t.Run(test.name, func(t *testing.T) {
			path := volume.Volume{Name: "/srv/data", Kind: volume.Bind}
			for _, node := range test.holders {
				path.Copies = append(path.Copies, volume.Copy{Node: node, NodeID: node, State: volume.Ready})
			}
			s := &service{cluster: &cluster{volumes: func() []volume.Volume { return []volume.Volume{path} }}}
			s.Spec.Name = "web"
			s.Spec.Labels = map[string]string{volumeHomeLabel: test.home}

			var task api.Task
			task.Slot = 2
			task.NodeID = "a"
			task.Spec.ContainerSpec = &swarm.ContainerSpec{Mounts: []mount.Mount{{Type: mount.TypeBind, Source: path.Name}}}

			f, found := s.dataElsewhere(task, path.Name)
			if found != (test.want != "") || !strings.Contains(f.Fix.Command, test.want) {
				t.Errorf("got %+v, want %q", f, test.want)
			}
		})
	}
}

func TestUnpinningNamesOnlyOwnPaths(t *testing.T) {
	node := swarm.Node{ID: "a"}
	pathOf := func(user string) volume.Volume {
		copies := []volume.Copy{{NodeID: node.ID, Bound: true, Users: []string{user}}}
		return volume.Volume{Name: "/srv/" + user, Kind: volume.Bind, Copies: copies}
	}
	c := &cluster{volumes: func() []volume.Volume { return []volume.Volume{pathOf("blog"), pathOf("shop")} }}

	for _, test := range []struct {
		name     string
		services []string
		want     string // the first word of the note
	}{
		{name: "the whole node", want: "/srv/blog"},
		{name: "one service", services: []string{"shop"}, want: "/srv/shop"},
		{name: "a service without a path", services: []string{"wiki"}},
	} {
		t.Run(test.name, func(t *testing.T) {
			note := c.withUnpinning(Fix{}, node, test.services).Note

			if path, _, _ := strings.Cut(note, " "); path != test.want {
				t.Errorf("got %q, want advice on %q", note, test.want)
			}
		})
	}
}
