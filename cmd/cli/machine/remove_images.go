package machine

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"skein/manager/api/printable"
)

// imageLimit is for other nodes to copy the images that only the leaving node has.
const imageLimit = 10 * time.Minute

var errImagesNotCopied = errors.New("no other node has these images yet")

// awaitImages waits for the copies that the managers order by themselves. It follows the drain, because tasks that move fetch their
// images even to a node that takes no copies.
func (r *removal) awaitImages(ctx context.Context) error {
	shown := 0
	err := await(ctx, imageLimit, func(ctx context.Context) error {
		dependents, err := r.readDependents(ctx)
		left := dependents.Images
		if err != nil || len(left) == 0 {
			return err
		}

		if len(left) != shown {
			shown = len(left)
			r.say(nameOf(r.leaving), "waiting until other nodes have its images (%d left)", shown)
		}
		return fmt.Errorf("%w:\n  %s", errImagesNotCopied, printable.Text(strings.Join(left, "\n  ")))
	})

	switch notCopied := errors.Is(err, errImagesNotCopied); {
	case err == nil:
		return nil
	case notCopied && r.force:
		r.warn("%v\nThey stay behind", err)
		return nil
	case notCopied:
		err = fmt.Errorf("%w\nCopying goes on in the background, except to nodes with a full disk or --no-registry-copies. "+
			`To copy one yourself, run "skein image pull --nodes NODE IMAGE"`, err)
	}
	return r.undoDrain(ctx, r.host.failed("hand over its images", err))
}
