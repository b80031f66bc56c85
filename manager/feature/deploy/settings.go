package deploy

import (
	"maps"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/specdefault"
	"skein/manager/lineage"
	"skein/manager/revise"
	"skein/manager/store"
)

// This file tells what deploys have changed in replicas and secrets from what people have adjusted by hand.

// stackSettings are the revise.Settings of a whole stack.
type stackSettings struct {
	Services map[string]revise.Settings `json:",omitempty"` // by name
	Data     revise.Settings            `json:",omitempty"` // the current versions of the stack's own secrets and configs
}

func (r revision) settings() stackSettings {
	all := stackSettings{Services: map[string]revise.Settings{}, Data: revise.Settings{}}
	for name, svc := range r.Services {
		all.Services[name] = revise.SettingsOf(svc.Spec)
	}
	for id, d := range r.Data {
		all.Data[id] = d.Version
	}
	return all
}

func (s stackSettings) undo(before, after stackSettings) stackSettings {
	undone := stackSettings{Services: map[string]revise.Settings{}, Data: s.Data.Undo(before.Data, after.Data)}
	for name, settings := range s.Services {
		undone.Services[name] = settings.Undo(before.Services[name], after.Services[name])
	}
	return undone
}

// withRotations is revise.Settings.WithRotations for a stack.
func (s stackSettings) withRotations(tx store.ReadTx, inForce stackSettings) stackSettings {
	kept := stackSettings{Services: map[string]revise.Settings{}, Data: s.Data.WithRotations(tx, inForce.Data)}
	for name, settings := range s.Services {
		kept.Services[name] = settings.WithRotations(tx, inForce.Services[name])
	}
	return kept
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

// stillAsPlanned reports whether a service is what the plan saw, apart from scaling, rotations and restarts since.
func (r *record) stillAsPlanned(st *step, have *swarm.ServiceSpec) bool {
	if digest(have) == st.Base {
		return true
	}
	unadjusted := r.Before.Services[st.Name].ApplyTo(have)
	isBase := func(spec *swarm.ServiceSpec) bool { return digest(withRestarts(spec, st.BaseRestarts)) == st.Base }
	return isBase(unadjusted) || isBase(withoutDeployerLabel(unadjusted))
}

// undoneSpec is the spec that a service returns to when the deploy fails. have is nil if the deploy has removed the service. data has the
// versions of the stack's secrets and configs after the rollback, which the view of this pass does not show yet.
func (p *pass) undoneSpec(have *store.Service, was, wrote *swarm.ServiceSpec, data revise.Settings) *swarm.ServiceSpec {
	settings := maps.Clone(data)
	if have != nil {
		own := lineage.WorkingSettings(p.tx, have)
		// A start from zero has no rolling update that could prove its version, so that may be what has failed, and not a rotation.
		// To keep the rotation stops nothing here, and the former content may have leaked.
		if specdefault.Replicas(was) == 0 {
			own = own.WithRotations(p.tx, revise.SettingsOf(have.Spec))
		}
		maps.Copy(settings, own.Undo(revise.SettingsOf(was), revise.SettingsOf(wrote)))
	}
	return revise.Earlier(p.tx, was, settings)
}
