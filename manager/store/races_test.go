package store_test

import (
	"context"
	"testing"
	"testing/synctest"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/storetest"
	"skein/runtime/errkind"
)

func TestLostRace(t *testing.T) {
	for _, tt := range []struct {
		name        string
		read        string
		meanwhile   *api.Change
		written     string
		wantRefusal bool
		want        bool
	}{
		{name: "changed", read: "old", meanwhile: notes.Put("old", note{"2"}), written: "old", wantRefusal: true, want: true},
		{name: "deleted", read: "old", meanwhile: notes.Delete("old"), written: "old", wantRefusal: true, want: true},
		{name: "created", read: "new", meanwhile: notes.Put("new", note{}), written: "new", wantRefusal: true, want: true},
		{name: "another changed", read: "old", meanwhile: notes.Put("new", note{}), written: "old"},
		{name: "invalid", read: "old", meanwhile: notes.Put("new", note{}), written: string(make([]byte, 2000)), wantRefusal: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := storetest.NewCluster(t, nil)
			storetest.Commit(t, s, notes.Put("old", note{"1"}))

			var version uint64
			if err := s.View(func(tx store.ReadTx) { version = notes.Get(tx, tt.read).Version }); err != nil {
				t.Fatal(err)
			}
			storetest.Commit(t, s, tt.meanwhile)

			_, err := s.Update(t.Context(), func(tx store.WriteTx) error {
				tx.Add(notes.Expect(tt.read, version), notes.Put(tt.written, note{"3"}))
				return nil
			})
			if (err != nil) != tt.wantRefusal || store.LostRace(err) != tt.want {
				t.Errorf("LostRace(%v) is %t, want %t", err, store.LostRace(err), tt.want)
			}
		})
	}
}

func TestUpdateRetrying(t *testing.T) {
	for _, test := range []struct {
		name      string
		races     int
		refusal   error
		cancels   bool
		wantTries int
		wantError bool
	}{
		{name: "no race", wantTries: 1},
		{name: "it wins in a crowd", races: 30, wantTries: 31},
		{name: "it never wins", races: 1000, wantTries: 100, wantError: true},
		{name: "its own conflict is final", refusal: errkind.Conflict("no"), wantTries: 1, wantError: true},
		{name: "the caller has left", races: 1000, cancels: true, wantTries: 1, wantError: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := storetest.NewCluster(t, nil)
				storetest.Commit(t, s, notes.Put("a", note{"1"}))
				ctx, cancel := context.WithCancel(t.Context())
				defer cancel()

				tries := 0
				err := s.UpdateRetrying(ctx, func(tx store.WriteTx) error {
					tries++
					if test.cancels {
						cancel()
					}

					version := notes.Get(tx, "a").Version
					if tries <= test.races {
						version++
					}
					tx.Add(notes.Expect("a", version), notes.Put("a", note{"2"}))
					return test.refusal
				})
				if (err != nil) != test.wantError || tries != test.wantTries {
					t.Errorf("got %v after %d tries, want %d tries", err, tries, test.wantTries)
				}
			})
		})
	}
}
