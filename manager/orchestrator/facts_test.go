package orchestrator

import (
	"testing"

	"skein/manager/loop"
	"skein/manager/store"
)

func TestFactsOfObsoleteSpecsAreForgotten(t *testing.T) {
	sc := play(t, "node a", "service web")
	o := New()
	sc.view(func(tx store.ReadTx) {
		stored := tx.Services()[0].Spec
		derived := o.facts(stored)
		for range 5 * minFactsGrowth {
			obsolete := *stored
			o.facts(&obsolete)
			o.Step(tx, loop.Keys{}, sc.now)
		}
		if len(o.specs) > 1+minFactsGrowth {
			t.Errorf("%d specs are kept for one service with one revision", len(o.specs))
		}
		if o.facts(stored) != derived {
			t.Error("the facts of the stored spec were dropped")
		}
	})
}
