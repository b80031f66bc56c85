package orchestrator

import (
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/specdefault"
	"skein/manager/store"
	"skein/runtime/reason"
)

// This file is for features that judge an update by more than its tasks.

// UpdateConfigOf returns the settings of a spec's updates, with the defaults filled in.
func UpdateConfigOf(spec *swarm.ServiceSpec) swarm.UpdateConfig {
	return specdefault.UpdateConfig(spec.UpdateConfig)
}

// StartsFirst reports whether the updates of a service are start-first, and its data allows that.
func StartsFirst(view store.ReadTx, svc *store.Service) bool {
	v := newCache().viewOf(view, svc, time.Now())
	return v.allowedOrder(v.orderInForce(UpdateConfigOf(svc.Spec).Order)) == swarm.UpdateOrderStartFirst
}

// MayStartFirst reports whether the data of a service allows start-first updates, whatever order it has.
func MayStartFirst(view store.ReadTx, svc *store.Service) bool {
	return newCache().viewOf(view, svc, time.Now()).allowedOrder(swarm.UpdateOrderStartFirst) == swarm.UpdateOrderStartFirst
}

// RollsBackOnFailure reports whether FailUpdate would roll the update of a service back.
func RollsBackOnFailure(view store.ReadTx, svc *store.Service) bool {
	return newCache().viewOf(view, svc, time.Now()).rollsBackOnFailure(new(UpdateConfigOf(svc.Spec)))
}

// FailUpdate does to an update in progress what its failure_action says, as if its tasks had crashed, and reports whether that stops it.
// If the store has refused the rollback, pass its error: the update then pauses.
func FailUpdate(tx store.WriteTx, svc *store.Service, because string, refused error, now time.Time) bool {
	cfg := UpdateConfigOf(svc.Spec)
	if swarm.UpdateState(svc.UpdateStatus.GetState()) != swarm.UpdateStateUpdating || cfg.FailureAction == swarm.UpdateFailureActionContinue {
		return false
	}

	why := reason.Reason{Code: reason.DeployFailed}
	changes, instead := newCache().viewOf(tx, svc, now).reactionTo(&cfg, svc.UpdateStatus, swarm.UpdateStateUpdating, why, because)
	if instead != nil && refused != nil {
		changes = instead(refused)
	}
	tx.Add(api.Expecting("service", svc.Id, svc.Meta.GetVersion()))
	tx.Add(changes...)
	return true
}
