package ledger

import (
	"maps"
	"slices"

	"skein/manager/api/project"
	"skein/manager/api/protection"
	"skein/manager/api/volume"
	"skein/manager/revise"
	"skein/manager/store"
)

// StandbysInTransit returns the services whose standby settings a deploy may yet hand to another service, each with its stack. A deploy
// writes one service after the other, so for a while no service may have those settings, although nobody has ended them.
func StandbysInTransit(tx store.ReadTx) (stackByService map[string]string) {
	stackByService = map[string]string{}
	for _, stack := range Stacks.Names(tx, "") {
		// A deploy whose record does not decode hands nothing over.
		_ = store.Try(func() {
			for service, labels := range policiesInTransit(tx, stack) {
				if policies, _ := volume.StandbyPolicies(labels); len(policies) > 0 { // The labels were checked when they were set.
					stackByService[service] = stack
				}
			}
		})
	}
	return stackByService
}

func policiesInTransit(tx store.ReadTx, stack string) map[string]map[string]string {
	if last := LoadLatest(tx, stack); last != nil && Busy(tx, stack) {
		return last.Policies
	}
	return StrandedPolicies(tx, stack)
}

// policyLabels returns the labels that hold or end policies, by the name of the service.
func policyLabels(r Revision) map[string]map[string]string {
	byService := map[string]map[string]string{}
	for name, svc := range r.Services {
		if labels := protection.Labels(svc.Spec); len(labels) > 0 {
			byService[name] = labels
		}
	}
	return byService
}

// FoundPolicies returns the value of record.Policies for the next deploy.
func FoundPolicies(tx store.ReadTx, stack string) map[string]map[string]string {
	found := policyLabels(Capture(tx, stack))
	maps.Copy(found, StrandedPolicies(tx, stack))
	return found
}

// StrandedPolicies returns the labels of services that the last deploy has removed before it was cut short. It may not have got to
// create the services that take their volumes over.
func StrandedPolicies(tx store.ReadTx, stack string) map[string]map[string]string {
	last := LoadLatest(tx, stack)
	if last == nil {
		return nil
	}
	stranded := map[string]map[string]string{}
	for name, labels := range last.Policies {
		st := last.Step(name)
		removed := st != nil && st.Action == project.Remove && tx.ServiceByName(name) == nil
		handedOver := slices.ContainsFunc(ServicesOf(tx, stack), func(svc *store.Service) bool {
			return len(protection.Orphaned(name, labels, svc.Spec).Labels) == 0
		})
		if removed && !handedOver {
			stranded[name] = labels
		}
	}
	return stranded
}

// FormerRoutes returns the routes that the running deploy has found, or the last one if that has failed, or the stack's removal.
func FormerRoutes(tx store.ReadTx, stack string) protection.Routes {
	return revise.RoutesInTransit.Get(tx, stack).Value.Found
}

func (r *Record) BeginTransit(tx store.WriteTx, current Revision) {
	NoteRoutes(tx, r.Stack, current, r.Source == project.FromDocker)
}

// NoteRoutes stores the routes of a stack for FormerRoutes.
func NoteRoutes(tx store.WriteTx, stack string, current Revision, sending bool) {
	former := FormerRoutes(tx, stack)
	found := protection.RoutesOf(current.AllSpecs()...).With(former)
	if found.Gated() || former != nil {
		tx.Add(revise.RoutesInTransit.Put(stack, revise.Transit{Found: found, Sending: sending}))
	}
}

// SettleTransit is called when nothing more is sent, and at the verdict. A failed deploy leaves its note to the next one.
func (r *Record) SettleTransit(tx store.WriteTx) {
	found := FormerRoutes(tx, r.Stack)
	hadServices := slices.ContainsFunc(r.Steps, func(st *Step) bool { return st.Action != project.Create && st.Action != project.Run })
	switch {
	case found == nil:
	// The rollback of the first deploy after a removal leaves no service that could hold the routes.
	case r.State == project.Succeeded || r.State == project.RolledBack && hadServices:
		tx.Add(revise.RoutesInTransit.Delete(r.Stack))
	default:
		tx.Add(revise.RoutesInTransit.Put(r.Stack, revise.Transit{Found: found}))
	}
}
