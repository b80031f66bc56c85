package orchestrator

import (
	"crypto/sha256"
	"fmt"
	"maps"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/protection"
	"skein/manager/api/rotation"
)

// This file splits a spec into its version, which a rollback brings back, and its settings, which people adjust between versions.
// The backup and standby policies of volumes are no part of a version either: see protection.go.

// Settings are the number of replicas, and the versions of secrets and configs by their ids.
type Settings map[string]uint64

const replicasSetting = "replicas"

// SettingsOf returns the settings of a spec, which may be nil.
func SettingsOf(spec *swarm.ServiceSpec) Settings {
	settings := Settings{}
	if spec != nil && spec.Mode.Replicated != nil {
		settings[replicasSetting] = specReplicas(spec)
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

// ApplyTo returns a spec with those of the settings that concern it. The result shares all else with spec, which is not changed.
func (s Settings) ApplyTo(spec *swarm.ServiceSpec) *swarm.ServiceSpec {
	if spec == nil {
		return nil
	}
	result := *spec
	result.Labels = maps.Clone(spec.Labels)
	if replicas, ok := s[replicasSetting]; ok && spec.Mode.Replicated != nil {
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

// VersionOf returns a digest of a spec without its settings and forced restarts; empty for nil. Defaults count as if they were written
// out, because "service update --replicas" sends them along.
func VersionOf(spec *swarm.ServiceSpec) string {
	if spec == nil {
		return ""
	}
	plain := withoutSettings(spec)
	tasks := fingerprint(plain)

	rest := swarm.ServiceSpec{
		Mode:           plain.Mode,
		UpdateConfig:   new(updateConfig(plain.UpdateConfig)),
		RollbackConfig: new(updateConfig(plain.RollbackConfig)),
	}
	if len(plain.Labels) > 0 {
		rest.Labels = plain.Labels
	}
	if p := plain.TaskTemplate.Placement; p != nil && len(p.Constraints) > 0 {
		rest.TaskTemplate.Placement = &swarm.Placement{Constraints: p.Constraints}
	}
	return fmt.Sprintf("%.16x", sha256.Sum256(append(mustJSON(rest), tasks...)))
}

// taskVersionOf is VersionOf for the parts of a spec that tasks are made of.
func taskVersionOf(spec *swarm.ServiceSpec) string { return fingerprint(withoutSettings(spec)) }

func withoutSettings(spec *swarm.ServiceSpec) *swarm.ServiceSpec {
	neutral := SettingsOf(spec)
	for key := range neutral {
		neutral[key] = 1
	}
	plain := neutral.ApplyTo(protection.Without(spec))
	plain.TaskTemplate.ForceUpdate = 0
	return plain
}

// SameVersion reports whether two specs differ at most in settings and forced restarts.
func SameVersion(a, b *swarm.ServiceSpec) bool { return VersionOf(a) == VersionOf(b) }

// onlyScales reports whether two specs differ at most in the number of replicas and the policies of volumes.
func onlyScales(from, to *swarm.ServiceSpec) bool {
	return SameVersion(from, to) && !ReplacesTasks(from, to)
}
