package skeinapi

import (
	"context"
	"encoding/json"
	"strings"
	"time"

	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/api/types/registry"

	"skein/agent/api/dockerapi"
	noderegistry "skein/agent/images/registry"
	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/runtime/errkind"
)

// ClusterImages is what the cluster knows of images beyond this node. Only managers answer.
type ClusterImages interface {
	// ClusterImageList lists the names that images have in the cluster.
	ClusterImageList(ctx context.Context) ([]endpoint.ClusterImage, error)
	// ClusterImageForget has a name follow its registry again.
	ClusterImageForget(ctx context.Context, name string) error
	// ClusterImagePull has nodes (ids or hostnames; "all": every one) fetch an image ahead of the tasks that will need it, and returns
	// when all have it or failed.
	ClusterImagePull(ctx context.Context, name string, nodes []string, auth *registry.AuthConfig, emit func(jsonstream.Message)) error
	// ImagePolicy is JSON that says whose images services may run; SetImagePolicy replaces it.
	ImagePolicy(ctx context.Context) ([]byte, error)
	SetImagePolicy(ctx context.Context, policy []byte) error
}

// NodeRegistry is this node's registry, and the tokens that its clients log in with.
type NodeRegistry interface {
	// CreateToken makes a token for the registries of the cluster, or of this node if it is in none. Its secret is in this answer only.
	// A ttl of 0 means for ever.
	CreateToken(ctx context.Context, description string, readOnly bool, ttl time.Duration) (noderegistry.Token, error)
	Tokens() []noderegistry.Token
	// RemoveToken ends the token whose ID begins with ref.
	RemoveToken(ctx context.Context, ref string) error
	// Prune deletes images that lost their tags and were pushed longer ago than age. It returns their names.
	Prune(ctx context.Context, age time.Duration) ([]string, error)
}

func (s *server) imageRoutes() []Route {
	return []Route{
		endpoint.Bind(endpoint.ListImages, s.listImages),
		endpoint.Bind(endpoint.ForgetImage, s.forgetImage),
		endpoint.Bind(endpoint.PullImage, s.pullImage),
		endpoint.Bind(endpoint.GetImagePolicy, s.getPolicy),
		endpoint.BindBody(endpoint.SetImagePolicy, s.setPolicy),
		endpoint.Bind(endpoint.ListRegistries, s.listRegistries),
		endpoint.BindBody(endpoint.LogIn, s.logIn),
		endpoint.Bind(endpoint.LogOut, s.logOut),
		endpoint.Bind(endpoint.ListRegistryTokens, s.listRegistryTokens),
		endpoint.BindBody(endpoint.CreateRegistryToken, s.createRegistryToken),
		endpoint.Bind(endpoint.RemoveRegistryToken, s.removeRegistryToken),
		endpoint.BindBody(endpoint.PruneRegistry, s.pruneRegistry),
	}
}

func (s *server) listImages(ctx context.Context, _ Request) ([]endpoint.ClusterImage, error) {
	list, err := s.Images.ClusterImageList(ctx)
	if len(list) == 0 {
		return list, err
	}

	needs := s.ImageNeeds(ctx)
	for i := range list {
		list[i].NeededBy = needs[list[i].Digest]
	}
	return list, err
}

func (s *server) forgetImage(ctx context.Context, r Request) (endpoint.None, error) {
	return endpoint.None{}, s.Images.ClusterImageForget(ctx, r.Ref)
}

func (s *server) pullImage(ctx context.Context, r Request) (out endpoint.Progress, _ error) {
	name, nodes := r.Query.Get("name"), strings.FieldsFunc(r.Query.Get("nodes"), func(c rune) bool { return c == ',' })
	if name == "" || len(nodes) == 0 {
		return out, errkind.Invalid("name the image and the nodes: name=web:1&nodes=all")
	}
	return out, dockerapi.Pull(r.Writer, r.HTTP, func(auth *registry.AuthConfig, emit func(jsonstream.Message)) error {
		return s.Images.ClusterImagePull(ctx, name, nodes, auth, emit)
	})
}

