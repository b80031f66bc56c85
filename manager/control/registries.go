package control

import (
	"context"
	"encoding/json"
	"net/url"
	"strings"

	"github.com/moby/moby/api/types/registry"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/images/login"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// SetRegistry keeps a credential for a registry, for all services.
func (s *Server) SetRegistry(ctx context.Context, r *api.RegistryRecord) (*api.Empty, error) {
	rec := proto.Clone(r).(*api.RegistryRecord)
	var err error
	if rec.Host, err = registryHost(r.Host); err != nil {
		return nil, err
	}
	rec.Meta, rec.Username = nil, ""
	if rec.Helper != "" || rec.CloudIdentity {
		rec.Auth = nil
	} else {
		var auth registry.AuthConfig
		if json.Unmarshal(r.Auth, &auth) != nil || auth.Password == "" && auth.IdentityToken == "" {
			return nil, errkind.Invalid("registry %s: want a credential: a user name and password, or an identity token", rec.Host)
		}
		rec.Username = auth.Username
	}
	s.cfg.Clouds.Forget(rec.Host)
	if _, err := s.credential(ctx, rec); err != nil {
		return nil, err
	}
	err = s.write(ctx, func(tx store.WriteTx) error {
		tx.Add(&api.Change{Kind: &api.Change_PutRegistry{PutRegistry: rec}})
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.log.Info("credential for a registry set", "registry", rec.Host, "user", rec.Username, "helper", rec.Helper)
	return &api.Empty{}, nil
}

// ListRegistries shows for which registries the cluster has a credential, without the secrets.
func (s *Server) ListRegistries(ctx context.Context, _ *api.Empty) (*api.Registries, error) {
	out := &api.Registries{}
	return out, s.read(ctx, func(tx store.ReadTx) error {
		for _, r := range tx.Registries() {
			out.Registries = append(out.Registries, &api.RegistryRecord{Host: r.Host, Meta: r.Meta, Username: r.Username, Helper: r.Helper, CloudIdentity: r.CloudIdentity})
		}
		return nil
	})
}

// RemoveRegistry forgets the credential for a registry.
func (s *Server) RemoveRegistry(ctx context.Context, r *api.GetRequest) (*api.Empty, error) {
	host, err := registryHost(r.Ref)
	if err != nil {
		return nil, err
	}
	err = s.write(ctx, func(tx store.WriteTx) error {
		if tx.Registry(host) == nil {
			return errkind.NotFound("the cluster has no credential for registry %s", host)
		}
		tx.Add(&api.Change{Kind: &api.Change_DeleteRegistry{DeleteRegistry: host}})
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.cfg.Clouds.Forget(host)
	s.log.Info("credential for a registry removed", "registry", host)
	return &api.Empty{}, nil
}

// GetRegistryAuth gives a node the credential for an image's registry, if it is a manager or has a task with an image from there.
func (s *Server) GetRegistryAuth(ctx context.Context, r *api.RegistryAuthRequest) (*api.RegistryAuth, error) {
	host := api.RegistryOf(r.Image)
	var rec *store.Registry
	err := s.read(ctx, func(tx store.ReadTx) error {
		if rec = tx.Registry(host); rec == nil || tx.Node(r.NodeId).GetRole() == api.RoleManager || needsRegistry(tx, r.NodeId, host) {
			return nil
		}
		return errkind.Denied("node %s has no task with an image from %s", r.NodeId, host)
	})
	if err != nil || rec == nil {
		return &api.RegistryAuth{}, err
	}
	b, err := s.credential(ctx, rec)
	return &api.RegistryAuth{Json: b}, err
}

// credential is what a registry takes now, as JSON: what the cluster keeps, or what a helper or a cloud gives for it.
func (s *Server) credential(ctx context.Context, rec *store.Registry) ([]byte, error) {
	var auth registry.AuthConfig
	var err error
	switch {
	case rec.Helper != "":
		auth, err = login.AskHelper(ctx, rec.Helper, rec.Host, rec.CloudIdentity)
	case rec.CloudIdentity:
		auth, err = s.cfg.Clouds.Machine(ctx, rec.Host)
	case api.IsCloudKey(rec.Host, rec.Username):
		if err = json.Unmarshal(rec.Auth, &auth); err == nil {
			auth, err = s.cfg.Clouds.Key(ctx, rec.Host, auth.Username, auth.Password)
		}
	default:
		return rec.Auth, nil
	}
	if err != nil {
		return nil, err
	}
	return json.Marshal(auth)
}

// needsRegistry reports whether a node has a task that lives and whose image is from the registry.
func needsRegistry(tx store.ReadTx, node, host string) (needs bool) {
	tx.EachTaskOfNode(node, func(t store.TaskRef) bool {
		if svc := tx.Service(t.ServiceID()); svc != nil && t.Live() {
			if spec := svc.Revs[t.Revision()]; spec != nil && spec.TaskTemplate.ContainerSpec != nil {
				needs = api.RegistryOf(spec.TaskTemplate.ContainerSpec.Image) == host
			}
		}
		return !needs
	})
	return needs
}

// registryHost reads a registry's address as docker's clients have it: "registry.example:5000", "https://index.docker.io/v1/".
func registryHost(address string) (string, error) {
	host := strings.ToLower(address)
	if _, rest, ok := strings.Cut(host, "://"); ok {
		host = rest
	}
	host, _, _ = strings.Cut(host, "/")
	switch host {
	case "index.docker.io", "registry-1.docker.io", "docker.io":
		return "docker.io", nil
	}
	if u, err := url.Parse("https://" + host); host == "" || err != nil || u.Host != host || api.RegistryOf(host+"/x") != host {
		return "", errkind.Invalid("registry %.100q: want HOST[:PORT], as in the names of its images", address)
	}
	return host, nil
}
