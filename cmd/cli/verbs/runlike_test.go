package verbs

import (
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
)

func TestMountsOfAOneOffCommand(t *testing.T) {
	const pgdata = "/var/lib/postgresql/data"
	named := func(source, target string) mount.Mount {
		return mount.Mount{Type: mount.TypeVolume, Source: source, Target: target}
	}

	for _, test := range []struct {
		name, image string
		mount       mount.Mount
		want        bool
	}{
		{name: "a named volume", image: "shop", mount: named("uploads", "/uploads"), want: true},
		{name: "a volume for each replica", image: "shop", mount: named("data{{.Task.Slot}}", "/data")},
		{name: "a database's volume", image: "postgres:17", mount: named("pg", pgdata)},
		{name: "a database's folder", image: "postgres:17", mount: mount.Mount{Type: mount.TypeBind, Source: "/shop/pg", Target: pgdata}},
		{name: "around a database's directory", image: "postgres:18", mount: named("pg", "/var/lib/postgresql")},
		{name: "inside a database's directory", image: "postgres:17", mount: named("wal", pgdata+"/pg_wal")},
		{name: "a database's dumps", image: "postgres:17", mount: named("dumps", "/dumps"), want: true},
		{name: "a new anonymous volume", image: "postgres:17", mount: named("", pgdata), want: true},
		{name: "a database with an unknown directory", image: "rabbitmq", mount: named("queues", "/var/lib/rabbitmq")},
	} {
		t.Run(test.name, func(t *testing.T) {
			var model swarm.ServiceSpec
			model.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Image: test.image, Mounts: []mount.Mount{test.mount}}

			job := jobLike(model, []string{"true"})

			if got := len(job.TaskTemplate.ContainerSpec.Mounts) == 1; got != test.want {
				t.Errorf("it is mounted: %v, want %v", got, test.want)
			}
		})
	}
}
