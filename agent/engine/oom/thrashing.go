package oom

import (
	"time"

	"github.com/prometheus/procfs"
)

// This file notices a machine that thrashes. Its kernel evicts the code of running programs and reads it back, counts that as progress,
// and so may kill nothing for minutes.

const (
	// exhaustedBelow is in bytes of memory and swap. Stalls alone prove nothing: a task at its own limit causes them too.
	exhaustedBelow = 64 << 20
	// stalledShare is of the time. Little memory alone does no harm.
	stalledShare = 0.25
	// firstVictimAfter lets a file copy or a short build step finish.
	firstVictimAfter = 15 * time.Second
	// nextVictimAfter gives the last victim time to free its memory.
	nextVictimAfter = 3 * time.Second
	// shortageLasts is counted from the last victim, which soon restarts and fills the memory again.
	shortageLasts = time.Minute

	watchEvery = time.Second
	// A reading each second would add a third to the processor time of an idle node. It is calm when nothing has stalled for calmAfter.
	watchCalmEvery = 5 * time.Second
	calmAfter      = time.Minute
)

// pressure is one reading of the machine.
type pressure struct {
	at time.Time
	// stalled is how long any process has waited for memory since the boot.
	stalled time.Duration
	// isCounted is false on a kernel that does not count stalls.
	isCounted bool
}

func readPressure() pressure {
	reading := pressure{at: time.Now()}

	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return reading
	}
	if stalls, err := proc.PSIStatsForResource("memory"); err == nil && stalls.Some != nil {
		reading.stalled = time.Duration(stalls.Some.Total) * time.Microsecond
		reading.isCounted = true
	}
	return reading
}

func isMemoryExhausted() bool { return showsExhaustedMemory(procfs.DefaultMountPoint) }

// showsExhaustedMemory reads the file meminfo in procDir. It is false in doubt.
func showsExhaustedMemory(procDir string) bool {
	proc, err := procfs.NewFS(procDir)
	if err != nil {
		return false
	}

	memory, err := proc.Meminfo()
	if err != nil || memory.MemAvailableBytes == nil || memory.SwapFreeBytes == nil {
		return false
	}
	return *memory.MemAvailableBytes+*memory.SwapFreeBytes < exhaustedBelow
}

// thrashDetector follows the readings of one machine.
type thrashDetector struct {
	isExhausted func() bool
	last        pressure
	isThrashing bool // in the time before the last reading
	thrashedFor time.Duration
	lastVictim  time.Time
	lastStall   time.Time
}

// pause is the time until the next reading. The kernel tries to reclaim memory before it kills, and counts that as a stall.
func (d *thrashDetector) pause() time.Duration {
	if d.last.isCounted && d.last.at.Sub(d.lastStall) >= calmAfter {
		return watchCalmEvery
	}
	return watchEvery
}

// needsVictim takes the next reading. It returns true once for each victim that is due.
func (d *thrashDetector) needsVictim(now pressure) bool {
	elapsed := now.at.Sub(d.last.at)
	stalled := now.stalled - d.last.stalled
	d.last = now
	if stalled > 0 {
		d.lastStall = now.at
	}

	d.isThrashing = stalled.Seconds() >= stalledShare*elapsed.Seconds() && d.isExhausted()
	if !d.isThrashing {
		// A machine that thrashes has a calm second now and then, which must not start the count anew.
		d.thrashedFor = max(d.thrashedFor-elapsed, 0)
		return false
	}

	patience := firstVictimAfter
	if now.at.Sub(d.lastVictim) < shortageLasts {
		patience = nextVictimAfter
	}

	d.thrashedFor += elapsed
	if d.thrashedFor.Round(watchEvery) < patience {
		return false
	}

	d.thrashedFor = 0
	d.lastVictim = now.at
	return true
}

// endShortage makes the next victim wait as long as a first one.
func (d *thrashDetector) endShortage() { d.lastVictim = time.Time{} }
