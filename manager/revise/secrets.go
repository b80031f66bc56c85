package revise

import (
	"cmp"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/rotation"
	"skein/manager/store/versions"
)

// This file decides which versions of its secrets and configs a service gets. A plan names every version, even the first: its specs are
// then checked like updates by hand, in which a version that is not named stays as it is.

// takeCurrentSecrets gives a service the contents that its deploy has stored. docker stack deploy stores none.
func takeCurrentSecrets(r *revision, d *draft) {
	if r.Stage == Sending {
		keepUnnamedSecrets(r, d)
		return
	}
	for _, ref := range rotation.References(d.Spec) {
		rotation.SetVersion(d.Spec, ref.Kind, ref.Name, versions.Current(r.tx, ref.ID))
	}
}

// keepUnnamedSecrets leaves a service the versions that it has, where the spec names none: scaling must not bring back a version that
// was rolled back. What is new to the service comes in its current version.
func keepUnnamedSecrets(r *revision, d *draft) {
	var inForce Settings
	if d.have != nil {
		inForce = SettingsOf(d.have.Spec)
	}
	for _, ref := range rotation.References(d.Spec) {
		if !rotation.NamesVersion(d.Spec, ref.Kind, ref.Name) {
			rotation.SetVersion(d.Spec, ref.Kind, ref.Name, cmp.Or(inForce[ref.ID], versions.Current(r.tx, ref.ID)))
		}
	}
	r.normalizeVersions(d.Spec)
}

// keepRotations gives an earlier version the secrets and configs of Wanted.Settings. One that those do not name is one that the service
// has stopped using. It comes back in its current version, since the one of that time may have leaked.
func keepRotations(r *revision, d *draft) {
	if d.Settings == nil {
		return
	}
	for _, ref := range rotation.References(d.Spec) {
		rotation.SetVersion(d.Spec, ref.Kind, ref.Name, cmp.Or(d.Settings[ref.ID], versions.Current(r.tx, ref.ID)))
	}
	r.normalizeVersions(d.Spec)
}

func (r *revision) normalizeVersions(spec *swarm.ServiceSpec) {
	if r.Stage != Planning {
		rotation.Normalize(spec)
	}
}
