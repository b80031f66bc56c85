package deploy

import (
	"time"

	"skein/manager/api/project"
)

const firstRepeatPause = 10 * time.Second

// maxRepeatPause keeps a long download from looking like a CI job that hangs.
const maxRepeatPause = 2 * time.Minute

// printedLine is the last line that a log has about a service.
type printedLine struct {
	project.Progress
	at    time.Time
	pause time.Duration // before a line that differs only in its pace
}

// repeatsTooSoon reports whether p only says more about the same wait, as a download does every few seconds.
func (l printedLine) repeatsTooSoon(p project.Progress) bool {
	return l.isSameWait(p) && time.Since(l.at) < l.pause
}

func (l printedLine) isSameWait(p project.Progress) bool {
	p.Pace = l.Pace
	return p == l.Progress
}

// followedBy returns the line for p, printed now. The pause doubles while the wait lasts.
func (l printedLine) followedBy(p project.Progress) printedLine {
	next := printedLine{Progress: p, at: time.Now(), pause: firstRepeatPause}
	if l.isSameWait(p) {
		next.pause = min(2*l.pause, maxRepeatPause)
	}
	return next
}
