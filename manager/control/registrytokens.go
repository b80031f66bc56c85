package control

import (
	"context"
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/errkind"
)

const maxRegistryTokens = 200 // they are in the cluster's record, which every change of it rewrites

// AddRegistryToken lets who has the token into the registry of every node. Those that have expired make room.
func (s *Server) AddRegistryToken(ctx context.Context, t *api.RegistryToken) (*api.Empty, error) {
	if !api.ValidID(t.Id) || len(t.SecretSha256) != 32 || len(t.Description) > maxTokenText || strings.ContainsFunc(t.Description, func(c rune) bool { return c < ' ' }) {
		return nil, errkind.Invalid("registry token: want an id, the SHA-256 digest of a secret, and at most %d printable bytes of description", maxTokenText)
	}
	err := s.changeCluster(ctx, func(c *api.ClusterRecord) error {
		now := s.cfg.Now().UnixNano()
		c.RegistryTokens = slices.DeleteFunc(c.RegistryTokens, func(o *api.RegistryToken) bool { return o.Expires != 0 && o.Expires <= now })
		if len(c.RegistryTokens) >= maxRegistryTokens {
			return errkind.Exhausted("registry token: the cluster has %d already: remove some with \"skein registry token rm\"", maxRegistryTokens)
		}
		c.RegistryTokens = append(c.RegistryTokens, t)
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.log.Info("registry token made", "token", t.Id, "read_only", t.ReadOnly, "expires", instant(t.Expires))
	return &api.Empty{}, nil
}

// ListRegistryTokens lists the tokens, expired ones too until others take their place.
func (s *Server) ListRegistryTokens(ctx context.Context, _ *api.Empty) (*api.RegistryTokens, error) {
	out := &api.RegistryTokens{}
	err := s.read(ctx, func(tx store.ReadTx) error {
		out.Tokens = tx.Cluster().GetRegistryTokens()
		return nil
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

// RemoveRegistryToken ends a token, named by its id or the begin of it.
func (s *Server) RemoveRegistryToken(ctx context.Context, r *api.GetRequest) (*api.Empty, error) {
	id := ""
	err := s.changeCluster(ctx, func(c *api.ClusterRecord) error {
		named := func(t *api.RegistryToken) bool { return r.Ref != "" && strings.HasPrefix(t.Id, r.Ref) }
		i := slices.IndexFunc(c.RegistryTokens, named)
		if i < 0 {
			return errkind.NotFound("registry token %.80s not found: \"skein registry token ls\" lists them", r.Ref)
		}
		id = c.RegistryTokens[i].Id
		c.RegistryTokens = slices.Delete(c.RegistryTokens, i, i+1)
		if slices.ContainsFunc(c.RegistryTokens, named) {
			return errkind.Invalid("registry token %s is ambiguous: give more of its id", r.Ref)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.log.Info("registry token removed", "token", id)
	return &api.Empty{}, nil
}