func (s *server) getPolicy(ctx context.Context, _ Request) (endpoint.Raw[api.ImagePolicy], error) {
	policy, err := s.Images.ImagePolicy(ctx)
	return endpoint.Raw[api.ImagePolicy]{RawMessage: policy}, err
}

func (s *server) setPolicy(ctx context.Context, _ Request, policy endpoint.Raw[api.ImagePolicy]) (endpoint.None, error) {
	return endpoint.None{}, s.Images.SetImagePolicy(ctx, policy.RawMessage)
}

func (s *server) listRegistries(ctx context.Context, _ Request) ([]endpoint.ClusterRegistry, error) {
	ctl, err := dockerapi.Control(ctx, s.Swarm)
	if err != nil {
		return nil, err
	}
	list, err := ctl.ListRegistries(ctx, &api.Empty{})
	out := []endpoint.ClusterRegistry{}
	for _, e := range list.GetRegistries() {
		out = append(out, endpoint.ClusterRegistry{
			Host: e.Host, Username: e.Username, Helper: e.Helper, CloudIdentity: e.CloudIdentity, UpdatedAt: time.Unix(0, e.Meta.GetUpdated()).UTC(),
		})
	}
	return out, err
}

// logIn keeps a password only when the registry takes it.
func (s *server) logIn(ctx context.Context, _ Request, req endpoint.ClusterLogin) (out endpoint.None, _ error) {
	ctl, err := dockerapi.Control(ctx, s.Swarm)
	if err != nil {
		return out, err
	}
	rec := &api.RegistryRecord{Host: req.Host, Helper: req.Helper, CloudIdentity: req.CloudIdentity}
	if req.Helper == "" && !req.CloudIdentity {
		if req.Host == "" || req.Username == "" || req.Password == "" {
			return out, errkind.Invalid("log in to a registry: want its host, a user name and a password, or a credential helper")
		}
		if !api.IsCloudKey(req.Host, req.Username) { // those the managers try
			// The identity token that some registries give for the password ends some day: the password is kept.
			_, err := s.Registries.Login(ctx, registry.AuthConfig{ServerAddress: req.Host, Username: req.Username, Password: req.Password})
			if err != nil {
				return out, err
			}
		}
		rec.Auth, err = json.Marshal(registry.AuthConfig{Username: req.Username, Password: req.Password})
		if err != nil {
			return out, err
		}
	}
	_, err = ctl.SetRegistry(ctx, rec)
	return out, err
}

func (s *server) logOut(ctx context.Context, r Request) (endpoint.None, error) {
	ctl, err := dockerapi.Control(ctx, s.Swarm)
	if err == nil {
		_, err = ctl.RemoveRegistry(ctx, &api.GetRequest{Ref: r.Ref})
	}
	return endpoint.None{}, err
}

func (s *server) listRegistryTokens(context.Context, Request) ([]endpoint.RegistryToken, error) {
	list := []endpoint.RegistryToken{}
	for _, t := range s.Registry.Tokens() {
		list = append(list, endpoint.RegistryToken(t))
	}
	return list, nil
}

func (s *server) createRegistryToken(ctx context.Context, _ Request, req endpoint.RegistryTokenRequest) (endpoint.RegistryToken, error) {
	t, err := s.Registry.CreateToken(ctx, req.Description, req.ReadOnly, req.TTL)
	return endpoint.RegistryToken(t), err
}

func (s *server) removeRegistryToken(ctx context.Context, r Request) (endpoint.None, error) {
	return endpoint.None{}, s.Registry.RemoveToken(ctx, r.Ref)
}

func (s *server) pruneRegistry(ctx context.Context, _ Request, req endpoint.RegistryPruneRequest) (out endpoint.RegistryPruned, err error) {
	if req.Age < time.Hour {
		return out, errkind.Invalid("clean up the registry: %s is too short an age: want at least 1h, "+
			"since clients push the parts of an image before its tag", req.Age)
	}
	out.Deleted, err = s.Registry.Prune(ctx, req.Age)
	return out, err
}
