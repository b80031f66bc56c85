package images

import (
	"slices"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
)

func TestMountedImagesArePinnedAndChecked(t *testing.T) {
	f := newFleet(t, "m1", "w1")
	former := f.name("m1", "build", "data:1", "former")
	app, data := f.name("m1", "build", "app:1", "app"), f.name("m1", "build", "data:1", "data")
	theirs, remote := f.name("w1", "import", "theirs:1", "theirs"), "r.example/x@"+f.digest("hub")
	f.allow(`"cluster","r.example"`)
	spec := func(images []string) *swarm.ServiceSpec {
		if images == nil {
			return nil
		}
		s := specOf(images[0])
		for _, source := range images[1:] {
			s.TaskTemplate.ContainerSpec.Mounts = append(s.TaskTemplate.ContainerSpec.Mounts, mount.Mount{Type: mount.TypeImage, Source: source})
		}
		return s
	}
	type images = []string
	for _, c := range []struct {
		what                     string
		spec, old, checked, want images // want nil: refused
	}{
		{what: "the cluster's", spec: images{"app:1", "data:1"}, want: images{app, data}},
		{what: "a worker's", spec: images{"app:1", "data:1", theirs}},
		{what: "another registry's", spec: images{"app:1", "other.example/x:1"}},
		{what: "not verified", spec: images{"app:1", remote}},
		{what: "verified", spec: images{"app:1", remote}, checked: images{"another", remote}, want: images{app, remote}},
		{what: "mounted before", spec: images{app, theirs, "data:1"}, old: images{app, theirs, "data:1"}, want: images{app, theirs, "data:1"}},
		{what: "mounted before, and run now", spec: images{theirs}, old: images{app, theirs}},
		{what: "built again", spec: images{app, "data:1"}, old: images{app, former}, want: images{app, data}},
		{what: "a former build", spec: images{former}},
		{what: "a rollback to it", spec: images{former}, checked: images{former}, want: images{former}},
	} {
		f.store.View(func(tx store.ReadTx) {
			s := spec(c.spec)
			_, err := Admit(tx, s, spec(c.old), api.CheckedImages(c.checked))
			if (err != nil) != (c.want == nil) || err == nil && !slices.Equal(api.ImagesOf(s), c.want) {
				t.Errorf("%s: %q, %v; want %q", c.what, api.ImagesOf(s), err, c.want)
			}
		})
	}
}
