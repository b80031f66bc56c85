package standbys

import (
	"context"
	"time"

	"skein/manager/feature"
	"skein/manager/feature/data/leases"
	"skein/manager/store"
	"skein/runtime/backoff"
	"skein/runtime/errkind"
	"skein/runtime/instant"
)

// askWitnessEvery is how often the leader asks about a lease that the witness keeps renewing.
const askWitnessEvery = 5 * time.Second

// mayFailOver reports whether the cluster may fail over without a person.
func (s *volumeSet) mayFailOver(source primary, writesUntil time.Time) bool {
	return s.failsOverAutomatically() && s.manualFailoverReason(source, writesUntil) == ""
}

// failoverJob returns what is to be done for a source that is not in order.
func (s *Server) failoverJob(set *volumeSet, source primary, now time.Time) feature.Job {
	lease := set.leaseOf(source)
	witness := leases.WitnessOf(set.tx, source.nodeID(), source[0].Name)
	if lease == 0 || !set.isUp(witness) {
		return feature.Job{}
	}
	mayFailOver := set.mayFailOver(source, set.writesUntil(source, now))
	job := feature.Job{Kind: "failover"}
	outage := set.outageOf(source)
	switch {
	case set.hasFailedDisk(source):
		if mayFailOver {
			job.Run = func(ctx context.Context) error { return s.failOverUnlessRepaired(ctx, source) }
		}
	case set.isUp(source.nodeID()):
		if mayFailOver && set.hasVanished(source) {
			job.Run = func(ctx context.Context) error { return s.failOverUnlessFound(ctx, source, lease) }
		}
	case outage.WritesEnded.IsZero():
		job.Run = func(ctx context.Context) error { return s.watchLeases(ctx, source) }
	case mayFailOver:
		job.At = outage.WaitUntil
		job.Run = func(ctx context.Context) error { return s.failOverAutomatically(ctx, source) }
	}
	return job
}

// awaitNode reports whether a node is up by a deadline.
func (s *Server) awaitNode(ctx context.Context, nodeID string, deadline time.Time) bool {
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	isUp := func(tx store.ReadTx) bool { return feature.IsReady(tx.Node(nodeID)) }
	return feature.Await(ctx, s.env.Store, isUp, store.KindNode) == nil
}

// watchLeases waits until a node that is down has not renewed its leases with the leader for their duration. Then it records when the
// node's writes have ended, and fails over if it may.
func (s *Server) watchLeases(ctx context.Context, source primary) error {
	nodeID := source.nodeID()
	unrenewed, err := s.leases.Unrenewed(nodeID, source.names())
	if err != nil {
		return err
	}
	if s.awaitNode(ctx, nodeID, unrenewed) || ctx.Err() != nil {
		return ctx.Err()
	}
	// A node that is marked down may have renewed its leases during that wait.
	unrenewed, err = s.leases.Unrenewed(nodeID, source.names())
	if err != nil {
		return err
	}
	if renewedFor := time.Until(unrenewed); renewedFor > 0 {
		return backoff.Sleep(ctx, min(renewedFor, time.Second))
	}
	var before outage
	var last snapshot
	err = s.withVolumeSet(source[0].Name, func(set *volumeSet, current primary) error {
		before = set.outageOf(source)
		last, _ = set.newestSnapshot(current)
		return nil
	})
	if err != nil {
		return err
	}
	expiry, err := s.leases.Expiry(ctx, nodeID, source.names())
	if err != nil {
		return s.recordError(ctx, source[0].Name, err)
	}
	found := before.updated(expiry, last.Time, time.Now())
	isDue := false
	err = s.updateSource(ctx, source, func(set *volumeSet, current primary) error {
		for _, cp := range current {
			set.records[cp.Name].Outage = found
		}
		writesUntil := instant.Earliest(expiry.At, set.writesUntil(current, time.Now()))
		isDue = set.isOngoing(found) && set.mayFailOver(current, writesUntil) && !found.WaitUntil.After(time.Now())
		return nil
	})
	switch {
	case err != nil:
		return err
	case isDue:
		return s.failOverAutomatically(ctx, source)
	case found.WritesEnded.IsZero():
		s.awaitNode(ctx, nodeID, time.Now().Add(askWitnessEvery))
	}
	return ctx.Err()
}

// failOverUnlessFound gives a disk that is mounted late as much time as a node that is down.
func (s *Server) failOverUnlessFound(ctx context.Context, source primary, wait time.Duration) error {
	waiting, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	hasChanged := func(tx store.ReadTx) bool {
		set := indexSlots(tx).setOf(source[0].Name)
		current, err := set.verifyUnchanged(source)
		return err != nil || !set.hasVanished(current) || set.hasFailedDisk(current)
	}
	if feature.Await(waiting, s.env.Store, hasChanged, store.KindDocument, store.KindNode) == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	return s.failOverAutomatically(ctx, source)
}

func (s *Server) failOverAutomatically(ctx context.Context, failed primary) error {
	name := failed[0].Name
	_, err := s.failOver(ctx, name, func(set *volumeSet, source primary, writesUntil time.Time) error {
		isGone := !set.isUp(source.nodeID()) || set.hasVanished(source) || set.hasFailedDisk(source)
		if source.nodeID() != failed.nodeID() || !isGone || !set.failsOverAutomatically() {
			return errkind.Precondition("its node is back, or its settings have changed")
		}
		if why := set.manualFailoverReason(source, writesUntil); why != "" {
			return errkind.Precondition("%s", why)
		}
		return nil
	})
	return s.recordError(ctx, name, err)
}
