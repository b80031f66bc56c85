package access

import (
	"cmp"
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

// runStack allows a stop or a start to a user who could scale each service: an admin may have stopped one that reaches the host.
func runStack(q *request) error {
	if err := onStack(api.UserDeploy)(q); err != nil {
		return err
	}

	stored, err := q.storedStack(q.route.Ref, "")
	if err != nil {
		return err
	}

	for _, spec := range stored.Specs {
		if err := q.checkStored(&spec, q.route.Ref); err != nil {
			return err
		}
	}
	return nil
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

// checkReturn wants the grants for the specs and contents that a rollback would bring back. The deploy that is undone may be an admin's,
// which takes a privilege away from the stack. query tells the leader which rollback is meant.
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
	protected := q.protectedContent(stored)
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
		if p.Source != nil {
			q.sentVariables = p.Source.Values
		}
		// The user may use a network of the stack that only an admin could have created. It leaves the project's list: if it stayed, and
		// were removed just after this check, the deploy would create it with the user's settings.
		// A project that is too large is refused below, and must not cost a question to the leader for each network first.
		p.Networks = slices.DeleteFunc(p.Networks, func(n network.CreateRequest) bool {
			return p.Objects() <= project.MaxObjects && q.checkNetwork(&n) != nil && q.inStack("network", n.Name)
		})
		if err := q.settlePaths(p); err != nil {
			return err
		}
		if err := q.checkPromotedNames(p.Promotion); err != nil {
			return err
		}
		q.onlyAsFiles(p)
		if err := q.checkReplacement(p, &p.Options, stored); err != nil {
			return err
		}

		var specs []*swarm.ServiceSpec
		for i := range p.Services {
			specs = append(specs, &p.Services[i].Spec)
		}
		return q.checkImagesOf(q.route.Ref, specs...)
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
		// The request may leave the revision open. The one that is checked here must be the one that is deployed.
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

// inStack reports whether the stack of the request already has an object of exactly this name.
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
	stack := q.route.Ref
	q.projectObjects = map[objectRef]owned{}
	o.Checked = stored.Digest
	// Only the leader can tell whether the project changes a content, so it gets the ids of those that must stay as they are.
	o.Protected = strings.Join(slices.Sorted(maps.Keys(q.protectedContent(stored))), " ")
	// A deploy that fails on purpose must not bring back what the user could not deploy.
	if !o.NoRollback && !q.mayDeployFallback(stored) {
		o.NoRollback = true
	}
	deployed := map[string]*swarm.ServiceSpec{}
	for _, spec := range stored.Specs {
		deployed[spec.Name] = &spec
		isReplaced := slices.ContainsFunc(p.Services, func(s project.Service) bool { return s.Spec.Name == spec.Name })
		// A failed deploy returns to these specs, and makes pruned services again.
		if p.Prune || isReplaced {
			if err := q.checkStored(&spec, stack); err != nil {
				return err
			}
		}
	}
	if err := q.declareObjects(p); err != nil {
		return err
	}
	for i := range p.Services {
		if err := q.checkProjectService(&p.Services[i], deployed[p.Services[i].Spec.Name]); err != nil {
			return err
		}
	}
	return nil
}

// mayDeployFallback reports whether the user could deploy the specs that a failed deploy would be rolled back to.
func (q *request) mayDeployFallback(stored project.Stored) bool {
	if q.checkBackupsOfReturn(stored, stored.Fallback) != nil {
		return false
	}
	for _, spec := range stored.Fallback {
		if q.checkStored(&spec, q.route.Ref) != nil {
			return false
		}
	}
	return true
}

// declareObjects checks the networks, secrets and configs of a project, and lets find return them before they exist.
func (q *request) declareObjects(p *project.Project) error {
	for _, n := range p.Networks {
		o := owned{id: n.Name, name: n.Name, stack: q.route.Ref}
		if err := cmp.Or(q.checkSameStack(o, n.Labels), q.checkNetwork(&n)); err != nil {
			return err
		}
		q.projectObjects[objectRef{"network", n.Name}] = o
	}
	for kind, list := range map[string][]swarm.SecretSpec{"secret": p.Secrets, "config": p.Configs} {
		for _, s := range list {
			o := owned{name: s.Name, stack: q.route.Ref}
			if err := q.checkSameStack(o, s.Labels); err != nil {
				return err
			}
			if err := q.checkNewData(kind, &s); err != nil {
				// The rule for new names does not hold for an object that the stack already has. A driver is refused either way.
				onlyUpdates := s.Driver == nil && q.inStack(kind, s.Name)
				if !onlyUpdates {
					return err
				}
			}
			q.projectObjects[objectRef{kind, s.Name}] = o
		}
	}
	return nil
}

// checkProjectService checks one service of a project. deployed is its present spec, or nil if the service is new.
func (q *request) checkProjectService(s *project.Service, deployed *swarm.ServiceSpec) error {
	if deployed == nil {
		if err := q.checkNew("service", s.Spec.Name, s.Spec.Labels); err != nil {
			return err
		}
	} else if s.RegistryAuth == "" && registryOf(&s.Spec) != registryOf(deployed) {
		// The service's credentials may be somebody else's. Nodes must not take them to another registry.
		s.RegistryAuth = noCredentials
	}
	if err := q.checkNextSpec(owned{name: s.Spec.Name, stack: q.route.Ref}, &s.Spec); err != nil {
		return fmt.Errorf("service %.200s: %w", s.Spec.Name, err)
	}
	q.confineVolumes(s.Spec.TaskTemplate.ContainerSpec.Mounts, q.route.Ref)
	return nil
}
