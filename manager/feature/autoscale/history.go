package autoscale

import (
	"time"

	"skein/manager/store"
)

// histories let a new leader go on with what the last one has seen. They are named by the id of the service.
const histories store.Collection[history] = "autoscale.history"

const periodsPerWindow = 24

// history is what a service's tasks used, the oldest first. Its time passes only while they are measured, so a service that was at zero
// over the weekend is not taken for an idle one.
type history struct{ Periods []period }

// period is in billionths of a CPU and bytes, of one task.
type period struct {
	Rounds                       int64
	MeanCPU, PeakCPU, PeakMemory int64
}

func (p period) length() time.Duration { return time.Duration(p.Rounds) * interval }

// add counts one round.
func (h *history) add(round period, window time.Duration) {
	if n := len(h.Periods); n == 0 || h.Periods[n-1].length() >= window/periodsPerWindow {
		h.Periods = append(h.Periods, period{})
	}
	p := &h.Periods[len(h.Periods)-1]
	p.Rounds++
	p.MeanCPU += (round.MeanCPU - p.MeanCPU) / p.Rounds
	p.PeakCPU, p.PeakMemory = max(p.PeakCPU, round.PeakCPU), max(p.PeakMemory, round.PeakMemory)
	for h.highest().length()-h.Periods[0].length() >= window {
		h.Periods = h.Periods[1:]
	}
}

// highest has the highest figures of all periods, and the sum of their rounds. The mean of one that has just begun is that of a moment, and
// is left out if there are others.
func (h *history) highest() (all period) {
	for i, p := range h.Periods {
		all.Rounds += p.Rounds
		all.PeakCPU, all.PeakMemory = max(all.PeakCPU, p.PeakCPU), max(all.PeakMemory, p.PeakMemory)
		if i == 0 || i < len(h.Periods)-1 {
			all.MeanCPU = max(all.MeanCPU, p.MeanCPU)
		}
	}
	return all
}
