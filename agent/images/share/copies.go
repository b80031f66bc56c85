package share

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"time"

	"skein/manager/api"
)

const (
	copies      = 2                // managers that keep an image, beside the node that it was pushed to
	copiesAgain = time.Minute      // after something could not be fetched
	copiesLook  = 10 * time.Minute // people remove images, and managers come and go
)

// Copies keeps the images of the nodes' registries on further managers, so that they outlive the node that they were pushed to.
//
// Each manager works out by itself which images are its part, from what all of them know: the names that images have in the cluster,
// and who is a manager. Workers keep none, since they get images for their tasks alone.
type Copies struct {
	Store CopyStore
	Host  string // what the names of the nodes' registries begin with
	Off   bool   // this node keeps none
	Log   *slog.Logger
}

// Names calls f whenever the names of images change, and after the time that f returns, until ctx ends.
type Names func(ctx context.Context, f func(self string, managers []string, names []*api.ImageNameRecord) time.Duration)

// Run has this node hold its part until ctx ends. follow is nil on a worker.
func (c Copies) Run(ctx context.Context, follow Names) error {
	if follow == nil || c.Off {
		return keepCopies(ctx, c.Store, nil) // it may have had some
	}
	follow(ctx, func(self string, managers []string, names []*api.ImageNameRecord) time.Duration {
		err := keepCopies(ctx, c.Store, copiesOf(self, managers, names, c.Host))
		if err != nil && ctx.Err() == nil {
			c.Log.Info("copies of pushed images are missing: trying again", "err", err)
			return copiesAgain
		}
		return copiesLook
	})
	return nil
}

// CopyStore is this node's images.
type CopyStore interface {
	// Copies lists what FetchCopy brought and is here still.
	Copies(context.Context) ([]string, error)
	// FetchCopy gets an image, NAME@DIGEST, from other nodes.
	FetchCopy(ctx context.Context, image string) error
	// DropCopy removes an image that FetchCopy brought.
	DropCopy(ctx context.Context, image string) error
}

// copiesOf lists the images that a manager is to keep: of those whose names begin with host, as in all registries of nodes.
func copiesOf(self string, managers []string, names []*api.ImageNameRecord, host string) []string {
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

// keepCopies has the node hold those images, and no other copy. What fails is to be tried again.
func keepCopies(ctx context.Context, node CopyStore, part []string) error {
	have, err := node.Copies(ctx)
	if err != nil {
		return err
	}
	var errs []error
	for _, image := range have {
		if !slices.Contains(part, image) {
			errs = append(errs, node.DropCopy(ctx, image))
		}
	}
	for _, image := range part {
		if !slices.Contains(have, image) {
			errs = append(errs, node.FetchCopy(ctx, image))
		}
	}
	return errors.Join(errs...)
}
