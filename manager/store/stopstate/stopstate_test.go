package stopstate

import (
	"testing"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

func TestStates(t *testing.T) {
	type state struct{ stopped, held, refuses bool }
	web := []string{"web"}

	for _, tt := range []struct {
		name   string
		change *api.Change
		want   state
	}{
		{"another stack", Records.Put("blog", Record{Stopped: web, Held: web}), state{}},
		{"before its turn to stop", Records.Put("shop", Record{Stopped: web}), state{stopped: true, refuses: true}},
		{"stopped", Records.Put("shop", Record{Stopped: web, Held: web}), state{stopped: true, held: true, refuses: true}},
		{"before its turn to start", Records.Put("shop", Record{Held: web}), state{held: true}},
		{"the stopped services are gone", Records.Put("shop", Record{Stopped: []string{"former"}}), state{}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := storetest.NewCluster(t, nil)
			service := &api.ServiceRecord{Id: "web", SpecJson: []byte(`{"Name":"web","Labels":{"` + api.StackLabel + `":"shop"}}`)}
			storetest.Commit(t, s, &api.Change{Kind: &api.Change_PutService{PutService: service}}, tt.change)

			s.View(func(tx store.ReadTx) {
				svc := tx.Service("web")
				if got := (state{IsStopped(tx, svc), IsHeld(tx, svc), Refuse(tx, "shop") != nil}); got != tt.want {
					t.Errorf("got %+v, want %+v", got, tt.want)
				}
			})
		})
	}
}
