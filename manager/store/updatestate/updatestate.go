// Package updatestate holds what a deploy tells the orchestrator, placement and the dispatcher about the rolling updates of a service.
// None of it is part of the spec, so that an unchanged file still gives an empty plan. It is written from api.LevelRollouts on.
package updatestate

import "skein/manager/store"

// KeepsFallback lists, by service id and for the length of a deploy, the start-first updates that keep their last old task running
// until a new one has passed its monitor time. Such a task is out of rotation while its successor serves.
const KeepsFallback store.Collection[bool] = "update-keeps-fallback"

// DefaultOrder lists, by service id, the services whose order is start-first because Skein chose so, not their file. Where there is no
// room for an extra task, they are updated stop-first. It outlasts the deploy, because rollbacks and rotations need the same room.
const DefaultOrder store.Collection[bool] = "update-default-order"

// NamedStopFirst lists, by service id, the services whose file says "order: stop-first". A stored spec cannot tell, because managers and
// Docker's client fill that in as the default. It counts only while the spec is stop-first, and is written from api.LevelData on.
const NamedStopFirst store.Collection[bool] = "update-named-stop-first"

// Forced lists, by service id and for the length of a deploy with --force and of its rollback, the services whose members do not wait for
// missing ones.
const Forced store.Collection[bool] = "update-forced"

// Has reports whether one of these collections lists a service.
func Has(tx store.ReadTx, list store.Collection[bool], serviceID string) bool {
	return tx.Document(list.ID(serviceID)) != nil
}
