package standbys

import (
	"context"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/runtime/errkind"
	"skein/runtime/instant"
	"skein/runtime/shellquote"
)

// failoverCheck returns an error unless a failover may go on.
type failoverCheck func(set *volumeSet, source primary, writesUntil time.Time) error

func allowAlways(*volumeSet, primary, time.Time) error { return nil }

func allowUnlessRisky(set *volumeSet, source primary, writesUntil time.Time) error {
	if why := set.manualFailoverReason(source, writesUntil); why != "" {
		return errkind.Precondition("%s. To fail over anyway, add --force", why)
	}
	return nil
}

func (s *Server) handleFailover(ctx context.Context, _ feature.Request, r volume.Request) (out volume.Handover, err error) {
	err = s.runExclusively(ctx, r.Name, func(ctx context.Context) (err error) {
		out, err = s.failOverOnRequest(ctx, r)
		return err
	})
	if err != nil {
		return out, errkind.Reword(err, "fail over volume %.200s: %v", r.Name, err)
	}
	return out, nil
}

// failOverOnRequest takes the way that loses the least.
func (s *Server) failOverOnRequest(ctx context.Context, r volume.Request) (volume.Handover, error) {
	var standby string
	var nodeIsUp, inOrder bool
	err := s.withVolumeSet(r.Name, func(set *volumeSet, source primary) error {
		last, _ := set.newestSnapshot(source)
		if last.Node == "" {
			return errkind.NotFound(`it has no standby copy: see "skein volume inspect --cluster %s". One of data that was replaced is a spare in "skein volume ls --cluster"`, shellquote.Word(r.Name))
		}
		if !set.isUp(last.Node) && !r.Force {
			return errkind.Precondition("node %s, which has the standby copy, is not up, so there is nothing to fail over to", set.tx.Node(last.Node).GetHostname())
		}

		standby = last.Node
		nodeIsUp = set.isUp(source.nodeID())
		inOrder = set.inOrder(source) && !set.hasFailedDisk(source)
		return nil
	})
	switch {
	case err != nil:
		return volume.Handover{}, err
	case r.Force && nodeIsUp:
		return s.forceFromLiveNode(ctx, r.Name)
	case r.Force:
		return s.failOver(ctx, r.Name, allowAlways)
	case inOrder:
		out, err := s.move(ctx, r.Name, standby)
		if isHandedOver := out.To != ""; err != nil && !isHandedOver {
			err = errkind.Reword(err, "%v. To fail over even if the last writes cannot be sent, add --force", err)
		}
		return out, err
	}
	return s.failOver(ctx, r.Name, allowUnlessRisky)
}

// failoverPlan is what one view says about a failover.
type failoverPlan struct {
	source primary
	// covered are the copies of the source that the standby's node has.
	covered   primary
	standbyID string
	isLeased  bool
	// writesUntil is the latest time at which the source takes a write, as far as is known before its leases are ended.
	writesUntil time.Time
}

// planFailover changes nothing. So a failover that is refused leaves a writer alone that is only cut off from the managers.
func (s *Server) planFailover(ctx context.Context, name string, check failoverCheck) (plan failoverPlan, _ error) {
	asksWitness := false
	err := s.withVolumeSet(name, func(set *volumeSet, source primary) error {
		last, covered := set.newestSnapshot(source)
		if covered == nil {
			return errkind.NotFound("it has no standby copy")
		}
		plan = failoverPlan{
			source:      source,
			covered:     covered,
			standbyID:   last.Node,
			isLeased:    set.leaseOf(covered) > 0,
			writesUntil: set.writesUntil(source, time.Now()),
		}
		asksWitness = set.leaseOf(source) > 0 && !set.isUp(source.nodeID()) && set.outageOf(source).WritesEnded.IsZero()
		return nil
	})
	if err != nil {
		return plan, err
	}
	if asksWitness {
		// Without an answer, the figure from the store holds, which is no smaller.
		if expiry, err := s.leases.Expiry(ctx, plan.source.nodeID(), plan.source.names()); err == nil {
			plan.writesUntil = expiry.At
		}
	}
	return plan, s.withVolumeSet(name, func(set *volumeSet, _ primary) error {
		current, err := set.verifyUnchanged(plan.source)
		if err != nil {
			return err
		}
		return check(set, current, plan.writesUntil)
	})
}

