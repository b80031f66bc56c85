package gateway

import (
	"cmp"
	"encoding/json"
	"reflect"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
)

// askVerified asks the leader about a project or a service's spec, and again for each image that the cluster's policy wants verified at its
// registry first, to which the leader does not speak.
func (c *call) askVerified(m *Manager, req *api.FeatureRequest) (*api.FeatureReply, error) {
	query := c.r.URL.Query()
	query.Del(project.QueryVerified) // the client's word counts for nothing
	var services []project.Service
	for first := true; ; first = false {
		req.Query = query.Encode()
		reply, refusal := m.Features.Write(c.r.Context(), req)
		if !errdefs.IsPermissionDenied(refusal) {
			return reply, refusal
		}
		if first {
			services = c.servicesOf(req.Body)
		}
		var spec []byte
		var auth string
		for i := 0; spec == nil && i < len(services); i++ {
			spec, auth = api.RefusedImage(refusal, &services[i].Spec, services[i].RegistryAuth, query[project.QueryVerified])
		}
		if spec == nil {
			return nil, refusal
		}
		image, err := c.VerifyImage(c.r.Context(), spec, auth)
		if image == "" {
			return nil, cmp.Or(err, refusal)
		}
		query.Add(project.QueryVerified, image)
	}
}

// servicesOf reads a body that the leader has found well-formed.
func (c *call) servicesOf(body []byte) []project.Service {
	p := project.Project{Services: make([]project.Service, 1)}
	if c.route.Row.In == reflect.TypeFor[swarm.ServiceSpec]() {
		_ = json.Unmarshal(body, &p.Services[0].Spec)
	} else {
		_ = json.Unmarshal(body, &p)
	}
	return p.Services
}
