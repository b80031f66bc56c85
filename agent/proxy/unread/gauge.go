package unread

import (
	"math"
	"runtime/metrics"
	"time"
)

// kernelLag is how old the figures of a cgroup can be. In that time, uploads can fill a small node.
const kernelLag = 2 * time.Second

// Memory returns how many bytes the node has available, and of how many. A total of 0 means that both are unknown.
type Memory func() (available, total int64)

// gauge corrects the node's available memory for growth of this process that the kernel does not show yet.
type gauge struct {
	read    Memory
	ownSize func() int64

	// Room is what is available plus what this process has. A figure that lags behind its growth makes the room look larger,
	// so the least of the last two periods of kernelLag counts.
	periodBegan            time.Time
	thisPeriod, lastPeriod int64
}

// available returns bytes, unless the node's memory is unknown.
func (g *gauge) available() (bytes int64, isKnown bool) {
	own := g.ownSize()
	available, total := g.read()
	if total == 0 {
		return 0, false
	}

	g.advancePeriod()
	g.thisPeriod = min(g.thisPeriod, available+own)
	return min(g.thisPeriod, g.lastPeriod) - own, true
}

func (g *gauge) advancePeriod() {
	age := time.Since(g.periodBegan)
	if age < kernelLag {
		return
	}

	g.lastPeriod = g.thisPeriod
	if age >= 2*kernelLag {
		g.lastPeriod = math.MaxInt64
	}
	g.thisPeriod = math.MaxInt64
	g.periodBegan = time.Now()
}

// runtimeSize returns the bytes that Go has taken from the kernel, and not given back.
func runtimeSize() int64 {
	samples := []metrics.Sample{{Name: "/memory/classes/total:bytes"}, {Name: "/memory/classes/heap/released:bytes"}}
	metrics.Read(samples)
	return int64(samples[0].Value.Uint64() - samples[1].Value.Uint64())
}
