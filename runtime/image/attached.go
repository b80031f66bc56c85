package image

import (
	"context"
	"fmt"
	"net/http"

	"github.com/containerd/containerd/v2/core/remotes"
	"github.com/containerd/errdefs"
	"github.com/distribution/reference"

	"skein/runtime/image/attached"
)

// Attachment is a small document that a registry holds beside an image: a signature.
type Attachment = attached.Document

// Attached reads from an image's registry the documents of some media types that belong to it: those of the tag "sha256-HEX.sig" and those that
// refer to it. ref has a digest. s is a Store that Open made.
func Attached(ctx context.Context, s Store, ref string, a *Auth, types ...string) ([]Attachment, error) {
	o, ok := s.(*store)
	if !ok {
		return nil, fmt.Errorf("image store of type %T knows no registries", s)
	}
	named, err := parseRef(ref)
	if err != nil {
		return nil, err
	}
	digested, ok := named.(reference.Digested)
	if !ok {
		return nil, kind(errdefs.ErrInvalidArgument, "image %s has no digest", ref)
	}
	ctx = o.scope(ctx)
	resolver := func(transport http.RoundTripper) remotes.Resolver {
		origin := o.web.origin(registryHost(reference.Domain(named)), a)
		origin.Client.Transport = transport
		return o.web.resolverAt(origin)
	}
	out, err := attached.Read(ctx, o.web, resolver, named.Name(), digested.Digest(), types)
	if err != nil {
		return nil, fmt.Errorf("signatures of %s: %w", ref, explain(reference.Domain(named), err))
	}
	return out, nil
}
