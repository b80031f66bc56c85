package deploy

import (
	"maps"

	"github.com/moby/moby/api/types/swarm"

	autoscale "skein/manager/api/load"
	"skein/manager/api/project"
	"skein/manager/orchestrator"
	"skein/manager/store"
)

// This file keeps what people have adjusted by hand, replicas and secrets, through deploys and rollbacks.

// stackSettings are the orchestrator.Settings of a whole stack.
type stackSettings struct {
	Services map[string]orchestrator.Settings `json:",omitempty"` // by name
	Data     orchestrator.Settings            `json:",omitempty"` // the current versions of the stack's own secrets and configs
}

func (r revision) settings() stackSettings {
	all := stackSettings{Services: map[string]orchestrator.Settings{}, Data: orchestrator.Settings{}}
	for name, svc := range r.Services {
		all.Services[name] = orchestrator.SettingsOf(svc.Spec)
	}
	for id, d := range r.Data {
		all.Data[id] = d.Version
	}
	return all
}

func (s stackSettings) undo(before, after stackSettings) stackSettings {
	undone := stackSettings{Services: map[string]orchestrator.Settings{}, Data: s.Data.Undo(before.Data, after.Data)}
	for name, settings := range s.Services {
		undone.Services[name] = settings.Undo(before.Services[name], after.Services[name])
	}
	return undone
}

// with returns a copy of the revision that has the given settings.
func (r revision) with(settings stackSettings) revision {
	r.Services = maps.Clone(r.Services)
	for name, svc := range r.Services {
		svc.Spec = settings.Services[name].ApplyTo(svc.Spec)
		r.Services[name] = svc
	}
	r.Data = maps.Clone(r.Data)
	for id, d := range r.Data {
		if version, ok := settings.Data[id]; ok {
			d.Version = version
			r.Data[id] = d
		}
	}
	return r
}

// stillAsPlanned reports whether a service is what the plan saw, apart from scaling and rotations since.
func (r *record) stillAsPlanned(st *step, have *swarm.ServiceSpec) bool {
	if digest(have) == st.Base {
		return true
	}
	return r.Before != nil && digest(r.Before.Services[st.Name].ApplyTo(have)) == st.Base
}

// keepAdjustments gives a planned spec the settings that were adjusted by hand while its step waited.
func (r *record) keepAdjustments(have *store.Service, planned *swarm.ServiceSpec) *swarm.ServiceSpec {
	if have == nil || r.Before == nil {
		return planned
	}
	before := r.Before.Services[have.Name]
	adjusted := orchestrator.SettingsOf(have.Spec)
	maps.DeleteFunc(adjusted, func(key string, value uint64) bool { return before[key] == value })
	return adjusted.ApplyTo(planned)
}

// undoneSpec is the spec that a service returns to when the deploy fails. have is nil if the deploy has removed the service. data has the
// versions of the stack's secrets and configs after the rollback, which the view of this pass does not show yet.
func (p *pass) undoneSpec(have *store.Service, was, wrote *swarm.ServiceSpec, data orchestrator.Settings) *swarm.ServiceSpec {
	settings := maps.Clone(data)
	if have != nil {
		own := orchestrator.WorkingSettings(p.tx, have)
		maps.Copy(settings, own.Undo(orchestrator.SettingsOf(was), orchestrator.SettingsOf(wrote)))
	}
	return orchestrator.Restore(p.tx, was, settings)
}

// keepReplicas gives a service its current number of replicas if its file leaves that open. It returns service.NamesReplicas.
func (p *planner) keepReplicas(spec *swarm.ServiceSpec, have *store.Service) (named *bool) {
	if p.earlier != nil {
		return p.earlier.Services[spec.Name].NamesReplicas
	}
	mode := spec.Mode
	leftOpen := mode == swarm.ServiceMode{} || mode.Replicated != nil && mode.Replicated.Replicas == nil
	hasCount := have != nil && have.Spec.Mode.Replicated != nil && !autoscale.Autoscaled(have.Spec)
	// Only "stack deploy" and "service update" set RunJobs, and they keep Docker's default of one replica.
	if leftOpen && hasCount && !p.RunJobs && !p.fileNamedReplicas(spec.Name) {
		spec.Mode.Replicated = clone(have.Spec.Mode.Replicated)
	}
	return new(!leftOpen)
}

// fileNamedReplicas reports whether the file that a service was last deployed from has set its replicas. Removing that line asks for one.
func (p *planner) fileNamedReplicas(name string) (named bool) {
	p.view(func(tx store.ReadTx) {
		for _, rec := range history(tx, p.stack) {
			if rec.State == project.RolledBack || rec.Source == project.FromEnv || rec.step(name) == nil {
				continue
			}
			svc := revisions.Get(tx, rec.ID).Value.Services[name]
			if svc.NamesReplicas != nil {
				named = *svc.NamesReplicas
				return
			}
			if rec.Source != project.FromRollback {
				// Docker's client and older managers do not say. They write one replica for a file that names none.
				replicas, replicated := replicasOfSpec(svc.Spec)
				named = replicated && replicas != 1
				return
			}
		}
	})
	return named
}
