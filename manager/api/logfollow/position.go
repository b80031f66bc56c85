// Package logfollow has what nodes, managers and the command line share to follow a task's log through interruptions.
package logfollow

import "time"

const (
	// NoticeDetail is among the details of a line that Skein has put into a followed log. No Position counts such a line.
	NoticeDetail = "skein.notice=true"
	// ResumesHeader is the gRPC metadata by which a reader says that it reads again after an error.
	ResumesHeader = "skein-log-resumes"
	// GapNotice is what users are told when Accept reports a gap.
	GapNotice = "lines may be missing here: the log was rotated before they were read. To keep more, raise the log options max-size and max-file"
)

// Position is how far one task's log has been delivered. The zero value is its beginning.
//
// Time alone would not do: the lines of one write share theirs, and a clock can step back. So a position is the latest time, and a count
// of the lines from the first one with that time on.
type Position struct {
	latest    time.Time
	delivered int
	uncounted bool // all lines with the latest time are delivered, however many they are

	// These describe the current read.
	passed        int // counts like delivered
	expectsLatest bool
}

// After returns the position after all lines with the given time. It serves a tail, which may begin amid them and so cannot count them.
func After(at time.Time) Position { return Position{latest: at, uncounted: true} }

// Time is the latest time from which the log can be read again. It is zero before the first line.
func (p *Position) Time() time.Time { return p.latest }

// Resume announces a new read, which begins with the first line that is not before since.
func (p *Position) Resume(since time.Time) {
	p.expectsLatest = !p.latest.IsZero() && !p.latest.Before(since)
	p.passed = 0
}

// Accept takes the time of the read's next line, and reports whether that line is to be delivered.
// There is a gap before it if the log no longer has the lines of the position.
func (p *Position) Accept(at time.Time) (isNew, gap bool) {
	if at.After(p.latest) {
		gap = p.expectsLatest
		*p = Position{latest: at, delivered: 1, passed: 1}
		return true, gap
	}
	if p.passed == 0 && at.Before(p.latest) {
		return false, false
	}

	p.expectsLatest = false
	if p.uncounted && at.Equal(p.latest) {
		p.passed = 1 // They count as one line.
		p.delivered = max(p.delivered, 1)
		return false, false
	}

	p.passed++
	isNew = p.passed > p.delivered
	p.delivered = max(p.delivered, p.passed)
	return isNew, false
}
