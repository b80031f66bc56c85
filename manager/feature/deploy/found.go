package deploy

import (
	"maps"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// This file works out what a deploy found, which is what its plan was made against. Only the settings of that moment are stored.

// stackFoundBy returns the stack as it was when a deploy began. target is that deploy's content.
func stackFoundBy(tx store.ReadTx, name string, n uint64, target ledger.Revision) (ledger.Revision, error) {
	deploy := loadEntry(tx, name, n)
	if deploy.Record == nil {
		return ledger.Revision{}, ledger.NoRevision(name, n)
	}

	// The stack was new or had been removed, whatever the history says.
	before := deploy.Before
	if before != nil && len(before.Services) == 0 {
		return ledger.Revision{Data: dataAmong(before, target.Data)}, nil
	}

	found, isKnown := stackLeftBy(tx, name, n-1)
	if !isKnown {
		return ledger.Revision{}, errkind.NotFound("the changes of deploy %s are not known, since the history no longer has the revision before it", deploy.ID)
	}
	if before == nil {
		return found, nil
	}

	// People may have scaled, rotated or removed something in between.
	maps.DeleteFunc(found.Services, func(service string, _ ledger.Service) bool {
		_, existed := before.Services[service]
		return !existed
	})
	found.Data = dataAmong(before, found.Data, target.Data)
	return found.With(*before), nil
}

// stackLeftBy returns the stack as a deploy left it, unless the history no longer tells. The caller may change its maps.
func stackLeftBy(tx store.ReadTx, name string, n uint64) (_ ledger.Revision, isKnown bool) {
	left := ledger.Revision{Services: map[string]ledger.Service{}}
	if n == 0 {
		return left, true
	}

	deploy := loadEntry(tx, name, n)
	if deploy.Record == nil {
		return left, false
	}
	if !deploy.TookEffect() {
		return stackLeftBy(tx, name, n-1)
	}

	maps.Copy(left.Services, deploy.Content.Services)
	left.Networks = maps.Clone(deploy.Content.Networks)
	left.Data = maps.Clone(deploy.Content.Data)

	unreached := unreachedServices(deploy.Record)
	if len(unreached) == 0 {
		return left, true
	}

	earlier, isKnown := stackLeftBy(tx, name, n-1)
	for _, service := range unreached {
		delete(left.Services, service)
		if svc, existed := earlier.Services[service]; existed {
			left.Services[service] = svc
		}
	}
	if left.Networks == nil {
		left.Networks = earlier.Networks
	}
	maps.Copy(left.Networks, earlier.Networks)
	return left, isKnown
}

// unreachedServices names the services that a failed deploy never came to, and so left as they were.
func unreachedServices(r *ledger.Record) (names []string) {
	for _, st := range r.Steps {
		if r.State == project.Failed && st.State == project.Waiting {
			names = append(names, st.Name)
		}
	}
	return names
}

// loadEntry returns a revision with its record, which is nil if the history does not have it.
func loadEntry(tx store.ReadTx, name string, n uint64) ledger.Entry {
	id := project.ID(name, n)
	if rec := ledger.Load(tx, id); rec != nil {
		return ledger.Entry{Record: rec, Content: ledger.Revisions.Get(tx, id).Value}
	}
	return ledger.UnstoredUpdate(tx, id)
}

// dataAmong returns those of the secrets and configs that the settings have a version of, with that version.
func dataAmong(settings *ledger.StackSettings, candidates ...map[string]ledger.Data) map[string]ledger.Data {
	existing := map[string]ledger.Data{}
	for _, byID := range candidates {
		for id, d := range byID {
			if version, exists := settings.Data[id]; exists {
				d.Version = version
				existing[id] = d
			}
		}
	}
	return existing
}
