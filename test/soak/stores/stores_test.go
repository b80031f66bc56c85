package stores

import (
	"errors"
	"testing"
)

func TestHashesCountOnlyAtTheSamePlace(t *testing.T) {
	usual := digest{index: 7, term: 2}
	otherHash := [32]byte{1}
	for _, c := range []struct {
		name  string
		third digest
		want  error
	}{
		{"equal", usual, nil},
		{"other content", digest{index: 7, term: 2, hash: otherHash}, errDiverged},
		{"one lags", digest{index: 6, term: 2, hash: otherHash}, errUnsettled},
		{"a deposed leader's last entry", digest{index: 7, term: 1, hash: otherHash}, errUnsettled},
	} {
		if _, err := commonIndex([]digest{usual, usual, c.third}); !errors.Is(err, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, err, c.want)
		}
	}
}
