// Package forecast says what changes would do to tasks. It runs the real orchestrator and placement on a copy of the store, in virtual time,
// with nodes on which every task starts and stops at once.
package forecast

import (
	"bytes"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/oneoff"
	"skein/manager/feature/data/csi"
	"skein/manager/loop"
	"skein/manager/orchestrator"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/store/memberstate"
)

const (
	// maxRounds bounds one forecast. A batch of a rolling update takes about four.
	maxRounds = 50_000
	// maxTaskChanges bounds it too. A task that is replaced takes about six.
	maxTaskChanges = 500_000
	// horizon is how far Settle looks for the next step of an update beyond its delay. An address that it freed is quarantined for a minute.
	horizon = 2 * time.Minute
)

// ErrTooLong says that a forecast covers only the beginning of what will happen.
var ErrTooLong = errors.New("the updates have too many steps to forecast them all: more tasks will change than are listed")

// Cluster is a copy of a cluster. It is for one goroutine.
type Cluster struct {
	*store.Store
	// Base is the version that was copied.
	Base uint64
	// Preempted counts the tasks that ended to make room, by the name of their service.
	Preempted map[string]int
	// Together has the ids of services whose new tasks start only if all have a node, so that the old ones make no room for them.
	Together map[string]bool
	// StopFirst has the ids of start-first services of which a running task ended to make room for its successor.
	StopFirst map[string]bool
	// Placement is the controller that places the tasks of the copy.
	Placement *placement.Placement

	now                 time.Time
	drivers             []*loop.Driver
	watcher             *store.Watcher
	rounds, taskChanges int
}

// Copy copies a store, which goes on meanwhile.
func Copy(from *store.Store, now time.Time) (*Cluster, error) {
	var snapshot bytes.Buffer
	if err := from.Snapshot()(&snapshot); err != nil {
		return nil, err
	}
	c := &Cluster{now: now, Preempted: map[string]int{}, Together: map[string]bool{}, StopFirst: map[string]bool{}}
	c.Placement = placement.New()
	c.Store = store.New(c)
	if err := c.Restore(&snapshot); err != nil {
		return nil, err
	}
	c.Base, c.watcher = c.Version(), c.Watch(store.KindService, store.KindTask)
	for _, ctl := range []loop.Controller{csi.Forecast{}, orchestrator.New(), c.Placement, nodes{c}} {
		c.drivers = append(c.drivers, loop.NewDriver(c.Store, ctl))
	}
	return c, nil
}

// Propose implements store.Proposer for the copy.
func (c *Cluster) Propose(ctx context.Context, txns []*api.Txn) (uint64, []error, error) {
	entry, err := c.EncodeEntry(c.now.UnixNano(), txns)
	if err = errors.Join(err, ctx.Err()); err != nil {
		return 0, nil, err
	}
	index := c.Version() + 1
	return index, c.Apply(index, entry), nil
}

// Settle runs the cluster until the updates of the services are over or stuck.
func (c *Cluster) Settle(ctx context.Context, serviceIDs []string) error {
	progress := c.now
	for ; c.rounds < maxRounds && c.taskChanges < maxTaskChanges; c.rounds++ {
		version := c.Version()
		var next time.Time
		for _, d := range c.drivers {
			keys, overflow := c.watcher.Take()
			c.taskChanges += len(keys)
			if slices.ContainsFunc(keys, func(k store.Key) bool { return slices.Contains(serviceIDs, k.ServiceID) }) {
				progress = c.now
			}
			for _, d := range c.drivers {
				d.Mark(keys, overflow)
			}
			wake, err := d.Round(ctx, c.now)
			if err != nil {
				return err
			}
			if !wake.IsZero() && (next.IsZero() || wake.Before(next)) {
				next = wake
			}
		}
		switch {
		case c.Version() != version, !next.IsZero() && !next.After(c.now):
		case next.IsZero() || next.Sub(progress) > c.longestPause(serviceIDs):
			return nil
		default:
			c.now = next
		}
	}
	return ErrTooLong
}

