package backups

import (
	"errors"
	"strings"
	"testing"

	"skein/manager/api"
	"skein/runtime/reason"
)

func TestOnlyLackOfRoomSuggestsAnotherNode(t *testing.T) {
	full := api.FromGRPC(api.ToGRPC(reason.DiskFull.Mark(errors.New("make room"))))
	for _, test := range []struct {
		err  error
		want bool
	}{
		{full, true},
		{errors.Join(full, full), true},
		{errors.New("the archive is cut short"), false},
	} {
		if got := suggestOtherNode(test.err); strings.Contains(got.Error(), "--node") != test.want {
			t.Errorf("got %q, want --node in it: %v", got, test.want)
		}
	}
}
