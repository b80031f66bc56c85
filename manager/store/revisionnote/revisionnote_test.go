package revisionnote

import (
	"testing"

	"skein/manager/api"
)

// The notes are spelt out, because releases have stored them like this.
func TestCauseOfStoredNotes(t *testing.T) {
	for _, test := range []struct {
		name, note string
		want       Cause
	}{
		{"update", "", Cause{Kind: Client}},
		{"deploy", "deploy shop.2", Cause{Deploy, "shop.2"}},
		{"placeholder", "placeholder of deploy shop.2", Cause{Placeholder, "shop.2"}},
		{"failed deploy", "rollback of deploy shop.2", Cause{Rollback, "shop.2"}},
		{"rollback by hand", "rollback to revision 3", Cause{Kind: Rollback}},
		{"failed update", "update rolled back due to failure or early termination of task a", Cause{Kind: Rollback}},
		{"rotation", "version 2 of secret shop_key", Cause{Kind: Other}},
		{"inherited backups", "protection of volumes and routes after the rollback of deploy shop.2", Cause{Kind: Other}},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := CauseOf(&api.Revision{Note: test.note}); got != test.want {
				t.Errorf("got %+v, want %+v", got, test.want)
			}
		})
	}
}
