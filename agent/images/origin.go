package images

import (
	"context"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/registry"

	"skein/agent/images/share"
	"skein/agent/images/trust"
	"skein/runtime/image"
)

// Origin asks registries about images of services (share.Origin), with the cluster's credential where the user has none.
type Origin struct {
	Login share.Login
	Store image.Store
}

// Has returns nil if the image's registry has it.
func (o Origin) Has(ctx context.Context, ref string, auth *registry.AuthConfig) error {
	_, err := o.Login.Distribution(ctx, ref, auth)
	return err
}

// Signatures reads what signs an image from its registry.
func (o Origin) Signatures(ctx context.Context, ref string, auth *registry.AuthConfig) ([]trust.Signature, error) {
	all, err := image.Attached(ctx, o.Store, ref, storeAuth(auth), trust.TypePayload, trust.TypeBundle)
	if errdefs.IsUnauthorized(err) || errdefs.IsPermissionDenied(err) {
		if ours, askErr := o.Login.Credential(ctx, ref); askErr == nil && ours != nil {
			all, err = image.Attached(ctx, o.Store, ref, storeAuth(ours), trust.TypePayload, trust.TypeBundle)
		}
	}
	var out []trust.Signature
	for _, a := range all {
		out = append(out, trust.Signature{Type: a.Layer.MediaType, Document: a.Data, Detached: a.Layer.Annotations[trust.AnnotationSignature]})
	}
	return out, err
}
