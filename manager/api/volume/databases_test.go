package volume

import (
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
)

// withAnonymousVolumes takes lists of words.
func withAnonymousVolumes(image, targets, env string) *swarm.ContainerSpec {
	container := &swarm.ContainerSpec{Image: image, Env: strings.Fields(env)}
	for target := range strings.FieldsSeq(targets) {
		container.Mounts = append(container.Mounts, mount.Mount{Type: mount.TypeVolume, Target: target})
	}
	return container
}

func TestDirectoryOfALayout(t *testing.T) {
	for _, test := range []struct {
		name, image, mounts, env string
		want                     string
	}{
		{name: "no mount", image: "bitnami/postgresql", want: "/bitnami/postgresql/data"},
		{name: "its own variable", image: "bitnami/postgresql", env: "POSTGRESQL_DATA_DIR=/pg", want: "/pg"},
		{name: "the variable of another layout", image: "bitnami/postgresql", env: "PGDATA=/pg", want: "/bitnami/postgresql/data"},
		{name: "only the usual directory is mounted", image: "bitnami/redis", mounts: "/data", want: "/data"},
		{name: "both are mounted", image: "bitnami/redis", mounts: "/data /bitnami", want: "/bitnami/redis/data"},
		{name: "a version in the usual layout", image: "postgres", mounts: "/var/lib/postgresql/18", want: "/var/lib/postgresql/18/docker"},
	} {
		t.Run(test.name, func(t *testing.T) {
			if _, got := DatabaseDirectory(withAnonymousVolumes(test.image, test.mounts, test.env)); got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestARedisThatPersistsByDefault(t *testing.T) {
	const directory = "/bitnami/redis/data"

	for _, test := range []struct {
		name, image, mounts, env string
		hasData                  bool
	}{
		{name: "its directory is mounted", image: "bitnami/redis", mounts: directory, hasData: true},
		{name: "persistence is off", image: "bitnami/redis", mounts: directory, env: "REDIS_AOF_ENABLED=no"},
		{name: "nothing keeps its files", image: "bitnami/redis"},
		{name: "only /data is mounted", image: "bitnami/redis", mounts: CacheDirectory},
		{name: "the usual image", image: "redis", mounts: directory},
	} {
		t.Run(test.name, func(t *testing.T) {
			container := withAnonymousVolumes(test.image, test.mounts, test.env)

			if got := IsDatabaseWithData(container); got != test.hasData {
				t.Errorf("IsDatabaseWithData is %v", got)
			}
			if got := IsCache(container, directory); got == test.hasData {
				t.Errorf("IsCache is %v", got)
			}
			if !IsCache(container, CacheDirectory) {
				t.Errorf("the volume that nodes add at %s counts as data", CacheDirectory)
			}
		})
	}
}

func TestHoldsDatabaseInAnUnknownImage(t *testing.T) {
	for _, test := range []struct {
		name, target string
		want         bool
	}{
		{name: "the usual directory", target: "/var/lib/mysql", want: true},
		{name: "that of another layout", target: "/bitnami/postgresql/data", want: true},
		{name: "one that any app may use", target: "/data"},
	} {
		t.Run(test.name, func(t *testing.T) {
			container := withAnonymousVolumes("acme/db", test.target, "")

			if got := HoldsDatabase(container, container.Mounts[0]); got != test.want {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}
