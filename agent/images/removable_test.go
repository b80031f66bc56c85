package images

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/containerd/containerd/v2/core/content"
	imagerecords "github.com/containerd/containerd/v2/core/images"
	"github.com/moby/moby/api/types/container"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/manager/api"
	"skein/runtime/image"
)

// listedImages, listedRecords and pulledContent stand in for an image store, which would need root.
type listedImages struct {
	image.Store
	list []image.Image
}

func (s listedImages) List(context.Context) ([]image.Image, error) { return s.list, nil }

type listedRecords struct {
	imagerecords.Store
	list []imagerecords.Image
}

func (s listedRecords) List(context.Context, ...string) ([]imagerecords.Image, error) {
	return s.list, nil
}

type pulledContent struct{ content.Store }

func (pulledContent) Info(context.Context, digest.Digest) (content.Info, error) {
	return content.Info{Labels: map[string]string{image.SourceLabel("registry.test"): "web"}}, nil
}

// backendWith has pulled some versions of one repository, a second apart. Their names serve as digests.
func backendWith(firstPull time.Time, versions ...digest.Digest) *Backend {
	var images listedImages
	var records listedRecords
	for i, version := range versions {
		target := ocispec.Descriptor{Digest: version}
		images.list = append(images.list, image.Image{ID: version, Target: target, Targets: []digest.Digest{version}})
		records.list = append(records.list, imagerecords.Image{Target: target, UpdatedAt: firstPull.Add(time.Duration(i) * time.Second)})
	}

	return &Backend{Config: Config{Store: images}, parts: image.Parts{Images: records, Content: pulledContent{}}}
}

func TestWhichImagesACleanupMayRemove(t *testing.T) {
	const old = 2 * cleanupMinAge
	tests := []struct {
		name          string
		age           time.Duration
		inUse, needed string
		ownRegistry   bool
		want          []digest.Digest
	}{
		{name: "unused ones, the oldest first", age: old, want: []digest.Digest{"v1", "v2", "v3", "v4"}},
		{name: "one in use keeps two more for a rollback", age: old, inUse: "v4", want: []digest.Digest{"v1"}},
		{name: "the cluster needs one", age: old, needed: "v2", want: []digest.Digest{"v1", "v3", "v4"}},
		{name: "just pulled", age: cleanupMinAge / 2},
		{name: "only the cluster has them", age: old, ownRegistry: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			now := time.Now()
			backend := backendWith(now.Add(-test.age), "v1", "v2", "v3", "v4")
			backend.Containers = &fakeContainers{all: map[string]container.InspectResponse{"c": {Image: test.inUse, State: &container.State{}}}}
			backend.Cluster = &leader{reply: api.SyncImagesReply{Needed: []*api.NeededImage{{Digest: test.needed}}}}
			cleanup := &Cleanup{Images: backend, Outside: func(string) bool { return !test.ownRegistry }}

			candidates, err := cleanup.removable(t.Context(), now)
			if err != nil {
				t.Fatal(err)
			}

			var got []digest.Digest
			for _, c := range candidates {
				got = append(got, c.img.ID)
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}
