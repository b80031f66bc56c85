package stack

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
)

// dataKind is the secrets or the configs of a stack, with the calls for them.
type dataKind struct {
	name    string
	wanted  map[string]Data
	inspect func(ctx context.Context, name string) (swarm.Secret, error)
	create  func(context.Context, swarm.SecretSpec) (id string, err error)
	update  func(ctx context.Context, have swarm.Secret, want swarm.SecretSpec) error
}

func dataKinds(c client.APIClient, s *Stack) []dataKind {
	config := func(s swarm.SecretSpec) swarm.ConfigSpec {
		return swarm.ConfigSpec{Annotations: s.Annotations, Data: s.Data, Templating: s.Templating}
	}
	return []dataKind{{
		name: "secret", wanted: s.Secrets,
		inspect: func(ctx context.Context, name string) (swarm.Secret, error) {
			r, err := c.SecretInspect(ctx, name, client.SecretInspectOptions{})
			return r.Secret, err
		},
		create: func(ctx context.Context, want swarm.SecretSpec) (string, error) {
			r, err := c.SecretCreate(ctx, client.SecretCreateOptions{Spec: want})
			return r.ID, err
		},
		update: func(ctx context.Context, have swarm.Secret, want swarm.SecretSpec) error {
			_, err := c.SecretUpdate(ctx, have.ID, client.SecretUpdateOptions{Version: have.Version, Spec: want})
			return err
		},
	}, {
		name: "config", wanted: s.Configs,
		inspect: func(ctx context.Context, name string) (swarm.Secret, error) {
			r, err := c.ConfigInspect(ctx, name, client.ConfigInspectOptions{})
			return swarm.Secret{ID: r.Config.ID, Meta: r.Config.Meta, Spec: swarm.SecretSpec{Data: r.Config.Spec.Data}}, err
		},
		create: func(ctx context.Context, want swarm.SecretSpec) (string, error) {
			r, err := c.ConfigCreate(ctx, client.ConfigCreateOptions{Spec: config(want)})
			return r.ID, err
		},
		update: func(ctx context.Context, have swarm.Secret, want swarm.SecretSpec) error {
			_, err := c.ConfigUpdate(ctx, have.ID, client.ConfigUpdateOptions{Version: have.Version, Spec: config(want)})
			return err
		},
	}}
}

func (k dataKind) check(ctx context.Context, d Data) error {
	_, err := k.inspect(ctx, d.Name)
	switch {
	case d.External:
	case errdefs.IsNotFound(err) && len(d.Data) == 0 && d.Driver == nil:
		if d.ifMissing != "" {
			return errors.New(d.ifMissing)
		}
		return fmt.Errorf("%s %s is empty: give it at least one byte", k.name, d.Name)
	case errdefs.IsNotFound(err):
		return nil
	}
	return err
}

// apply creates or updates one, and returns its id.
func (k dataKind) apply(ctx context.Context, d Data, out io.Writer) (string, error) {
	have, err := k.inspect(ctx, d.Name)
	switch {
	case d.External:
	case errdefs.IsNotFound(err):
		fmt.Fprintln(out, "Creating", k.name, d.Name)
		return k.create(ctx, d.SecretSpec)
	case err == nil:
		err = k.update(ctx, have, d.SecretSpec)
	}
	return have.ID, err
}

func setIDs(c *swarm.ContainerSpec, id func(kind, name string) string) {
	for _, r := range c.Secrets {
		r.SecretID = id("secret", r.SecretName)
	}
	for _, r := range c.Configs {
		r.ConfigID = id("config", r.ConfigName)
	}
}
