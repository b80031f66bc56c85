package images

import (
	"context"

	"github.com/moby/moby/api/types/registry"

	"skein/agent/images/credential"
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
	var out []trust.Signature
	err := credential.Try(ctx, ref, auth, o.Login.Credential, func(auth *registry.AuthConfig) error {
		all, err := image.Attached(ctx, o.Store, ref, storeAuth(auth), trust.TypePayload, trust.TypeBundle)
		out = nil
		for _, a := range all {
			out = append(out, trust.Signature{Type: a.Layer.MediaType, Document: a.Data, Detached: a.Layer.Annotations[trust.AnnotationSignature]})
		}
		return err
	})
	return out, err
}
