package loop

import (
	"slices"
	"testing"

	"skein/manager/store"
)

func TestEachObjectIsDirtyOnce(t *testing.T) {
	service := store.Key{Kind: store.KindService, ID: "web"}
	first := store.Key{Kind: store.KindTask, ID: "z", ServiceID: "web", Slot: 1}
	pending := store.Key{Kind: store.KindTask, ID: "a", ServiceID: "web", Slot: 2}
	placed := pending
	placed.NodeID = "n1"

	d := NewDriver(nil, nil)
	d.Mark([]store.Key{pending, service, first, placed}, false)
	d.Mark([]store.Key{service, pending}, false)
	if got, want := d.take().Keys, []store.Key{service, first, placed}; !slices.Equal(got, want) {
		t.Errorf("keys %v, want %v", got, want)
	}
	if again := d.take().Keys; len(again) > 0 {
		t.Errorf("taken twice: %v", again)
	}
}
