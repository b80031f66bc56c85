package share

import (
	"cmp"
	"context"
	"crypto"
	"encoding/base64"
	"encoding/json"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/registry"
	"github.com/moby/moby/api/types/swarm"
	"github.com/opencontainers/go-digest"
	"google.golang.org/grpc"

	"skein/agent/api/dockerapi"
	"skein/agent/images/trust"
	"skein/manager/api"
	"skein/runtime/errkind"
)

// Origin asks an image's registry about it. Images are named with their digest.
type Origin interface {
	// Has returns nil if the registry has the image.
	Has(ctx context.Context, image string, auth *registry.AuthConfig) error
	// Signatures reads what signs the image.
	Signatures(ctx context.Context, image string, auth *registry.AuthConfig) ([]trust.Signature, error)
}

// Verifying is this node's place in the cluster for the Docker API. It verifies where images are from and who signed them if the cluster's policy
// wants that: the leader, which knows the policy, speaks to no registry.
type Verifying struct {
	dockerapi.Swarm
	share  *Share
	origin Origin
}

// Verifying returns swarm with images of services verified.
func (s *Share) Verifying(swarm dockerapi.Swarm, origin Origin) Verifying {
	return Verifying{swarm, s, origin}
}

// Control is the client of the control service.
func (v Verifying) Control(ctx context.Context) (api.ControlClient, error) {
	ctl, err := v.Swarm.Control(ctx)
	if err != nil {
		return nil, err
	}
	return verifyingControl{ctl, v}, nil
}

type verifyingControl struct {
	api.ControlClient
	v Verifying
}

// CreateService asks the leader, and again with each image verified for which that was missing.
func (c verifyingControl) CreateService(ctx context.Context, r *api.CreateRequest, o ...grpc.CallOption) (out *api.Created, err error) {
	err = c.v.ask(ctx, r.SpecJson, r.RegistryAuth, func(checked string) error {
		r.CheckedImage = checked
		out, err = c.ControlClient.CreateService(ctx, r, o...)
		return err
	})
	return out, err
}

// UpdateService does the same for an update.
func (c verifyingControl) UpdateService(ctx context.Context, r *api.UpdateRequest, o ...grpc.CallOption) (out *api.Updated, err error) {
	if r.Rollback != "" {
		return c.ControlClient.UpdateService(ctx, r, o...)
	}
	err = c.v.ask(ctx, r.SpecJson, r.RegistryAuth, func(checked string) error {
		r.CheckedImage = checked
		out, err = c.ControlClient.UpdateService(ctx, r, o...)
		return err
	})
	return out, err
}

// ask repeats a write of a spec for as long as the policy refuses an image that its registry can vouch for.
func (v Verifying) ask(ctx context.Context, specJSON []byte, header string, write func(checked string) error) error {
	var verified []string
	for {
		refusal := write(api.CheckedImages(verified))
		var spec swarm.ServiceSpec
		if !errdefs.IsPermissionDenied(refusal) || json.Unmarshal(specJSON, &spec) != nil {
			return refusal
		}
		refused, auth := api.RefusedImage(refusal, &spec, header, verified)
		image, err := v.Verify(ctx, refused, auth)
		if image == "" {
			return cmp.Or(err, refusal)
		}
		verified = append(verified, image)
	}
}

// Verify returns the image of a spec if its registry proves what the policy wants. It returns none where that would not help, and an error that says
// what is missing.
func (v Verifying) Verify(ctx context.Context, specJSON []byte, header string) (image string, err error) {
	var spec swarm.ServiceSpec
	if json.Unmarshal(specJSON, &spec) != nil || spec.TaskTemplate.ContainerSpec == nil {
		return "", nil
	}
	image = spec.TaskTemplate.ContainerSpec.Image
	named, err := reference.ParseNormalizedNamed(image)
	digested, ok := named.(reference.Digested)
	if err != nil || !ok {
		return "", nil // the leader has said what it wants
	}
	rule, err := v.rule(ctx, named)
	host := reference.Domain(named)
	if err != nil || rule == nil || len(rule.Registries) > 0 && !slices.Contains(rule.Registries, host) {
		return "", err
	}
	if len(rule.Keys) == 0 {
		if err := v.origin.Has(ctx, image, credentials(header)); err != nil {
			return "", errkind.Denied("image %s: the cluster's image policy (rule %q) wants it to be from %s: %s; push it there, or change the policy (\"skein image policy\")",
				image, rule.Images, strings.Join(rule.Registries, ", "), oneLine(err))
		}
		return image, nil
	}
	if err := v.signed(ctx, image, digested.Digest(), rule.Keys, credentials(header)); err != nil {
		return "", errkind.Denied("image %s: the cluster's image policy (rule %q) wants a signature: %s; sign it with \"cosign sign --key cosign.key\", or change the policy (\"skein image policy\")",
			image, rule.Images, oneLine(err))
	}
	return image, nil
}

func oneLine(err error) string { return strings.ReplaceAll(err.Error(), "\n", "; ") }

// signed returns nil if one of the keys signed the image.
func (v Verifying) signed(ctx context.Context, image string, d digest.Digest, policy []string, auth *registry.AuthConfig) error {
	var keys []crypto.PublicKey
	for _, k := range policy {
		key, err := trust.ParseKey(k)
		if err != nil {
			return err
		}
		keys = append(keys, key)
	}
	signatures, err := v.origin.Signatures(ctx, image, auth)
	if err != nil {
		return err
	}
	return trust.Verify(d, keys, signatures)
}

func (v Verifying) rule(ctx context.Context, image reference.Named) (*api.ImageRule, error) {
	_, client, err := v.share.cluster.Images(ctx)
	if err != nil {
		return nil, err
	}
	text, err := client.GetImagePolicy(ctx, &api.Empty{})
	if err != nil {
		return nil, err
	}
	p, err := api.ParseImagePolicy(text.Json)
	if err != nil {
		return nil, err
	}
	return p.Rule(image), nil
}

// credentials reads docker's header. One that cannot be read is none: the leader has refused it before.
func credentials(header string) *registry.AuthConfig {
	b, err := base64.URLEncoding.DecodeString(header)
	var a registry.AuthConfig
	if header == "" || err != nil || json.Unmarshal(b, &a) != nil {
		return nil
	}
	return &a
}
