// Package updatestate holds what a deploy tells the orchestrator, placement and the dispatcher about the rolling updates of a service.
// None of it is part of the spec, so that an unchanged file still gives an empty plan. It is written from api.LevelRollouts on.
package updatestate

import (
	"skein/manager/api/route"
	"skein/manager/store"
)

// KeepsFallback lists, by service id and for the length of a deploy, the start-first updates that keep their last old task running
// until a new one has passed its monitor time. Such a task is out of rotation while its successor serves.
const KeepsFallback store.Collection[bool] = "update-keeps-fallback"

// AwaitsAnswers lists, by service id, the updates whose new version has yet to answer well. They do not complete, and keep their fallback
// beyond the monitor time. If the value is true they also keep the rest of their old capacity. It is written from api.LevelData on.
const AwaitsAnswers store.Collection[bool] = "update-awaits-answers"

// Recalled has, by service id, the share of requests that a new version gets while it looks worse than the old one. Meanwhile the fallback
// is in rotation, and the update begins no further slot. The new tasks of a service without routes leave rotation. It is written from api.LevelData on.
const Recalled store.Collection[route.Split] = "update-recalled"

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
func Has[T any](tx store.ReadTx, list store.Collection[T], serviceID string) bool {
	return tx.Document(list.ID(serviceID)) != nil
}
