package feature

import (
	"skein/manager/api"
	"skein/manager/store"
)

// confirmed has the generation of the cluster in which an admin last said that the original is gone.
const confirmed store.Collection[uint64] = "recovery-confirmed"

// HeldAdvice says why a cluster that is held does nothing, and what ends that.
const HeldAdvice = `the cluster was restored, and may be a drill: if the original is gone, run "skein backup resume"`

// Held reports whether the cluster must leave alone what was set up in some generation. A restored cluster has another generation, and
// its original may still be at work there.
func Held(tx store.ReadTx, generation uint64) bool {
	now := tx.Cluster().GetGeneration()
	return generation != now && confirmed.Get(tx, "generation").Value != now
}

// Resume is the change that ends Held.
func Resume(tx store.ReadTx) *api.Change {
	return confirmed.Put("generation", tx.Cluster().GetGeneration())
}
