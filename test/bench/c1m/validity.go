package c1m

import (
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"time"

	"skein/runtime/backoff"
)

// Election times, as multiples of the product's. Managers and agents share one Go scheduler, whose timers can be seconds late.
const (
	longElections  = 20
	shortElections = 4 // with -kill-leader, where the election is part of the measured time
)

const (
	// neededCores is the least with which the time says something about Skein. Heartbeats cost nodes × elapsed time, so even the
	// processor time of a task rises when other programs slow the run down.
	neededCores = 1.5
	// judgedAfter lets a short run finish on a busy machine, and a long one get over a short burst of other work.
	judgedAfter = 30 * time.Second
	// clockTick is the unit of /proc/stat.
	clockTick = 10 * time.Millisecond
)

var (
	errLeaderLost = errors.New("c1m lost its leader")
	errStarved    = errors.New("c1m gets too little of the processors")
)

// raftTiming returns the multiple of the product's election times that a run uses.
func (o options) raftTiming() int {
	switch {
	case o.timing > 0:
		return o.timing
	case o.kill:
		return shortElections
	default:
		return longElections
	}
}

// share is what this process had of the processors over some time.
type share struct {
	elapsed time.Duration
	used    time.Duration // by this process
	idle    time.Duration // of all processors together
}

func (s share) cores(d time.Duration) float64 { return d.Seconds() / s.elapsed.Seconds() }

// String gives the share in cores.
func (s share) String() string {
	return fmt.Sprintf("it used %.2f of %d cores, and %.2f were idle", s.cores(s.used), runtime.NumCPU(), s.cores(s.idle))
}

// check counts idle processors as available: a run that waits for its disk or for an election is slow by itself.
func (s share) check() error {
	if s.elapsed < judgedAfter || s.cores(s.used+s.idle) >= neededCores {
		return nil
	}
	return fmt.Errorf("%w: over %v %s. It needs %.1f: stop other programs and run it again", errStarved, s.elapsed.Round(time.Second), s, neededCores)
}

// measureShare returns a function that tells the share from now on.
func measureShare() func() share {
	began := time.Now()
	used := cpuTime()
	idle := idleTime()
	return func() share {
		return share{elapsed: time.Since(began), used: cpuTime() - used, idle: idleTime() - idle}
	}
}

// idleTime is zero if /proc/stat cannot be read. Then only the time that the process used counts.
func idleTime() time.Duration {
	text, _ := os.ReadFile("/proc/stat")
	var user, nice, system, idle, iowait int64
	if _, err := fmt.Sscanf(string(text), "cpu %d %d %d %d %d", &user, &nice, &system, &idle, &iowait); err != nil {
		return 0
	}
	return time.Duration(idle+iowait) * clockTick
}

// watchLeader returns errLeaderLost when a leader steps down that -kill-leader did not kill. All agents then dial all managers in a
// loop, which can starve the next election for minutes.
func (c *cluster) watchLeader(ctx context.Context, leader *member) error {
	shareSoFar := measureShare()
	for {
		if err := backoff.Sleep(ctx, pollEvery); err != nil {
			return err
		}
		if leader.mgr.IsLeader() {
			continue
		}
		killed := !slices.Contains(c.members(), leader)
		if !killed {
			return fmt.Errorf("%w, so there is no result; %s. Stop other programs, or raise -raft-timing above %d", errLeaderLost, shareSoFar(), c.times)
		}
		next, err := c.leader(ctx)
		if err != nil {
			return err
		}
		leader = next
	}
}
