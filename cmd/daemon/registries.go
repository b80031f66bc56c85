package daemon

import (
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/auxprogress"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"

	"skein/runtime/image"
	"skein/runtime/image/login"
	"skein/runtime/image/push"
)

// registryCerts is where docker's users put certificates of registries.
const registryCerts = "/etc/docker/certs.d"

// registries pushes and logs in for the API: docker's words around packages that do not know them.
type registries struct {
	images image.Store
	// event tells listeners of `docker events` that an image was pushed.
	event func(events.Message)
}

func (r registries) Push(ctx context.Context, ref string, auth *registry.AuthConfig, platform string, emit func(jsonstream.Message)) error {
	named, err := reference.ParseNormalizedNamed(ref)
	if err != nil {
		return err
	}
	refs := []string{named.String()}
	if reference.IsNameOnly(named) {
		if refs, err = push.Tags(ctx, r.images, ref); err != nil {
			return err
		}
	}
	emit(jsonstream.Message{Status: fmt.Sprintf("The push refers to repository [%s]", named.Name())})
	o := push.Options{Platform: platform, Progress: func(p image.Progress) {
		m := jsonstream.Message{ID: p.ID, Status: p.Action}
		if p.Total > 0 {
			m.Progress = &jsonstream.Progress{Current: p.Current, Total: p.Total}
		}
		emit(m)
	}}
	if auth != nil {
		o.Auth = &image.Auth{Username: auth.Username, Password: auth.Password, IdentityToken: auth.IdentityToken, RegistryToken: auth.RegistryToken}
	}
	for _, one := range refs {
		if err := r.pushOne(ctx, one, o, emit); err != nil {
			return err
		}
	}
	return nil
}

func (r registries) pushOne(ctx context.Context, ref string, o push.Options, emit func(jsonstream.Message)) error {
	res, err := push.Push(ctx, r.images, ref, o)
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
	name := reference.FamiliarString(named)
	now := time.Now()
	r.event(events.Message{Type: events.ImageEventType, Action: events.ActionPush, Scope: "local", Time: now.Unix(), TimeNano: now.UnixNano(),
		Actor: events.Actor{ID: name, Attributes: map[string]string{"name": reference.FamiliarName(named)}}})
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

func (r registries) Login(ctx context.Context, auth registry.AuthConfig) (string, error) {
	return login.Check(ctx, r.images, auth.ServerAddress, image.Auth{Username: auth.Username, Password: auth.Password, IdentityToken: auth.IdentityToken})
}
