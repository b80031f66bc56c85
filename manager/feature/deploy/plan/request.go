package plan

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/versions"
	"skein/runtime/errkind"
)

const (
	MaxName      = 200
	MaxText      = 2000 // bytes of a message, a key or a URL
	MaxWebhooks  = 10
	maxDependsOn = 5000 // of all services together: the record must have room to grow
)

func (r *Request) CheckObjects() (err error) {
	seen := map[[2]string]bool{}
	check := func(kind string, a swarm.Annotations) {
		if a.Name == "" || seen[[2]string{kind, a.Name}] || a.Labels[api.StackLabel] != r.Stack {
			err = errkind.Invalid("%s %.200q needs a name of its own, and the label %s=%s", kind, a.Name, api.StackLabel, r.Stack)
		}
		seen[[2]string{kind, a.Name}] = true
	}
	for _, n := range r.Networks {
		check(ledger.KindNetwork, swarm.Annotations{Name: n.Name, Labels: n.Labels})
	}
	for _, d := range r.Secrets {
		check(store.KindSecret, d.Annotations)
	}
	for _, d := range r.Configs {
		check(store.KindConfig, d.Annotations)
	}
	for _, s := range r.Services {
		check(ledger.KindService, s.Spec.Annotations)
	}
	conditions := []string{project.Started, project.Healthy, project.Completed}
	total := 0
	for _, s := range r.Services {
		if total += len(s.DependsOn); total > maxDependsOn {
			return errkind.Invalid("stack %s has more than %d entries in depends_on: split it", r.Stack, maxDependsOn)
		}
		if c := s.Spec.TaskTemplate.ContainerSpec; c == nil || slices.Contains(c.Secrets, nil) || slices.Contains(c.Configs, nil) {
			return errkind.Invalid("service %.200q has no ContainerSpec, or null among its secrets or configs", s.Spec.Name)
		}
		for name, condition := range s.DependsOn {
			if !seen[[2]string{ledger.KindService, name}] || !slices.Contains(conditions, condition) {
				return errkind.Invalid("service %.200q depends on %.200q with %.200q: want a service of the project, and one of %s",
					s.Spec.Name, name, condition, strings.Join(conditions, ", "))
			}
		}
	}
	return err
}

// Checked stands for what agent/api/access sees of the cluster: the stack, and the objects that a rollback would make again.
func Checked(current ledger.Revision, req *Request) string {
	if req != nil && req.Intent == project.IntentRollback {
		return ledger.Digest(current, req.Networks, req.Secrets, req.Configs)
	}
	return ledger.Digest(current)
}

// IncludeRemovedData adds the secrets and configs that a rollback has to bring back to its request, without their contents. It fails
// if one of the stack's own is gone for good.
func (r *Request) IncludeRemovedData(tx store.ReadTx) error {
	if inProject := r.purgedPackedPath(tx); inProject != "" {
		return errkind.NotFound("stack %s cannot return to revision %d, because its upload of %.100s was deleted: deploy the stack's files again",
			r.Stack, r.ReturnsTo.Revision, inProject)
	}

	missing := map[string]ledger.Data{} // by id
	for _, s := range r.Services {
		ledger.EachData(r.Earlier.Services[s.Spec.Name].Spec, func(kind, name string, id *string) {
			if own, isOwn := r.Earlier.Data[*id]; isOwn && !dataExists(tx, kind, name) {
				missing[*id] = own
			}
		})
	}

	for _, id := range ledger.SortedKeys(missing) {
		d := missing[id]
		aside, found := versions.FindAside(tx, r.Stack, d.Kind, d.Name)
		if !found {
			return errkind.NotFound("stack %s cannot return to revision %d, because its %s %.100s was deleted: deploy the stack's files again",
				r.Stack, r.ReturnsTo.Revision, d.Kind, d.Name)
		}

		var spec swarm.SecretSpec
		_ = json.Unmarshal(aside.Spec, &spec) // control encoded it
		if d.Kind == store.KindSecret {
			r.Secrets = append(r.Secrets, spec)
		} else {
			r.Configs = append(r.Configs, spec)
		}
	}
	return nil
}

func (r *Request) namesSecret(name string, secret swarm.SecretSpec) bool {
	return secret.Name == name || secret.Name == r.Stack+"_"+name
}

func (r *Request) CheckRestored() error {
	for _, name := range r.RestoreSecrets {
		if !slices.ContainsFunc(r.Secrets, func(secret swarm.SecretSpec) bool { return r.namesSecret(name, secret) }) {
			return errkind.Invalid("--restore-secret: the files of stack %s have no secret %.200q", r.Stack, name)
		}
	}
	return nil
}
