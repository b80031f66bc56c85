package registry

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/opencontainers/go-digest"
)

// maxDepth bounds indexes of indexes that are taken over.
const maxDepth = 3

// follow has a tag name what it means by now. If that cannot be taken over, the tag stays as it is.
func (r *Registry) follow(ctx context.Context, name, ref string) {
	if r.newest == nil || digest.Digest(ref).Validate() == nil {
		return
	}
	asked := time.Now() // a push elsewhere while the image is fetched is newer
	d, err := r.newest(ctx, name, ref, r.names.pushed(name, ref))
	if err != nil {
		return
	}
	if t, err := r.names.find(name, ref); err == nil && t.Digest == d {
		return
	}
	_ = r.takeOver(AsOwner(ctx), name, ref, d, asked, 0) // an image that is not whole here is not served
}

// takeOver stores a manifest of the node's images, and those below it that the node has. ref is its tag or digest. It is no push, so Changed is not
// called: the name keeps its origin.
func (r *Registry) takeOver(ctx context.Context, name, ref string, d digest.Digest, at time.Time, depth int) error {
	b, err := r.storage.Open(ctx, name, d)
	if err != nil {
		return err
	}
	defer b.Close()
	if b.Size > maxManifest || depth > maxDepth {
		return fmt.Errorf("%s is no manifest", d)
	}
	text, err := io.ReadAll(b)
	if err != nil {
		return err
	}
	m, err := parseManifest(d.String(), typeOf(text), text)
	if err != nil {
		return err
	}
	for _, below := range m.refers {
		if below.Digest != m.subject {
			_ = r.takeOver(ctx, name, below.Digest.String(), below.Digest, at, depth+1) // the node keeps one platform of an index
		}
	}
	_, err = r.storeManifest(ctx, name, ref, m, text, at)
	return err
}
