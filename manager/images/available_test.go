package images

import (
	"context"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
	"github.com/opencontainers/go-digest"

	"skein/runtime/packed"
)

func TestARollbackNeedsItsImages(t *testing.T) {
	const lacksImage = "no node and no registry has the image"

	build := func(f *fleet) *swarm.ServiceSpec { return specOf(f.pinned("v1")) }
	pulled := func(f *fleet) *swarm.ServiceSpec { return specOf("postgres:17@" + f.digest("hub")) }
	folder := func(f *fleet) *swarm.ServiceSpec {
		spec := specOf(f.pinned("v4"))
		image := packed.ImageOf("shop", packed.Layer{Digest: digest.FromString("site").String(), Size: 1})
		spec.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{image.Mount("./site", "/www")}
		return spec
	}
	removeAll := func(f *fleet) {
		f.has["m1"] = nil
		f.sync("m1")
	}

	for _, test := range []struct {
		name     string
		earlier  func(*fleet) *swarm.ServiceSpec
		then     func(*fleet)
		registry error
		want     string
	}{
		{name: "a node has the build", earlier: build, registry: errdefs.ErrNotFound},
		{name: "that node is down", earlier: build, then: func(f *fleet) { f.node("m1", "down") }, registry: errdefs.ErrNotFound},
		{name: "a new leader has no reports", earlier: build, then: func(f *fleet) { f.Lead(2) }, registry: errdefs.ErrNotFound},
		{name: "the build is gone", earlier: build, then: removeAll, registry: errdefs.ErrUnauthenticated, want: lacksImage + " app@"},
		{name: "but it was pushed", earlier: build, then: removeAll},
		{name: "the image in force is gone", earlier: func(f *fleet) *swarm.ServiceSpec { return specOf(f.pinned("v4")) }, then: removeAll, registry: errdefs.ErrNotFound},
		{name: "a pruned image of a registry", earlier: pulled},
		{name: "its registry does not respond", earlier: pulled, registry: errdefs.ErrUnavailable},
		{name: "its registry has dropped it", earlier: pulled, registry: errdefs.ErrNotFound, want: lacksImage + " postgres@"},
		{name: "a tag without a digest", earlier: func(*fleet) *swarm.ServiceSpec { return specOf("postgres:17") }, registry: errdefs.ErrNotFound},
		{name: "a bound folder is gone", earlier: folder, want: "no node has that version of ./site"},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := newFleet(t, "m1")
			f.cfg.AskRegistry = func(context.Context, string, []byte) error { return test.registry }
			f.deployFour("build")
			f.sync("m1")
			if test.then != nil {
				test.then(f)
			}

			err := f.CheckReturn(t.Context(), specOf(f.pinned("v4")), test.earlier(f), nil)
			if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
				t.Errorf("got %v, want %q", err, test.want)
			}
		})
	}
}

func TestOnlyTheRegistryOfAServiceSeesItsCredential(t *testing.T) {
	f := newFleet(t, "m1")
	f.sync("m1")

	var asked []string
	f.cfg.AskRegistry = func(_ context.Context, image string, auth []byte) error {
		asked = append(asked, image[:strings.Index(image, "@")]+" "+string(auth))
		return nil
	}

	earlier := specOf("one.example/web@" + f.digest("web"))
	earlier.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{{Type: mount.TypeImage, Source: "two.example/model@" + f.digest("model")}}
	err := f.CheckReturn(t.Context(), nil, earlier, []byte("login"))

	if got, want := strings.Join(asked, ", "), "one.example/web login, two.example/model "; err != nil || got != want {
		t.Errorf("asked %q, %v; want %q", got, err, want)
	}
}
