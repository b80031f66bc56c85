package retryafter

import (
	"math"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

func TestParse(t *testing.T) {
	for _, test := range []struct {
		name, value string
		want        time.Duration
		asks        bool
	}{
		{name: "seconds", value: "90", want: 90 * time.Second, asks: true},
		{name: "at once", value: "0", asks: true},
		{name: "fraction", value: "2.5", want: 2500 * time.Millisecond, asks: true},
		{name: "huge", value: "1e30", want: math.MaxInt32 * time.Second, asks: true},
		{name: "date", value: "Sat, 01 Jan 2000 00:02:00 GMT", want: 2 * time.Minute, asks: true},
		{name: "past date", value: "Fri, 31 Dec 1999 00:00:00 GMT", asks: true},
		{name: "missing"},
		{name: "negative", value: "-1"},
		{name: "no number", value: "NaN"},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { // Its clock stands at the start of the year 2000.
				got, asks := Parse(http.Header{"Retry-After": {test.value}})
				if got != test.want || asks != test.asks {
					t.Errorf("got %v, %t; want %v, %t", got, asks, test.want, test.asks)
				}
			})
		})
	}
}
