// This file keeps what somebody else has edited in a service outside its task template, when the deploy's own changes go back.
// Package revise then decides about the values that outlast every version, so those are no edits here.

package drive

import (
	"maps"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/rotation"
	"skein/manager/api/route"
	"skein/manager/api/setting"
	"skein/manager/api/specfields"
	"skein/manager/control/check"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/revise"
)

// edit leads from one spec of a service to a later one with the same task template.
type edit struct{ before, after *swarm.ServiceSpec }

// repeatOn returns a copy of an earlier spec that has each value which the edit has set or removed.
func (e edit) repeatOn(earlier *swarm.ServiceSpec) *swarm.ServiceSpec {
	before := revise.WithoutKeptLabels(revise.SettingsOf(e.after).ApplyTo(e.before))
	after := revise.WithoutKeptLabels(e.after)

	spec := specfields.Merge(earlier, before, after, isAccessLabel)

	// Labels can depend on each other, and nodes ignore a group of them that is wrong.
	if check.Labels(setting.Service, spec.Labels) != nil {
		spec.Labels = maps.Clone(earlier.Labels)
	}
	rotation.Normalize(spec)

	if earlier.Mode.ReplicatedJob != nil && ledger.ChangedFields(before.Mode, after.Mode) != nil {
		spec.Mode = after.Mode // A cron job has its number of tasks there.
	}
	return spec
}

// isAccessLabel reports whether a label is a password, an allowlist or maintenance.
func isAccessLabel(label string) bool {
	_, option := route.SplitLabel(label)
	return route.IsGate(label) || route.IsLabel(label) && (option == "maintenance" || option == "maintenance-page")
}
