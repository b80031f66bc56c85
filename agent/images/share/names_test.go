package share

import (
	"context"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/image"
	"github.com/moby/moby/api/types/registry"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
	"google.golang.org/grpc"

	"skein/agent/api/dockerapi"
	"skein/manager/api"
	"skein/manager/api/imagecheck"
)

// meanings is the image that a name means to each who may say; empty: none.
type meanings struct{ manager, registry, here, worker digest.Digest }

// leader knows what was named in the cluster.
type leader struct {
	nodes
	meanings
}

func (l *leader) Images(context.Context) (string, api.ImagesClient, error) { return "me", l, nil }

func (l *leader) GetImageName(context.Context, *api.ImageNameRequest, ...grpc.CallOption) (*api.ImageNameReply, error) {
	switch {
	case l.manager != "":
		return &api.ImageNameReply{Name: &api.ImageNameRecord{Digest: l.manager.String(), ByManager: true}}, nil
	case l.worker != "":
		return &api.ImageNameReply{Name: &api.ImageNameRecord{Digest: l.worker.String()}}, nil
	}
	return &api.ImageNameReply{}, nil
}

// own is the images of this node, and its way to registries.
type own struct {
	dockerapi.Images
	meanings
}

func (o own) Distribution(context.Context, string, *registry.AuthConfig) (registry.DistributionInspect, error) {
	if o.registry == "" {
		return registry.DistributionInspect{}, errdefs.ErrUnavailable
	}
	return registry.DistributionInspect{Descriptor: ocispec.Descriptor{Digest: o.registry}}, nil
}

func (o own) ImageInspect(context.Context, string, ...ocispec.Platform) (image.InspectResponse, error) {
	if o.here == "" {
		return image.InspectResponse{}, errdefs.ErrNotFound
	}
	platform := image.ManifestSummary{Descriptor: ocispec.Descriptor{Digest: digest.FromString("one platform")}}
	return image.InspectResponse{Descriptor: &ocispec.Descriptor{Digest: o.here}, Manifests: []image.ManifestSummary{platform}}, nil
}

// TestWhoseWordCounts: a manager's, the registry's, this manager's copy, and a worker's only where nobody else knows the name. Nothing is written.
func TestWhoseWordCounts(t *testing.T) {
	manager, remote, here, worker := digest.FromString("manager"), digest.FromString("registry"), digest.FromString("here"), digest.FromString("worker")
	for _, c := range []struct {
		known meanings
		want  digest.Digest
	}{
		{meanings{manager, remote, here, ""}, manager},
		{meanings{"", remote, here, worker}, remote},
		{meanings{"", "", here, worker}, here},
		{meanings{"", "", "", worker}, worker},
		{meanings{}, ""},
	} {
		s := New(&leader{meanings: c.known}, nil)
		got, err := s.Named(own{meanings: c.known}, historyOf(nil, 0)).Distribution(t.Context(), "web:1", nil)
		if got.Descriptor.Digest != c.want || (err == nil) != (c.want != "") {
			t.Errorf("known %+v: %s %v, want %s", c.known, got.Descriptor.Digest, err, c.want)
		}
	}
}

func TestComparisonWithTheRegistry(t *testing.T) {
	built, pushed := digest.FromString("built"), digest.FromString("pushed")
	tests := []struct {
		name         string
		served, want digest.Digest
		isUnasked    bool
	}{
		{name: "another image", served: pushed, want: pushed},
		{name: "an ordinary lookup", served: pushed, isUnasked: true},
		{name: "the same image", served: built},
		{name: "one platform of the same image", served: digest.FromString("one platform")},
		{name: "no response"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			ctx := t.Context()
			if !test.isUnasked {
				ctx = imagecheck.WithComparison(ctx)
			}
			known := meanings{manager: built, registry: test.served, here: built}

			got, err := New(&leader{meanings: known}, nil).Named(own{meanings: known}, historyOf(nil, 0)).Distribution(ctx, "acme/web:1", nil)

			if err != nil || got.Descriptor.Digest != built || got.Descriptor.Annotations[imagecheck.AnnotationRegistryDigest] != test.want.String() {
				t.Errorf("got %+v, %v", got.Descriptor, err)
			}
		})
	}
}
