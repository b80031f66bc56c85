package access

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"strconv"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/registry"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/protection"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// noCredentials is a registry login without content. Unlike a missing one, it replaces the credentials that a service has.
var noCredentials = base64.URLEncoding.EncodeToString([]byte("{}"))

// withSpec is withBody for the spec of a service.
func withSpec(q *request, check func(*swarm.ServiceSpec) error) error {
	type body struct {
		swarm.ServiceSpec
		Networks                            []swarm.NetworkAttachmentConfig `json:",omitempty"` // where old clients put them
		Version, RegistryAuthFrom, Rollback dropped                         `json:",omitzero"`  // dockerode repeats the query
	}
	return withBody(q, func(b *body) error {
		if len(b.TaskTemplate.Networks) == 0 {
			b.TaskTemplate.Networks = b.Networks
		}
		b.Networks = nil
		if err := check(&b.ServiceSpec); err != nil {
			return err
		}
		if err := q.checkImagesOf(b.Labels[api.StackLabel], &b.ServiceSpec); err != nil {
			return err
		}
		q.confineVolumes(b.TaskTemplate.ContainerSpec.Mounts, b.Labels[api.StackLabel])
		return nil
	})
}

func createService(q *request) error {
	return withSpec(q, func(s *swarm.ServiceSpec) error {
		if err := q.checkNew("service", s.Name, s.Labels); err != nil {
			return err
		}
		if err := q.checkBackups(protection.Change{After: []*swarm.ServiceSpec{s}}, protection.Decision{}); err != nil {
			return err
		}
		return q.checkSpec(s, s.Labels[api.StackLabel])
	})
}

// serviceToChange returns the service of the path, if the user could have deployed it as it is: a failed update returns to that spec.
func (q *request) serviceToChange() (o owned, svc swarm.Service, err error) {
	o, err = q.authorizeTarget("service", api.UserDeploy)
	if err != nil {
		return o, svc, err
	}
	if err := json.Unmarshal(o.json, &svc); err != nil {
		return o, svc, err
	}
	return o, svc, q.checkStored(&svc.Spec, o.stack)
}

// runService allows what starts a job or decides an update, to a user who could update the service.
func runService(q *request) error {
	_, _, err := q.serviceToChange()
	return err
}

func (q *request) checkNextSpec(o owned, s *swarm.ServiceSpec) error {
	if err := q.checkSameStack(o, s.Labels); err != nil {
		return err
	}
	return q.checkSpec(s, o.stack)
}

// checkUpdatedSpec allows a spec that replaces the current one as it is sent.
func (q *request) checkUpdatedSpec(o owned, current, next *swarm.ServiceSpec) error {
	if err := q.checkBackups(replacement(current, next), protection.Decision{}); err != nil {
		return err
	}
	return q.checkNextSpec(o, next)
}

// checkEarlierSpec allows a spec that a service rolls back to.
func (q *request) checkEarlierSpec(o owned, current, earlier *swarm.ServiceSpec) error {
	if err := q.checkBackupsOfServiceRollback(current, earlier); err != nil {
		return err
	}
	return q.checkNextSpec(o, earlier)
}

func updateService(q *request) error {
	o, svc, err := q.serviceToChange()
	if err != nil {
		return err
	}
	query := q.http.URL.Query()
	if query.Get("version") != strconv.FormatUint(svc.Version.Index, 10) {
		return outOfSequence(svc)
	}
	// A rollback ignores the body, so it is the previous spec that must pass.
	if query.Get("rollback") == "previous" {
		// Without one, the leader refuses, or keeps the current spec after an automatic rollback.
		return q.checkEarlierSpec(o, &svc.Spec, cmp.Or(svc.PreviousSpec, &svc.Spec))
	}
	authFrom := &svc.Spec
	if query.Get("registryAuthFrom") == string(swarm.RegistryAuthFromPreviousSpec) {
		authFrom = svc.PreviousSpec
	}
	return withSpec(q, func(s *swarm.ServiceSpec) error {
		// An update keeps the service's registry credentials, which may be somebody else's. Nodes must not take them to another registry.
		if q.http.Header.Get(registry.AuthHeader) == "" && registryOf(s) != registryOf(authFrom) {
			q.http.Header.Set(registry.AuthHeader, noCredentials)
		}
		return q.checkUpdatedSpec(o, &svc.Spec, s)
	})
}

func rollBackService(q *request) error {
	o, svc, err := q.serviceToChange()
	if err != nil {
		return err
	}
	return withBody(q, func(b *endpoint.RollbackRequest) error {
		if b.Version != 0 && b.Version != svc.Version.Index {
			return outOfSequence(svc)
		}
		// This makes the rollback fail if the service changes after this check.
		b.Version = svc.Version.Index
		list, err := q.Control.ListRevisions(q.ctx, &api.RevisionsRequest{Ref: o.id, Numbers: []uint64{b.To}})
		if err != nil {
			return err
		}
		var revision struct{ Spec swarm.ServiceSpec }
		if len(list.Json) != 1 || json.Unmarshal(list.Json[0], &revision) != nil {
			return errkind.NotFound("service %s has no revision %d", o.name, b.To)
		}
		return q.checkEarlierSpec(o, &svc.Spec, &revision.Spec)
	})
}

// outOfSequence refuses a change of another version than the one that was checked, such as the next one.
func outOfSequence(svc swarm.Service) error {
	err := errkind.Conflict("update out of sequence: service %s has version %d: inspect it and update again", svc.Spec.Name, svc.Version.Index)
	return reason.OutOfSequence.Mark(err)
}

func registryOf(s *swarm.ServiceSpec) string {
	if s == nil || s.TaskTemplate.ContainerSpec == nil {
		return ""
	}
	named, err := reference.ParseNormalizedNamed(s.TaskTemplate.ContainerSpec.Image)
	if err != nil {
		return ""
	}
	return reference.Domain(named)
}