// failOver makes the standby copies the volumes, when the leases of their writer have ended. check is asked before and after that wait.
func (s *Server) failOver(ctx context.Context, name string, check failoverCheck) (out volume.Handover, _ error) {
	plan, err := s.planFailover(ctx, name, check)
	if err != nil {
		return out, err
	}
	sealed, err := s.seal(ctx, plan.standbyID, plan.covered)
	if err != nil {
		return out, err
	}
	var endedLeases []*api.Change
	if plan.isLeased {
		endedLeases, err = s.leases.End(ctx, plan.source.nodeID(), plan.covered.names())
		if err != nil {
			return out, err
		}
	}
	err = s.updateSet(ctx, name, func(set *volumeSet, tx store.WriteTx) (err error) {
		current, err := set.verifyUnchanged(plan.source)
		if err != nil {
			return err
		}
		// The check gets the earlier forecast again. The writer is stopped by now, and to refuse for the time that took would help nobody.
		if err := check(set, current, plan.writesUntil); err != nil {
			return err
		}
		tx.Add(endedLeases...)
		out, err = set.commitFailover(plan, current, sealed, time.Now())
		return err
	})
	if err != nil {
		return out, err
	}
	s.env.Log.Warn("volumes have failed over", "volumes", out.Volumes, "from", out.From, "to", out.To, "snapshot", out.Time, "lost", out.Lost,
		"author", api.AuthorFrom(ctx).String())
	return out, s.promote(ctx, name)
}

// commitFailover hands the volumes over to a sealed snapshot, and says what is lost. The leases of the source, if it had any, have ended.
func (s *volumeSet) commitFailover(plan failoverPlan, source primary, sealed *volumepb.Round, now time.Time) (volume.Handover, error) {
	taken := instant.Earliest(time.Unix(0, sealed.Time), now).UTC()
	writesUntil := instant.Earliest(now, s.writesUntil(source, now))
	diskFailed := s.hasFailedDisk(source)
	isUnreadable := slices.ContainsFunc(source, s.isUnreadable)

	out, err := s.handOver(plan.covered, plan.standbyID, sealed)
	if err != nil {
		return out, err
	}

	// A node that is held back still counts as running its tasks, so their successors would wait for the end of the hold. The leases
	// have ended those tasks, unless a person has forced this. It is the same transaction, so a new leader finds both or neither.
	if s.tx.Node(source.nodeID()).IsHeld() {
		s.catalog.OrphanUsers(plan.covered, "its node is unreachable, and its volume has failed over")
	}

	for _, cp := range plan.covered {
		s.records[cp.Name].addFailover(failover{From: cp.Node, At: now.UTC(), Time: taken, DiskFailed: diskFailed, Unreadable: isUnreadable})
	}
	out.Time = taken
	out.Lost = lossBetween(taken, writesUntil)
	out.Kept = "it may have writes that the standby copy lacks"
	if !plan.isLeased {
		out.Kept += ", and takes more if a task still runs there"
	}
	if missing := firstUncovered(plan.source, plan.covered); missing != "" {
		out.LeftBehind = "volume " + missing + " had no standby copy"
	}
	return out, nil
}

// seal returns the snapshot that a node has of some copies. No round changes it afterwards.
func (s *Server) seal(ctx context.Context, nodeID string, copies primary) (sealed *volumepb.Round, _ error) {
	err := s.Nodes.Call(ctx, nodeID, func(ctx context.Context, c volumepb.NodeStandbysClient) (err error) {
		sealed, err = c.Seal(ctx, &volumepb.Names{Names: copies.names()})
		if err == nil && len(sealed.Volumes) != len(copies) {
			return errkind.Invalid("it names %d volumes for %d", len(sealed.Volumes), len(copies))
		}
		return err
	})
	return sealed, err
}