// longestPause is how long the services' updates may stand still; 0 if there are none.
func (c *Cluster) longestPause(serviceIDs []string) (pause time.Duration) {
	c.View(func(tx store.ReadTx) {
		for _, id := range serviceIDs {
			svc := tx.Service(id)
			if memberstate.IsMember(svc) { // a drain waits for other members to settle
				pause = max(pause, horizon)
			}
			if svc == nil || svc.UpdateStatus == nil || svc.UpdateStatus.Completed != 0 {
				continue
			}
			for _, u := range []*swarm.UpdateConfig{{}, svc.Spec.UpdateConfig, svc.Spec.RollbackConfig} {
				if u != nil {
					pause = max(pause, u.Delay+horizon)
				}
			}
		}
	})
	return pause
}

// confirmation returns the report that an update waits for, of a task that already ran when the store was copied. It is nil for others.
func confirmation(tx store.ReadTx, t store.TaskRef) *api.TaskReport {
	svc := tx.Service(t.ServiceID())
	updating := svc != nil && svc.UpdateStatus != nil && svc.UpdateStatus.Completed == 0
	if !updating || t.State() != api.TaskRunning {
		return nil
	}
	report, _ := orchestrator.DueReport(tx, t.Task(), math.MaxInt64)
	return report
}

func reporting(report *api.TaskReport) loop.Change {
	return loop.Change{Txn: &api.Txn{Changes: []*api.Change{{Kind: &api.Change_ReportTask{ReportTask: report}}}}}
}

// nodes is the controller that stands for all agents.
type nodes struct{ *Cluster }

func (nodes) Name() string        { return "nodes" }
func (nodes) Kinds() []store.Kind { return []store.Kind{store.KindTask} }

func (n nodes) Step(tx store.ReadTx, dirty loop.Keys, _ time.Time) (changes loop.Changes, _ time.Time) {
	held := map[string]bool{}
	for id := range n.Together {
		// A service that has never run has no canary, and its replicas may wait for the first one's start.
		if !slices.ContainsFunc(tx.TasksByService(id), func(t *store.Task) bool { return t.Started != 0 }) {
			continue
		}
		tx.EachTaskOfService(id, func(t store.TaskRef) bool {
			held[id] = t.State() < api.TaskAssigned && t.Desired() <= api.TaskRunning
			return !held[id]
		})
	}
	obey := func(t store.TaskRef) bool {
		state := min(t.Desired(), api.TaskShutdown)
		if report := confirmation(tx, t); report != nil {
			changes = append(changes, reporting(report))
		}
		if !t.Live() || state <= t.State() || state == api.TaskRunning && held[t.ServiceID()] {
			return true
		}
		switch svc := tx.Service(t.ServiceID()); {
		case svc == nil:
		case state == api.TaskRunning && svc.Job() && !oneoff.Is(svc.Spec): // No deploy waits for a one-off command to free its room.
			state = api.TaskComplete
		case t.Version() > n.Base && tx.TaskExtra(t.ID()).GetReason() != "":
			n.Preempted[svc.Name]++
		case t.Version() > n.Base && givesWay(tx, t):
			n.StopFirst[svc.Id] = true
		}
		report := &api.TaskReport{TaskId: t.ID(), NodeId: t.NodeID(), State: uint32(state)}
		if state == api.TaskRunning {
			report.Ran = math.MaxInt64 // no task fails here, so each has passed its monitor time
		}
		changes = append(changes, reporting(report))
		return true
	}
	if dirty.All {
		tx.EachTask(obey)
		return changes, time.Time{}
	}
	for _, k := range dirty.Keys {
		if t, ok := tx.TaskRef(k.ID); ok {
			obey(t)
		}
	}
	return changes, time.Time{}
}

// givesWay reports whether a running task was told to stop for a successor that was meant to start first.
func givesWay(tx store.ReadTx, t store.TaskRef) bool {
	if t.State() != api.TaskRunning || t.Desired() != api.TaskShutdown {
		return false
	}
	// The slot of an unhealthy task may have a replacement on trial. An update stops one of the two, and the other serves on.
	serves := func(other *store.Task) bool {
		return other.State == api.TaskRunning && other.Desired == api.TaskRunning
	}
	if slices.ContainsFunc(tx.TasksBySlot(t.ServiceID(), t.Slot(), t.NodeID()), serves) {
		return false
	}
	next, _ := tx.NewestTask(t.ServiceID(), t.Slot(), t.NodeID())
	waits := next.Desired() == api.TaskRunning && next.State() < api.TaskRunning
	return waits && next.Task().Restarts.GetPredecessor() == api.Predecessor_SERVING
}
