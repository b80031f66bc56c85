package store_test

import (
	"testing"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/storetest"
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
