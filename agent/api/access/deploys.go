package access

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/runtime/errkind"
)

func onStack(role string) func(*request) error {
	return func(q *request) error { return q.needRole(role, q.route.Ref, "stack "+q.route.Ref) }
}

func onDeploy(role string) func(*request) error {
	return func(q *request) error {
		stack, _ := project.ParseID(q.route.Ref)
		return q.needRole(role, stack, "deploy "+q.route.Ref)
	}
}

// cancelDeploy allows the rollback that a cancel starts.
func cancelDeploy(q *request) error {
	err := onDeploy(api.UserDeploy)(q)
	if err != nil {
		return err
	}
	stack, _ := project.ParseID(q.route.Ref)
	return q.checkReturn(stack, "cancel="+url.QueryEscape(q.route.Ref))
}

// abortCanary allows the rollback that an abort starts.
func abortCanary(q *request) error {
	o, _, err := q.serviceToChange()
	if err != nil {
		return err
	}
	return q.checkReturn(o.stack, "abort="+o.id)
}

// checkReturn wants the grants for what would come back: an admin may be taking it away.
func (q *request) checkReturn(stack, query string) error {
	stored, err := q.storedStack(stack, query)
	if err != nil {
		return err
	}
	if err := q.checkBackupsOfReturn(stored, stored.Return.Specs); err != nil {
		return err
	}
	for _, spec := range stored.Return.Specs {
		err := q.checkSpec(&spec, stack)
		if err != nil {
			return fmt.Errorf("service %s would return to its earlier spec: %w", spec.Name, err)
		}
	}
	protected := q.protected(stored)
	for _, id := range stored.Return.Data {
		if protected[id] != nil {
			return fmt.Errorf("a secret or config would return to its earlier content: %w", protected[id])
		}
	}
	return nil
}

func planService(q *request) error {
	o, svc, err := q.serviceToChange()
	if err != nil {
		return err
	}
	return withSpec(q, func(s *swarm.ServiceSpec) error { return q.checkUpdatedSpec(o, &svc.Spec, s) })
}

func deployProject(q *request) error {
	if err := onStack(api.UserDeploy)(q); err != nil {
		return err
	}
	stored, err := q.storedStack(q.route.Ref, "")
	if err != nil {
		return err
	}
	return withBody(q, func(p *project.Project) error {
		// One that exists is only used, whoever made it. It leaves the list, or removing it just now would have it made unchecked.
		p.Networks = slices.DeleteFunc(p.Networks, func(n network.CreateRequest) bool {
			return p.Objects() <= project.MaxObjects && q.checkNetwork(&n) != nil && q.inStack("network", n.Name)
		})
		q.onlyAsFiles(p)
		return q.checkReplacement(p, &p.Options, stored)
	})
}

func rollBackStack(q *request) error {
	if err := onStack(api.UserDeploy)(q); err != nil {
		return err
	}
	return withBody(q, func(b *project.Rollback) error {
		stored, err := q.storedStack(q.route.Ref, fmt.Sprint("to=", b.To))
		if err != nil {
			return err
		}
		b.To = stored.To
		return q.checkReplacement(stored.Target, &b.Options, stored)
	})
}

// storedStack asks the leader about a stack.
func (q *request) storedStack(stack, query string) (stored project.Stored, _ error) {
	reply, err := q.Features.Read(q.ctx, &api.FeatureRequest{Route: project.RouteStored, Ref: stack, Query: query})
	if err == nil {
		err = json.Unmarshal(reply.Json, &stored)
	}
	return stored, err
}

func (q *request) inStack(kind, name string) bool {
	o, err := q.find(kind, name)
	return err == nil && o.name == name && o.stack == q.route.Ref
}

// checkReplacement allows a project or an earlier revision whose specs replace those of the stack.
func (q *request) checkReplacement(p *project.Project, o *project.Options, stored project.Stored) error {
	if p.Objects() > project.MaxObjects {
		return errkind.Invalid("the stack has more than %d objects: split it", project.MaxObjects)
	}
	if err := q.checkBackupsOfProject(stored, p); err != nil {
		return err
	}
	return q.checkProject(p, o, stored)
}

// checkProject makes the checks of the routes that would write the project's objects one by one. The leader refuses the deploy if the stack is
// not as it was checked, or if another stack has one of the project's names.
func (q *request) checkProject(p *project.Project, o *project.Options, stored project.Stored) error {
	stack, deployed := q.route.Ref, map[string]*swarm.ServiceSpec{}
	o.Checked, q.known = stored.Digest, map[[2]string]owned{}
	o.Protected = strings.Join(slices.Sorted(maps.Keys(q.protected(stored))), " ") // only the leader can compare contents
	o.NoRollback = o.NoRollback || q.checkBackupsOfReturn(stored, stored.Fallback) != nil
	for _, spec := range stored.Fallback {
		o.NoRollback = o.NoRollback || q.checkStored(&spec, stack) != nil
	}
	for _, spec := range stored.Specs {
		deployed[spec.Name] = &spec
		// A failed deploy returns to these specs, and makes pruned services again.
		if p.Prune || slices.ContainsFunc(p.Services, func(s project.Service) bool { return s.Spec.Name == spec.Name }) {
			if err := q.checkStored(&spec, stack); err != nil {
				return err
			}
		}
	}
	if err := q.declare(p); err != nil {
		return err
	}
	for i := range p.Services {
		if err := q.checkProjectService(&p.Services[i], deployed[p.Services[i].Spec.Name]); err != nil {
			return err
		}
	}
	return nil
}

// declare checks the networks, secrets and configs of a project, and lets find return them before they exist.
func (q *request) declare(p *project.Project) error {
	for _, n := range p.Networks {
		o := owned{id: n.Name, name: n.Name, stack: q.route.Ref}
		if err := cmp.Or(q.checkSameStack(o, n.Labels), q.checkNetwork(&n)); err != nil {
			return err
		}
		q.known[[2]string{"network", n.Name}] = o
	}
	for kind, list := range map[string][]swarm.SecretSpec{"secret": p.Secrets, "config": p.Configs} {
		for _, s := range list {
			o := owned{name: s.Name, stack: q.route.Ref}
			if err := q.checkSameStack(o, s.Labels); err != nil {
				return err
			}
			if err := q.checkNewData(kind, &s); err != nil && (s.Driver != nil || !q.inStack(kind, s.Name)) {
				return err
			}
			q.known[[2]string{kind, s.Name}] = o
		}
	}
	return nil
}

func (q *request) checkProjectService(s *project.Service, deployed *swarm.ServiceSpec) error {
	if deployed == nil {
		if err := q.checkNew("service", s.Spec.Name, s.Spec.Labels); err != nil {
			return err
		}
	} else if s.RegistryAuth == "" && registryOf(&s.Spec) != registryOf(deployed) { // as in updateService
		s.RegistryAuth = base64.URLEncoding.EncodeToString([]byte("{}"))
	}
	if err := q.checkNextSpec(owned{name: s.Spec.Name, stack: q.route.Ref}, &s.Spec); err != nil {
		return fmt.Errorf("service %.200s: %w", s.Spec.Name, err)
	}
	q.confineVolumes(s.Spec.TaskTemplate.ContainerSpec.Mounts, q.route.Ref)
	return nil
}
