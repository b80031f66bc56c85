package revise

import (
	"maps"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/rotation"
	"skein/manager/store"
)

// Settings are the number of replicas, and the versions of secrets and configs by their ids.
type Settings map[string]uint64

// ReplicasSetting is the key of the replicas.
const ReplicasSetting = "replicas"

// SettingsOf returns the settings of a spec, which may be nil.
func SettingsOf(spec *swarm.ServiceSpec) Settings {
	settings := Settings{}
	if spec != nil && spec.Mode.Replicated != nil {
		settings[ReplicasSetting] = replicasOf(spec)
	}
	for _, ref := range rotation.References(spec) {
		if ref.Version != 0 {
			settings[ref.ID] = ref.Version
		}
	}
	return settings
}

// Undo returns the settings without one change, which led from before to after. A setting that somebody has adjusted since stays.
func (s Settings) Undo(before, after Settings) Settings {
	undone := maps.Clone(s)
	for key, current := range s {
		was, existed := before[key]
		written, wasWritten := after[key]
		if existed && wasWritten && current == written {
			undone[key] = was
		}
	}
	return undone
}

// WithContents returns the settings with other versions of those secrets and configs that they name already.
func (s Settings) WithContents(contents Settings) Settings {
	replaced := maps.Clone(s)
	for id, version := range contents {
		if _, isNamed := s[id]; isNamed {
			replaced[id] = version
		}
	}
	return replaced
}

// ApplyTo returns a spec with those of the settings that concern it. The result shares all else with spec, which is not changed.
func (s Settings) ApplyTo(spec *swarm.ServiceSpec) *swarm.ServiceSpec {
	if spec == nil {
		return nil
	}
	result := *spec
	result.Labels = maps.Clone(spec.Labels)
	if replicas, ok := s[ReplicasSetting]; ok && spec.Mode.Replicated != nil {
		result.Mode.Replicated = &swarm.ReplicatedService{Replicas: &replicas}
	}
	for _, ref := range rotation.References(spec) {
		if version, ok := s[ref.ID]; ok && version != ref.Version {
			rotation.SetVersion(&result, ref.Kind, ref.Name, version)
		}
	}
	rotation.Normalize(&result)
	return &result
}

// Earlier returns an earlier spec with the settings that a rollback leaves: see Wanted.Settings.
func Earlier(tx store.ReadTx, spec *swarm.ServiceSpec, settings Settings) *swarm.ServiceSpec {
	change := Change{Intent: BackToGood, Stage: Choosing, Wanted: []Wanted{{Spec: spec, Settings: settings}}}
	return Revise(tx, change).Services[0].Spec()
}

// keepAdjustedSincePlan gives a planned spec the settings that were adjusted by hand while its step waited.
func keepAdjustedSincePlan(_ *revision, d *draft) {
	if d.have == nil || d.Settings == nil {
		return
	}
	adjusted := SettingsOf(d.have.Spec)
	maps.DeleteFunc(adjusted, func(key string, value uint64) bool { return d.Settings[key] == value })
	d.Spec = adjusted.ApplyTo(d.Spec)
}
