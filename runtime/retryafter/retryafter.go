// Package retryafter reads the HTTP header Retry-After. It imports nothing of Skein, so that every part may use it.
package retryafter

import (
	"math"
	"net/http"
	"strconv"
	"time"
)

// Parse returns how long a response asks its client to wait, and whether it asks at all. The header has a date or seconds, of which some
// chat services send fractions.
func Parse(header http.Header) (time.Duration, bool) {
	value := header.Get("Retry-After")
	if at, err := http.ParseTime(value); err == nil {
		return max(time.Until(at), 0), true
	}
	if seconds, err := strconv.ParseFloat(value, 64); err == nil && seconds >= 0 {
		return time.Duration(min(seconds, math.MaxInt32) * float64(time.Second)), true // more would overflow
	}
	return 0, false
}
