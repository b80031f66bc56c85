package ledger

import (
	"slices"

	"skein/manager/lineage"
	"skein/manager/store"
)

// This file says which versions a rollback of a stack skips, because somebody has rolled back from them. Both sides are compared as they
// would return today, so variables and passwords that were set since cannot make one version look like two.

// abandonedVersions has the outcomes of the revisions that people have rolled back from.
type abandonedVersions struct {
	stacks   []Revision
	services []abandonedService
}

// add notes a revision with the credentials that it had, and with those that it would get today.
func (a *abandonedVersions) add(point ReturnPoint) {
	a.stacks = append(a.stacks, point.outcome)
	if point.KeptValues != nil {
		a.stacks = append(a.stacks, point.ownOutcome)
	}
}

func (a abandonedVersions) hasPoint(point ReturnPoint) bool {
	return a.has(point.outcome) || point.KeptValues != nil && a.has(point.ownOutcome)
}

func (a abandonedVersions) has(outcome Revision) bool {
	if slices.ContainsFunc(a.services, func(left abandonedService) bool { return left.isIn(outcome) }) {
		return true
	}
	return slices.ContainsFunc(a.stacks, func(left Revision) bool { return alike(left.withoutJobs(), outcome.withoutJobs()) })
}

// abandonedService is the version that the rollback of one service has left.
type abandonedService struct {
	name    string
	version string // a result of VersionInStack
	foundIn uint64 // the revision of the stack that has it
}

func (a abandonedService) isIn(r Revision) bool {
	spec := r.Services[a.name].Spec
	return spec != nil && VersionInStack(spec) == a.version
}

// isRecordedIn is isIn for a digest that an earlier release may have made, and that may so fit more than one version.
func (a abandonedService) isRecordedIn(r Revision) bool {
	spec := r.Services[a.name].Spec
	return spec != nil && lineage.MatchesStoredVersion(SpecWithoutMaintenance(*spec), a.version)
}

// abandonedServices returns what a revision has left, if it is the rollback of a service. older has the revisions before it.
func (p ReturnPoint) abandonedServices(older []ReturnPoint) (found []abandonedService) {
	for name, digest := range p.Abandons {
		// The digest covers the variables and passwords of its time, so it serves only to find the spec.
		asRecorded := abandonedService{name: name, version: digest}
		storedAs := map[string]bool{} // the versions of what was found, with the variables of their time
		for _, earlier := range older {
			// An automatic rollback is no revision, so the spec that it wrote may be stored only without the values that it kept.
			forms := []Revision{earlier.Stored, earlier.Stored.withGatesOf(p.Stored), earlier.Content, earlier.outcome}
			stored := VersionInStack(earlier.Stored.Services[name].Spec)

			// Release b is deployed, KEY is set, and a rollback returns to b without KEY. Today the deploy would come back with KEY, and
			// that rollback without it. Both were stored as the same version, so whoever leaves one has left the other.
			if !storedAs[stored] && !slices.ContainsFunc(forms, asRecorded.isRecordedIn) {
				continue
			}

			storedAs[stored] = true
			version := VersionInStack(earlier.outcome.Services[name].Spec)
			found = append(found, abandonedService{name: name, version: version, foundIn: earlier.Revision})
		}
	}

	// A rollback that has only undone a variable leaves nothing to avoid once that variable is set again.
	return slices.DeleteFunc(found, func(left abandonedService) bool { return left.isIn(p.outcome) })
}

// revisionsThatAbandon returns the two revisions which tell that somebody has rolled a service back from its version in a deploy: that
// rollback, and what it has left. The result is empty if nobody has.
func revisionsThatAbandon(tx store.ReadTx, deployed *Record) []uint64 {
	points := ReturnPoints(tx, deployed.Stack)
	position := slices.IndexFunc(points, func(p ReturnPoint) bool { return p.ID == deployed.ID })

	for i, later := range points[:position] {
		for _, left := range later.abandonedServices(points[i+1:]) {
			if left.isIn(points[position].outcome) {
				return []uint64{later.Revision, left.foundIn}
			}
		}
	}
	return nil
}
