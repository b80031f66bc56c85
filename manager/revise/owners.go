package revise

import (
	"maps"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/protection"
	"skein/manager/api/route"
	"skein/manager/api/setting"
)

// This file keeps the settings whose Owner is not the version, and that have no row of their own in the table.

func isOtherSetting(label string) bool {
	found, ok := setting.Find(setting.Service, label)
	if !ok || found.Owner == setting.Revision {
		return false
	}
	hasOwnRow := protection.IsPolicy(label) || route.IsGate(found.Name) || found.Setting == setting.RouteMaintenance.Setting
	return !hasOwnRow
}

// WithoutKeptLabels returns a copy of a spec with only the labels that make up its version. Passwords, allowlists and maintenance are
// among those: a rollback can undo a change of one, and stored digests of versions cover them.
func WithoutKeptLabels(spec *swarm.ServiceSpec) *swarm.ServiceSpec {
	plain := protection.Without(spec)
	maps.DeleteFunc(plain.Labels, func(label, _ string) bool { return isOtherSetting(label) })
	return plain
}

// keepOtherSettings leaves each such setting as it is, unless a file names it.
func keepOtherSettings(r *revision, d *draft) {
	if d.have == nil {
		return
	}
	for label, value := range d.have.Spec.Labels {
		if !isOtherSetting(label) {
			continue
		}
		label, hasPlace := d.placeFor(label)
		_, named := d.Spec.Labels[label]
		if hasPlace && (!named || r.Intent != FromFile) {
			d.Spec.Labels[label] = value
		}
	}
}

// placeFor returns the name that a label in force has in the draft, whose routes may have other numbers or be gone.
func (d *draft) placeFor(label string) (_ string, ok bool) {
	if !route.IsLabel(label) {
		return label, true
	}
	number, option := route.SplitLabel(label)
	if number < 0 {
		return label, len(route.Of(d.Spec.Labels)) > 0
	}
	live, wanted := route.Number(d.have.Spec.Labels), route.Number(d.Spec.Labels)
	for _, r := range route.Of(live) {
		if live.Find(r) == number && wanted.Find(r) >= 0 {
			d.Spec.Labels = wanted
			return route.Key(wanted.Find(r), option), true
		}
	}
	return "", false
}
