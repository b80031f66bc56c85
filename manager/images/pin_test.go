package images

import (
	"slices"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/imagetag"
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

func TestATagIsRememberedOnlyWhileItMeansTheImage(t *testing.T) {
	f := newFleet(t, "m1", "w1")
	former := f.name("m1", "build", "app:1", "former")
	app := f.name("m1", "build", "app:1", "app")
	other := f.name("m1", "build", "other:1", "other")
	theirs := f.name("w1", "build", "theirs:1", "theirs")
	remote := "r.example/x:1@" + f.digest("hub")
	for _, c := range []struct {
		what, tag, image, wantImage string
		remembered                  bool
	}{
		{"the manager adds the digest", "app:1", "app:1", app, true},
		{"the client has added the digest", "app:1", app, app, true},
		{"the tag has moved to a newer build", "app:1", former, former, false},
		{"the service has got another image", "app:1", other, other, false},
		{"a worker's name", "theirs:1", theirs, theirs, false},
		{"a registry's tag", "r.example/x:1", "r.example/x:1", "r.example/x:1", false},
		{"a registry's digest", "r.example/x:1", remote, remote, false},
	} {
		labels := map[string]string{imagetag.Label: c.tag}
		spec := specOf(c.image)
		spec.Labels = labels
		var admitErr error
		if err := f.store.View(func(tx store.ReadTx) { _, admitErr = Admit(tx, spec, nil, "") }); err != nil || admitErr != nil {
			t.Fatalf("%s: %v, %v", c.what, err, admitErr)
		}
		_, remembered := spec.Labels[imagetag.Label]
		if image := spec.TaskTemplate.ContainerSpec.Image; image != c.wantImage || remembered != c.remembered {
			t.Errorf("%s: image %s, remembered %v; want %s, %v", c.what, image, remembered, c.wantImage, c.remembered)
		}
		if labels[imagetag.Label] != c.tag {
			t.Errorf("%s: the caller's map was changed, which may be the store's", c.what)
		}
	}
}
