package images

import (
	"context"
	"slices"
	"strings"

	"github.com/distribution/reference"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// GetImagePolicy shows whose images services may run.
func (s *Server) GetImagePolicy(ctx context.Context, _ *api.Empty) (*api.Object, error) {
	out := &api.Object{}
	return out, s.read(ctx, func(tx store.ReadTx) { out.Json = tx.Cluster().GetImagePolicy() })
}

// SetImagePolicy replaces the policy. Services that run are left alone; it holds for what is created or gets another image from now on.
func (s *Server) SetImagePolicy(ctx context.Context, r *api.Object) (*api.Empty, error) {
	p, err := api.ParseImagePolicy(r.Json)
	if err != nil {
		return nil, err
	}
	err = s.write(ctx, func(tx store.WriteTx) error {
		c := tx.Cluster()
		next := proto.Clone(c).(*api.ClusterRecord)
		if next.ImagePolicy = r.Json; len(p.Rules) == 0 {
			next.ImagePolicy = nil
		}
		tx.Add(api.Expecting("cluster", c.Id, c.Meta.GetVersion()))
		tx.Add(&api.Change{Kind: &api.Change_PutCluster{PutCluster: next}})
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.log.Info("image policy changed", "rules", len(p.Rules))
	return &api.Empty{}, nil
}

// Trusted refuses an image that the cluster's policy does not let services run. checked are images, with their digests, that were verified against
// the policy at their registries by the manager that the user asked, or when they were deployed: a digest alone does not say where an image is from.
func Trusted(tx store.ReadTx, image, checked string) error {
	isChecked := api.IsChecked(checked, image)
	return trusted(tx, image, isChecked, isChecked)
}

// trusted is Trusted. With former, an image is the cluster's also after its name has moved on.
func trusted(tx store.ReadTx, image string, checked, former bool) error {
	text := tx.Cluster().GetImagePolicy()
	if len(text) == 0 {
		return nil
	}
	p, err := api.ParseImagePolicy(text)
	if err != nil {
		return err
	}
	n, err := reference.ParseNormalizedNamed(image)
	if err != nil {
		return errkind.Invalid("image %.300q: %v", image, err)
	}
	rule := p.Rule(n)
	if rule == nil {
		return nil
	}
	deny := func(format string, args ...any) error {
		err := errkind.Denied("image %s: the cluster's image policy (rule %q) "+format+"; \"skein image policy\" shows it", append([]any{image, rule.Images}, args...)...)
		return reason.ImageRefused.About(image).Mark(err)
	}
	if slices.Contains(rule.Registries, api.FromCluster) && (ofCluster(tx, n) || former && wasOfCluster(tx, n)) {
		return nil
	}
	if host := reference.Domain(n); len(rule.Registries) > 0 && !slices.Contains(rule.Registries, host) {
		return deny("does not allow the registry %s, only %s: push the image there and use its name", host, strings.Join(rule.Registries, ", "))
	}
	_, digested := n.(reference.Digested)
	switch {
	case checked:
		return nil
	case len(rule.Keys) == 0 && (len(rule.Registries) == 0 || !digested): // a tag is its registry's word
		return nil
	case !digested:
		return deny("wants a signature, which only an image with its digest can have: name it as %s@sha256:…", image)
	case len(rule.Keys) == 0:
		return deny("wants it to be from %s, which was not verified: create the service by way of a manager's API", strings.Join(rule.Registries, ", "))
	}
	return deny("wants a signature by one of %d keys, and none was verified: sign it with \"cosign sign --key cosign.key\"", len(rule.Keys))
}

// ofCluster reports whether a person gave the image its name on a manager.
func ofCluster(tx store.ReadTx, n reference.Named) bool {
	d, ok := n.(reference.Digested)
	tagged, named := n.(reference.Tagged)
	if !ok || !named {
		return false
	}
	rec := tx.ImageName(n.Name() + ":" + tagged.Tag())
	return rec.GetByManager() && digestOf(rec) == d.Digest()
}

// wasOfCluster reports whether a person has ever named the image on a manager.
func wasOfCluster(tx store.ReadTx, n reference.Named) bool {
	d, ok := n.(reference.Digested)
	return ok && records.Get(tx, d.Digest().String()).Value.ByManager
}
