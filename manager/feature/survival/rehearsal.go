// This file plays the loss of a node on a copy of the store, for services whose tasks compete for room.

package survival

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"time"

	"skein/manager/api"
	"skein/manager/feature/data/standbys"
	"skein/manager/feature/deploy/forecast"
	"skein/manager/store"
)

const (
	// While the store changes, a rehearsal is reused for reuseFactor times as long as it took, up to maxReuse. So a small cluster gets
	// fresh answers, and a web UI that polls costs a large one little.
	reuseFactor = 500
	maxReuse    = 10 * time.Minute
)

// contest is a service that may find no room if the node with all its tasks is lost.
type contest struct {
	service *store.Service
	node    *store.Node
}

// rehearsal is the outcome of the loss of one node.
type rehearsal struct {
	version uint64 // of the store
	expires time.Time
	// refusals has each service of that node by its id, with why it has no running task afterwards, or "" if it has one.
	refusals map[string]string
}

// rehearsals keeps the recent ones. Only one is played at a time.
type rehearsals struct {
	mu     sync.Mutex
	byNode map[string]rehearsal
}

// refusalOf returns why a service would find no room, "" if it would.
func (r *rehearsals) refusalOf(ctx context.Context, s *store.Store, c contest, now time.Time) (string, error) {
	r.mu.Lock()
	defer r.mu.Unlock()

	version := s.Version()
	maps.DeleteFunc(r.byNode, func(_ string, old rehearsal) bool { return old.version != version && !now.Before(old.expires) })
	last := r.byNode[c.node.Id]
	if refusal, known := last.refusals[c.service.Id]; known && c.service.Meta.GetVersion() <= last.version {
		return refusal, nil
	}

	began := time.Now()
	next, err := rehearse(ctx, s, c.node.Id, now)
	if err != nil {
		return "", err
	}
	next.expires = now.Add(min(reuseFactor*time.Since(began), maxReuse))

	if r.byNode == nil {
		r.byNode = map[string]rehearsal{}
	}
	r.byNode[c.node.Id] = next
	return next.refusals[c.service.Id], nil
}

func rehearse(ctx context.Context, s *store.Store, nodeID string, now time.Time) (rehearsal, error) {
	copied, err := forecast.Copy(s, now)
	if err != nil {
		return rehearsal{}, err
	}

	outcome := rehearsal{version: copied.Base, refusals: map[string]string{}}
	var handovers []*api.Change
	err = copied.View(func(tx store.ReadTx) {
		handovers = standbys.ForecastLoss(tx, nodeID, now).Handovers
		for _, t := range tx.TasksByNode(nodeID) {
			outcome.refusals[t.ServiceID] = ""
		}
	})
	if err != nil {
		return rehearsal{}, err
	}

	// Tasks without data take their room first, because a failover waits for a lease to end.
	markDown := []*api.Change{{Kind: &api.Change_NodeStatus{NodeStatus: downStatus(nodeID)}}}
	if err := play(ctx, copied, markDown, 0, 10*time.Second, 10*time.Second); err != nil {
		return rehearsal{}, err
	}
	// The long pause outlasts the grace period of a node that is down.
	if err := play(ctx, copied, handovers, 0, time.Minute, 24*time.Hour, time.Minute); err != nil {
		return rehearsal{}, err
	}

	err = copied.View(func(tx store.ReadTx) {
		for id := range outcome.refusals {
			outcome.refusals[id] = whyNoneRuns(tx, id)
		}
	})
	return outcome, err
}

// play commits changes to a copy, and lets its controllers work after each pause.
func play(ctx context.Context, copied *forecast.Cluster, changes []*api.Change, pauses ...time.Duration) error {
	_, err := copied.Update(ctx, func(tx store.WriteTx) error {
		tx.Add(changes...)
		return nil
	})
	if err != nil {
		return err
	}

	for _, pause := range pauses {
		if err := copied.Wait(ctx, pause); err != nil {
			return err
		}
	}
	return nil
}

// whyNoneRuns returns "" if a task of the service runs.
func whyNoneRuns(tx store.ReadTx, serviceID string) string {
	why := "there is no room"
	tx.EachTaskOfService(serviceID, func(t store.TaskRef) bool {
		if runs(tx, t) {
			why = ""
			return false
		}
		if t.State() < api.TaskAssigned && t.Desired() <= api.TaskRunning {
			why = cmp.Or(t.Task().Status.GetErr(), why)
		}
		return true
	})
	return why
}
