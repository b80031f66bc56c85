package instant

import (
	"testing"
	"time"
)

func TestOnlyFirstDueTakesZeroForNever(t *testing.T) {
	var zero time.Time
	early, late := time.Unix(1, 0), time.Unix(2, 0)

	for _, test := range []struct {
		name                       string
		a, b                       time.Time
		earliest, latest, firstDue time.Time
	}{
		{name: "in order", a: early, b: late, earliest: early, latest: late, firstDue: early},
		{name: "reversed", a: late, b: early, earliest: early, latest: late, firstDue: early},
		{name: "first is zero", a: zero, b: late, earliest: zero, latest: late, firstDue: late},
		{name: "second is zero", a: late, b: zero, earliest: zero, latest: late, firstDue: late},
		{name: "both are zero"},
	} {
		t.Run(test.name, func(t *testing.T) {
			got := [...]time.Time{Earliest(test.a, test.b), Latest(test.a, test.b), FirstDue(test.a, test.b)}
			if want := [...]time.Time{test.earliest, test.latest, test.firstDue}; got != want {
				t.Errorf("got %v, want %v", got, want)
			}
		})
	}
}
