package images

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/auxprogress"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"

	"skein/agent/images/credential"
	"skein/runtime/image"
	"skein/runtime/image/login"
	"skein/runtime/image/push"
)

// Push implements dockerapi.Registries.
func (b *Backend) Push(ctx context.Context, ref string, auth *registry.AuthConfig, platform string, emit func(jsonstream.Message)) error {
	named, err := reference.ParseNormalizedNamed(ref)
	if err != nil {
		return err
	}
	refs := []string{named.String()}
	if reference.IsNameOnly(named) {
		if refs, err = push.Tags(ctx, b.Store, ref); err != nil {
			return err
		}
	}
	emit(jsonstream.Message{Status: fmt.Sprintf("The push refers to repository [%s]", named.Name())})
	o := push.Options{Auth: storeAuth(auth), Platform: platform, Progress: progressTo(emit)}
	for _, one := range refs {
		if err := b.pushOne(ctx, one, o, emit); err != nil {
			return err
		}
	}
	return nil
}

func (b *Backend) pushOne(ctx context.Context, ref string, o push.Options, emit func(jsonstream.Message)) error {
	res, err := push.Push(ctx, b.Store, ref, o)
	if err != nil {
		return err
	}
	named, err := reference.ParseNormalizedNamed(ref)
	if err != nil {
		return err
	}
	if res.Index != nil {
		aux(emit, auxprogress.ManifestPushedInsteadOfIndex{ManifestPushedInsteadOfIndex: true, OriginalIndex: *res.Index, SelectedManifest: res.Target})
	}
	if tagged, ok := named.(reference.Tagged); ok {
		emit(jsonstream.Message{Status: fmt.Sprintf("%s: digest: %s size: %d", tagged.Tag(), res.Target.Digest, res.Target.Size)})
		aux(emit, pushed{tagged.Tag(), res.Target.Digest.String(), res.Target.Size})
	}
	for _, text := range res.Warnings {
		emit(jsonstream.Message{Status: "WARNING: " + text})
	}
	b.emit(events.ImageEventType, events.ActionPush, reference.FamiliarString(named), map[string]string{"name": reference.FamiliarName(named)})
	return nil
}

// pushed is how programs learn what a tag became: SDKs look for it.
type pushed struct {
	Tag    string
	Digest string
	Size   int64
}

func aux(emit func(jsonstream.Message), v any) {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // plain types
	}
	raw := json.RawMessage(b)
	emit(jsonstream.Message{Aux: &raw})
}

// Login implements dockerapi.Registries.
func (b *Backend) Login(ctx context.Context, auth registry.AuthConfig) (string, error) {
	token, err := login.Check(ctx, b.Store, auth.ServerAddress, image.Auth{Username: auth.Username, Password: auth.Password, IdentityToken: auth.IdentityToken})
	if err == nil {
		credential.Forget(image.HostOf(auth.ServerAddress))
	}
	return token, err
}
