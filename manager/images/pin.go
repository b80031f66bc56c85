package images

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
	"github.com/opencontainers/go-digest"

	"skein/manager/api"
	"skein/manager/api/imagetag"
	"skein/manager/store"
	"skein/runtime/packed"
)

// Admit has all tasks of a spec run and mount the images that their names mean in the cluster now, and refuses one that the cluster's policy does
// not allow. It says where the images are from. One that is as in the old spec, which may be nil, is neither checked nor told of.
func Admit(tx store.ReadTx, spec, old *swarm.ServiceSpec, checked string) (notes []string, err error) {
	c := spec.TaskTemplate.ContainerSpec
	if c == nil {
		return nil, nil
	}
	var ran, mounted []string
	before := api.ImagesOf(old)
	if len(before) > 0 {
		ran, mounted = before[:1], before[1:]
	}
	admit := func(image *string, before []string) error {
		pinned, note := Pin(tx, *image)
		*image = pinned
		if slices.Contains(before, pinned) {
			return nil
		}
		if note != "" {
			notes = append(notes, note)
		}
		return Trusted(tx, pinned, checked)
	}
	err = admit(&c.Image, ran)
	DropStaleTag(tx, spec)
	for i, m := range c.Mounts {
		if packed.PathOf(m) != "" {
			continue // The policy is about what registries serve. It does not cover smaller project files either.
		}
		// A mount that was stored without a digest stays so: pinning it would replace the tasks of a service that is only scaled.
		if err == nil && m.Type == mount.TypeImage && !slices.Contains(mounted, m.Source) {
			err = admit(&c.Mounts[i].Source, mounted)
		}
	}
	return notes, err
}

// DropStaleTag takes the label of package imagetag from a spec, unless its tag means the spec's image in the cluster now.
// A client that is shown the tag therefore gets the same bytes when it sends the tag back, and sees the digest after the tag has moved.
func DropStaleTag(tx store.ReadTx, spec *swarm.ServiceSpec) {
	if _, labelled := spec.Labels[imagetag.Label]; !labelled {
		return
	}
	if tag := imagetag.Of(spec); tag != "" {
		pinned, _ := Pin(tx, tag)
		isClusterName := pinned != tag
		if isClusterName && pinned == spec.TaskTemplate.ContainerSpec.Image {
			return
		}
	}
	spec.Labels = maps.Clone(spec.Labels) // the map may be the store's
	delete(spec.Labels, imagetag.Label)
}

// Pin gives an image of a service's spec the digest that its name has in the cluster, so that all tasks run the same one. note says so to the
// user; it is empty where the cluster has no say. Names that workers gave do not count here: their registry is asked first.
func Pin(tx store.ReadTx, image string) (pinned, note string) {
	pinned, rec := PinToName(tx, image)
	if rec == nil {
		return pinned, ""
	}
	return pinned, Origin(tx, rec)
}

// PinToName is Pin with the cluster's record of the name, or nil, in the place of the note.
func PinToName(tx store.ReadTx, image string) (string, *store.ImageName) {
	n, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return image, nil
	}
	tag := "latest"
	if t, ok := n.(reference.Tagged); ok {
		tag = t.Tag()
	} else if !reference.IsNameOnly(n) {
		return image, nil // a digest alone
	}
	rec := tx.ImageName(n.Name() + ":" + tag)
	if rec == nil {
		return image, nil
	}
	switch d, ok := n.(reference.Digested); {
	case ok && d.Digest() != digestOf(rec):
		return image, nil
	case !ok && !rec.ByManager:
		return image, nil
	case !ok:
		image = reference.FamiliarName(n) + ":" + tag + "@" + rec.Digest
	}
	return image, rec
}

// Origin says where a name of the cluster is from.
func Origin(tx store.ReadTx, rec *store.ImageName) string {
	registry := "its registry was not asked"
	if !rec.ByManager {
		registry = "its registry does not give one of this name" // it was asked first
	}
	return fmt.Sprintf("image %s is %s of this cluster (%s); %s", familiar(rec.Name), short(rec.Digest), madeBy(tx, rec), registry)
}

func madeBy(tx store.ReadTx, rec *store.ImageName) string {
	node := rec.NodeId
	if n := tx.Node(rec.NodeId); n != nil {
		node = n.Hostname
	}
	return fmt.Sprintf("docker %s on node %s", rec.How, node)
}

func familiar(name string) string {
	if n, err := reference.ParseNormalizedNamed(name); err == nil {
		return reference.FamiliarString(n)
	}
	return name
}

func short(d string) string {
	_, hex, _ := strings.Cut(d, ":")
	return hex[:min(12, len(hex))]
}

func digestOf(rec *api.ImageNameRecord) digest.Digest { return digest.Digest(rec.GetDigest()) }
