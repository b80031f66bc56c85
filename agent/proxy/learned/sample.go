package learned

import "time"

// A sample lasts at least so long, and has so many pages. The fastest of fewer could be a page that is always slow.
const (
	sampleTime  = time.Second
	samplePages = 3
)

// sample finds the fastest page of a moment.
type sample struct {
	began   time.Time
	pages   int
	fastest time.Duration
}

// add reports whether the sample is complete.
func (s *sample) add(now time.Time, took time.Duration) (isComplete bool) {
	if s.pages == 0 || took < s.fastest {
		s.fastest = took
	}
	s.pages++

	return s.pages >= samplePages && now.Sub(s.began) >= sampleTime
}
