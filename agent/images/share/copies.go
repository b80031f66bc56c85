package share

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"slices"
	"strings"

	"skein/manager/api"
)

// copies is how many managers keep an image, beside the node that it was pushed to.
const copies = 2

// CopyStore is this node's images.
type CopyStore interface {
	// Copies lists what Fetch brought and is here still.
	Copies(context.Context) ([]string, error)
	// Fetch gets an image, NAME@DIGEST, from other nodes.
	Fetch(ctx context.Context, image string) error
	// Drop removes an image that Fetch brought.
	Drop(ctx context.Context, image string) error
}

// CopiesOf lists the images that a manager is to keep: of those whose names begin with host, as in all registries of nodes.
func CopiesOf(self string, managers []string, names []*api.ImageNameRecord, host string) []string {
	var out []string
	for _, n := range names {
		tag := strings.LastIndexByte(n.Name, ':')
		if !strings.HasPrefix(n.Name, host+"/") || tag < len(host) {
			continue
		}
		if slices.Contains(keepers(managers, n.Digest), self) {
			out = append(out, n.Name[:tag]+"@"+n.Digest)
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// keepers chooses the managers for an image: the same ones for as long as they are managers, and others for the next image.
func keepers(managers []string, digest string) []string {
	weight := func(m string) []byte { s := sha256.Sum256([]byte(m + digest)); return s[:] }
	list := slices.Clone(managers)
	slices.SortFunc(list, func(a, b string) int { return cmp.Or(bytes.Compare(weight(a), weight(b)), cmp.Compare(a, b)) })
	return list[:min(copies, len(list))]
}

// KeepCopies has the node hold those images, and no other copy. What fails is to be tried again.
func KeepCopies(ctx context.Context, node CopyStore, part []string) error {
	have, err := node.Copies(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for _, image := range have {
		if !slices.Contains(part, image) {
			errs = append(errs, node.Drop(ctx, image))
		}
	}
	for _, image := range part {
		if !slices.Contains(have, image) {
			errs = append(errs, node.Fetch(ctx, image))
		}
	}
	return errors.Join(errs...)
}
