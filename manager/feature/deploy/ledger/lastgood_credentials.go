package ledger

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/dblogin"
	"skein/manager/revise"
	"skein/manager/store"
)

// This file decides whether the rollback of a stack keeps the deployed credentials. It does, unless they are all that it would undo:
//
//	revision 1  revision 2  a rollback gives
//	code 1, A   code 2, B   code 1, B: the key may have leaked
//	code 1, A   code 1, B   code 1, A: whoever has deployed a bad key wants the old one, and not older code

// keepCredentials completes points that have their own credentials so far.
func keepCredentials(tx store.ReadTx, points []ReturnPoint, current Revision, accepted dblogin.Logins) {
	newest := slices.IndexFunc(points, ReturnPoint.TookEffect)
	if newest < 0 {
		return
	}
	running, inForce := current, points[newest].ownOutcome.With(current.Settings()).withoutJobs()
	if isRemoved := len(current.Services) == 0; isRemoved {
		running, inForce = points[newest].Stored, current
	}
	credentials := revise.CredentialsInForce(tx, points[newest].Stack, running.SpecsByName())
	if credentials == nil {
		return
	}

	for i := range points {
		point := &points[i]
		content, result := Entry{point.Record, point.Stored}.asItWouldReturn(tx, point.Settings, credentials)
		settings := point.Settings.withContents(result.Kept.Contents)
		content = content.With(settings)
		point.keptOutcome = content.withGatesOf(current).withLogins(tx, accepted)

		switch {
		case alike(point.ownOutcome.withoutJobs(), inForce):
			// It runs already. Its services may disagree on a key, which is no reason to choose it.
		case alike(point.keptOutcome.withoutJobs(), inForce):
			point.ReturnsCredentials = true
			if len(result.Kept.Names) > 0 {
				point.OfVariables = append(point.OfVariables, result.Kept.Returning())
			}
		default:
			point.Content = content
			point.outcome = point.keptOutcome
			point.Settings = settings
			point.OfVariables = result.Warnings
			point.KeptValues = result.Kept.Values
		}
	}
}

// withContents returns the settings with other versions of some secrets and configs.
func (s StackSettings) withContents(contents revise.Settings) StackSettings {
	replaced := StackSettings{Services: map[string]revise.Settings{}, Data: s.Data.WithContents(contents)}
	for name, settings := range s.Services {
		replaced.Services[name] = settings.WithContents(contents)
	}
	return replaced
}

// originalOfRollback returns the revision that a rollback has brought back with other credentials, if the point is such a rollback.
// The two differ only in those, so the next rollback would take the earlier key back instead of going further. older has the revisions
// before the point.
func (p ReturnPoint) originalOfRollback(older []ReturnPoint) (original Revision, found bool) {
	left := slices.IndexFunc(older, ReturnPoint.TookEffect)
	// The kept key may be why a rollback has failed.
	if !p.IsRollbackByHand() || p.State == project.Failed || left < 0 {
		return Revision{}, false
	}

	isSameCode := func(other ReturnPoint) bool {
		return alike(other.keptOutcome.withoutJobs(), p.keptOutcome.withoutJobs())
	}
	if isSameCode(older[left]) {
		return Revision{}, false
	}
	for _, candidate := range older[left+1:] {
		if candidate.IsGood() && isSameCode(candidate) {
			return candidate.ownOutcome, !alike(candidate.ownOutcome.withoutJobs(), p.ownOutcome.withoutJobs())
		}
	}
	return Revision{}, false
}

// SpecsByName returns the specs of the services.
func (r Revision) SpecsByName() map[string]*swarm.ServiceSpec {
	specs := map[string]*swarm.ServiceSpec{}
	for name, svc := range r.Services {
		specs[name] = svc.Spec
	}
	return specs
}
