package ledger

import (
	"maps"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/revise"
	"skein/manager/store"
)

// This file tells what deploys have changed in replicas and secrets from what people have adjusted by hand.

// StackSettings are the revise.Settings of a whole stack.
type StackSettings struct {
	Services map[string]revise.Settings `json:",omitempty"` // by name
	Data     revise.Settings            `json:",omitempty"` // the current versions of the stack's own secrets and configs
}

func (r Revision) Settings() StackSettings {
	all := StackSettings{Services: map[string]revise.Settings{}, Data: revise.Settings{}}
	for name, svc := range r.Services {
		all.Services[name] = revise.SettingsOf(svc.Spec)
	}
	for id, d := range r.Data {
		all.Data[id] = d.Version
	}
	return all
}

func (s StackSettings) Undo(before, after StackSettings) StackSettings {
	undone := StackSettings{Services: map[string]revise.Settings{}, Data: s.Data.Undo(before.Data, after.Data)}
	for name, settings := range s.Services {
		undone.Services[name] = settings.Undo(before.Services[name], after.Services[name])
	}
	return undone
}

// withRotations is revise.Settings.WithRotations for a stack.
func (s StackSettings) withRotations(tx store.ReadTx, inForce StackSettings) StackSettings {
	kept := StackSettings{Services: map[string]revise.Settings{}, Data: s.Data.WithRotations(tx, inForce.Data)}
	for name, settings := range s.Services {
		kept.Services[name] = settings.WithRotations(tx, inForce.Services[name])
	}
	return kept
}

// With returns a copy of the revision that has the given settings.
func (r Revision) With(settings StackSettings) Revision {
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

// StillAsPlanned reports whether a service is what the plan saw, apart from scaling, rotations and restarts since.
func (r *Record) StillAsPlanned(st *Step, have *swarm.ServiceSpec) bool {
	if Digest(have) == st.Base {
		return true
	}
	unadjusted := r.Before.Services[st.Name].ApplyTo(have)
	isBase := func(spec *swarm.ServiceSpec) bool { return Digest(withRestarts(spec, st.BaseRestarts)) == st.Base }
	return isBase(unadjusted) || isBase(WithoutDeployerLabel(unadjusted))
}
