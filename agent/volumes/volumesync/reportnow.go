package volumesync

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"time"

	"skein/manager/api/volumepb"
)

// reportWait bounds how long a command waits for the managers. It is enough for an election.
const reportWait = 5 * time.Second

var errSlowReport = errors.New("the report has not ended in time")

// waits is the state of the commands that wait for a report. They are numbered in the order of their arrival.
type waits struct {
	arrived  uint64
	served   uint64        // the leader has what these have done to the disk
	progress chan struct{} // closed and replaced when served grows, or Run ends
	lastErr  error         // of Run's latest report
	inVain   bool          // a wait has timed out since the last good report
}

func (w *waits) wake() {
	close(w.progress)
	w.progress = make(chan struct{})
}

// ReportNow returns when the leader knows what the disk has now, or after reportWait. The volumes are named in the log if it does not.
//
// Run makes the report, so the news outlasts the caller. That report may carry out a switch: hold no lock of the Disk.
func (s *Syncer) ReportNow(ctx context.Context, volumes ...string) {
	s.mu.Lock()
	cluster, hasWaitedInVain := s.cluster, s.waits.inVain
	s.waits.arrived++
	number := s.waits.arrived
	s.mu.Unlock()
	if cluster == nil {
		return
	}

	select {
	case s.urgent <- struct{}{}:
	default:
	}

	// One wait tells an outage from an election. Further ones would only slow down a node that has to work without its managers.
	err := errNoLeader
	if !hasWaitedInVain || cluster.hasLeader() {
		err = s.awaitReport(ctx, number)
	}
	if err != nil && ctx.Err() == nil {
		s.log.Warn("the managers have not confirmed a change of volumes; the node keeps trying", "volumes", volumes, "err", err)
	}
}

func (c *Cluster) hasLeader() bool {
	_, done, err := c.Leader()
	if err != nil {
		return false
	}
	done()
	return true
}

func (s *Syncer) awaitReport(ctx context.Context, number uint64) error {
	limit := time.NewTimer(reportWait)
	defer limit.Stop()

	for {
		s.mu.Lock()
		isOver := s.waits.served >= number || s.cluster == nil
		progress := s.waits.progress
		s.mu.Unlock()
		if isOver {
			return nil
		}

		select {
		case <-progress:
		case <-ctx.Done():
			return ctx.Err()
		case <-limit.C:
			return s.giveUpWait()
		}
	}
}

// giveUpWait returns why a wait has timed out.
func (s *Syncer) giveUpWait() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waits.inVain = true
	return cmp.Or(s.waits.lastErr, errSlowReport)
}

// reportForWaits is Run's report. It serves only the commands that have arrived before it looks at the disk.
func (s *Syncer) reportForWaits(ctx context.Context) error {
	s.mu.Lock()
	arrived := s.waits.arrived
	s.mu.Unlock()

	_, err := s.report(ctx, false)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.waits.lastErr = err
	if err == nil {
		s.waits.served = arrived
		s.waits.inVain = false
		s.waits.wake()
	}
	return err
}

// filledVolume tells a volume from an earlier one of the same name.
type filledVolume struct{ name, id string }

// FilesAreNews reports whether the managers would learn something if a volume had files: they know it as empty, or not at all.
func (s *Syncer) FilesAreNews(name, id string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cluster != nil && !s.filled[filledVolume{name, id}]
}

func filledAmong(found []*volumepb.Found) map[filledVolume]bool {
	filled := map[filledVolume]bool{}
	for _, f := range found {
		if !f.Empty {
			filled[filledVolume{f.Name, f.Id}] = true
		}
	}
	return filled
}

// forgetEmptied is called before a report is sent, since the leader may apply one whose response is lost.
func (s *Syncer) forgetEmptied(filled map[filledVolume]bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	maps.DeleteFunc(s.filled, func(v filledVolume, _ bool) bool { return !filled[v] })
}
