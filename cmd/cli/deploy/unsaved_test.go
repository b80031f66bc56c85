package deploy

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/volume"
)

func TestUnsavedDatabases(t *testing.T) {
	const data = "/var/lib/postgresql/data"
	for _, test := range []struct {
		name, image, anonymous string
		mounts                 []mount.Mount
		args                   []string
		backup                 map[string]string
		warns                  bool
	}{
		{name: "its only data", image: "postgres:17", anonymous: data, warns: true},
		{name: "a volume above the data", image: "postgres:18", anonymous: "/var/lib/postgresql", warns: true},
		{name: "the stack has backups", image: "postgres", anonymous: data, backup: map[string]string{"to": "offsite"}},
		{name: "the data has a named volume", image: "postgres", anonymous: "/var/lib/postgresql", mounts: []mount.Mount{{Source: "pg", Target: data}}},
		{name: "a volume beside the data", image: "mongo", anonymous: "/data/configdb"},
		{name: "a cache", image: "redis", anonymous: "/data"},
		{name: "a Redis that persists", image: "redis", args: []string{"--appendonly", "yes"}, anonymous: "/data", warns: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			var db project.Service
			db.Spec.Name = "shop_db"
			db.Spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Image: test.image, Args: test.args, Mounts: test.mounts}
			planned := []volume.Planned{{Name: volume.UnnamedName("shop_db", 1, test.anonymous), Effect: volume.CreatedEmpty}}

			got := unsavedDatabases(project.Project{Services: []project.Service{db}, Backup: test.backup}, planned)
			if (len(got) > 0) != test.warns || isRisky(project.Plan{Notices: got}) {
				t.Errorf("got %+v, want a warning: %v, and no question", got, test.warns)
			}
			if note := volume.NoteOnAnonymous(test.image, true); strings.Contains(note, "home=off") {
				t.Errorf("a database is advised to start empty: %s", note)
			}
		})
	}
}
