package ledger

import (
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/placeholder"
	"skein/manager/store"
)

// This file gives the new services that wait for their turn a name and an address: see package placeholder. To plans, revisions and
// verdicts such a service does not exist yet.
//
// A placeholder outlasts a deploy that fails without a rollback or is superseded, and the next deploy takes it over. A proxy that has
// started meanwhile may never resolve the name again, so the address must not change.

// RealService returns the service of a name, nil if there is none or only its placeholder.
func RealService(tx store.ReadTx, name string) *store.Service {
	if svc := tx.ServiceByName(name); svc != nil && !placeholder.Is(svc.Spec) {
		return svc
	}
	return nil
}

func PlaceholdersOf(tx store.ReadTx, stack string) []*store.Service {
	return slices.DeleteFunc(ServicesOf(tx, stack), func(svc *store.Service) bool { return !placeholder.Is(svc.Spec) })
}

// takeOverPlaceholder has the record of a new service replace its placeholder, if it has one.
func takeOverPlaceholder(tx store.WriteTx, spec *swarm.ServiceSpec, rec *api.ServiceRecord) {
	held := tx.ServiceByName(spec.Name)
	if held == nil || !placeholder.Is(held.Spec) || held.Spec.Labels[api.StackLabel] != spec.Labels[api.StackLabel] {
		return
	}
	tx.Add(ExpectService(held))
	rec.Id = held.Id
	rec.ForgetPrevious = true
}
