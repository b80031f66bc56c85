package updatestate

import (
	"testing"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

func TestRulesKeepTheirReleasedForm(t *testing.T) {
	fixed, growing := Pace{LeftToSkein: true}, Pace{LeftToSkein: true, LargestBatch: 4}

	for _, tt := range []struct {
		name   string
		change *api.Change
		stored string // empty: there is no document
		want   Rules
	}{
		{"no hold", SetHold("web", NoHold), "", Rules{}},
		{"completion is held", SetHold("web", HoldCompletion), "false", Rules{Hold: HoldCompletion}},
		{"capacity is held", SetHold("web", HoldCapacity), "true", Rules{Hold: HoldCapacity}},
		{"the file sets the pace", SetPace("web", Pace{}), "", Rules{}},
		{"batches do not grow", SetPace("web", fixed), "1", Rules{Pace: fixed}},
		{"batches grow", SetPace("web", growing), "4", Rules{Pace: growing}},
		{"a fallback", SetKeepsFallback("web", true), "true", Rules{KeepsFallback: true}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			if got := string(tt.change.GetPutDocument().GetJson()); got != tt.stored {
				t.Errorf("stored as %q, want %q", got, tt.stored)
			}

			s := storetest.NewEditedCluster(t, nil, nil)
			storetest.Commit(t, s, tt.change)
			s.View(func(tx store.ReadTx) {
				if got := Read(tx, "web"); got != tt.want {
					t.Errorf("read as %+v, want %+v", got, tt.want)
				}
			})
		})
	}
}
