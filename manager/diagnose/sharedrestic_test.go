package diagnose

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
)

func TestSharedResticRepository(t *testing.T) {
	const shared = "advice: stacks: blog, shop; workers: w"
	inUseOn := func(node string) volume.Copy { return volume.Copy{NodeID: node, Users: []string{"db"}} }

	// The stack shop has a volume on a manager, with backups in first. A row describes another volume, with backups in second.
	tests := []struct {
		name, first, second, stack string
		kind                       backup.Kind
		copy                       volume.Copy
		want                       string
	}{
		{"one repository", "restic:/a", "restic:/a", "blog", backup.Volume, inUseOn("w"), shared},
		{"a trailing slash", "restic:/a", "restic:/a/", "blog", backup.Volume, inUseOn("w"), shared},
		{"separate repositories", "restic:/a", "restic:/b", "blog", backup.Volume, inUseOn("w"), ""},
		{"archives", "s3://a/", "s3://a/", "blog", backup.Volume, inUseOn("w"), ""},
		{"one stack", "restic:/a", "restic:/a", "shop", backup.Volume, inUseOn("w"), ""},
		{"managers only", "restic:/a", "restic:/a", "blog", backup.Volume, inUseOn("m"), ""},
		{"a dump", "restic:/a", "restic:/a", "blog", backup.Dump, inUseOn("w"), ""},
		{"an unused copy", "restic:/a", "restic:/a", "blog", backup.Volume, volume.Copy{NodeID: "w"}, ""},
		{"a removed node", "restic:/a", "restic:/a", "blog", backup.Volume, inUseOn("gone"), ""},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			c := &cluster{byID: map[string]swarm.Node{
				"m": {ID: "m", Spec: swarm.NodeSpec{Role: swarm.NodeRoleManager}},
				"w": {ID: "w", Spec: swarm.NodeSpec{Role: swarm.NodeRoleWorker}},
			}}
			c.backups = func() []backup.Status {
				return []backup.Status{
					{Kind: backup.Cluster, Name: "cluster", Target: "first"},
					{Kind: backup.Volume, Name: "orders", Stack: "shop", Target: "first"},
					{Kind: test.kind, Name: "posts", Stack: test.stack, Target: "second"},
				}
			}
			c.volumes = func() []volume.Volume {
				return []volume.Volume{{Name: "orders", Copies: []volume.Copy{inUseOn("m")}}, {Name: "posts", Copies: []volume.Copy{test.copy}}}
			}

			got := ""
			for _, f := range c.checkSharedRestic([]backup.Target{{Name: "first", URL: test.first}, {Name: "second", URL: test.second}}) {
				got += f.Severity + ": " + strings.Join(f.Details, "; ")
			}
			if got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
