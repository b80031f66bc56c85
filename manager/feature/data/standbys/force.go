package standbys

import (
	"context"
	"fmt"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// A person forces a failover away from a node that is up when they distrust that node, so no step that needs it may take for ever.
const (
	stopLimit      = 2 * time.Minute
	lastRoundLimit = 2 * time.Minute
	// duplicateLimit is longer, because the app still runs meanwhile and only the standby's node is at work.
	duplicateLimit = 10 * time.Minute
)

// forceFromLiveNode stops the writer and tries one last round. If that fails, it fails over to the standby copy as it was.
func (s *Server) forceFromLiveNode(ctx context.Context, name string) (volume.Handover, error) {
	var m *move
	var covered primary
	var cannotSend error
	err := s.withVolumeSet(name, func(set *volumeSet, source primary) error {
		var last snapshot
		last, covered = set.newestSnapshot(source)
		if covered == nil {
			return errkind.NotFound("it has no standby copy")
		}
		m = newMove(source, set.tx.Node(last.Node))
		cannotSend = set.checkInOrder(source)
		return nil
	})
	if err != nil {
		return volume.Handover{}, err
	}
	// The app is stopped only if there is a copy to start it on.
	if _, err := s.seal(ctx, m.to.Id, covered); err != nil {
		return volume.Handover{}, err
	}
	var previous []string
	if cannotSend == nil {
		previous, cannotSend = s.keepPreviousSnapshot(ctx, m, covered)
	}
	stopped := time.Now()
	err = withLimit(ctx, stopLimit, func(ctx context.Context) error { return s.stopTasks(ctx, m) })
	tasksEnded := err == nil
	if !tasksEnded && cannotSend == nil {
		cannotSend = fmt.Errorf("its tasks did not stop: %w", err)
	}
	var last *volumepb.Round
	if cannotSend == nil {
		cannotSend = withLimit(ctx, lastRoundLimit, func(ctx context.Context) (err error) {
			last, err = s.sendRest(ctx, m)
			return err
		})
	}

	var out volume.Handover
	if cannotSend != nil {
		s.env.Log.Warn("a forced failover goes on without a last round", "volume", name, "err", cannotSend)
		out, err = s.failOver(ctx, name, allowAlways)
		out.Kept += ". The last writes could not be sent: " + cannotSend.Error()
		if err == nil && !tasksEnded {
			err = s.updateSet(ctx, name, func(set *volumeSet, tx store.WriteTx) error {
				tx.Add(set.orphanStuckTasks(m.source.nodeID())...)
				return nil
			})
		}
	} else {
		out, err = s.finishMove(ctx, m, last)
		out.Stopped = time.Since(stopped)
		out.Kept = "a forced failover deletes nothing"
	}
	out.Previous = previous
	if err == nil && cannotSend == nil {
		s.env.Log.Info("volumes have failed over with their last writes", "volumes", out.Volumes, "from", out.From, "to", out.To, "author", api.AuthorFrom(ctx).String())
	}
	return out, err
}

// orphanStuckTasks returns the changes that give up the tasks which a node has not stopped when it was told to. Their successors would wait
// for them for ever.
func (s *volumeSet) orphanStuckTasks(nodeID string) (changes []*api.Change) {
	for _, t := range s.tx.TasksByNode(nodeID) {
		isOfSet := slices.ContainsFunc(s.services, func(svc *store.Service) bool { return svc.Id == t.ServiceID })
		if isOfSet && t.Live() && t.Desired > api.TaskRunning {
			changes = append(changes, volumes.Orphan(t, "its node did not stop it, and its volume was forced to fail over"))
		}
	}
	return changes
}

// keepPreviousSnapshot has the standby's node duplicate its copies. A failing disk may send garbage without any read error, and the last round
// would write that over the only good copy.
func (s *Server) keepPreviousSnapshot(ctx context.Context, m *move, covered primary) (spares []string, _ error) {
	err := withLimit(ctx, duplicateLimit, func(ctx context.Context) (err error) {
		spares, err = s.callKeep(ctx, m.to.Id, &volumepb.KeepRequest{Names: covered.names(), Duplicate: true})
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("keep the previous snapshot: %w", err)
	}
	return spares, nil
}

func withLimit(ctx context.Context, limit time.Duration, step func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	return step(ctx)
}
