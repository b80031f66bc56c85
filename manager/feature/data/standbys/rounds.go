package standbys

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/backoff"
	"skein/runtime/errkind"
	"skein/runtime/instant"
	"skein/runtime/reason"
)

// pauseTimeouts counts the rounds in a row that have paused the app for as long as they may, and copied nothing.
type pauseTimeouts struct {
	Count int
	Last  time.Time
	// Freeze is the limit that they reached.
	Freeze time.Duration
}

// retryAt returns when the app may be paused again. A new limit is tried at once.
func (t pauseTimeouts) retryAt(policy volume.StandbyPolicy) time.Time {
	if t.Count == 0 || t.Freeze != policy.Freeze {
		return time.Time{}
	}
	// One timeout may be bad luck. After more, the app is paused no more often than it would be for rounds that succeed.
	if t.Count == 1 {
		return t.Last.Add(min(policy.Every, 10*time.Second))
	}
	waits := backoff.Doubling{First: max(policy.Every, 20*time.Second), Max: max(policy.Every, 30*time.Minute)}
	return t.Last.Add(waits.At(t.Count - 2))
}

func (t pauseTimeouts) plusOne(freeze time.Duration, now time.Time) pauseTimeouts {
	if t.Freeze != freeze {
		t.Count = 0
	}
	return pauseTimeouts{Count: t.Count + 1, Last: now.UTC(), Freeze: freeze}
}

// hasFullSnapshot reports whether the newest snapshot covers all copies of the source.
func (s *volumeSet) hasFullSnapshot(source primary) bool {
	_, covered := s.newestSnapshot(source)
	return len(covered) == len(source)
}

// nextRoundAt returns when a round to a node is due. The zero time means at once.
func (s *volumeSet) nextRoundAt(source primary, nodeID string) time.Time {
	due := s.records[source[0].Name].Timeouts.retryAt(*s.policy)
	last, _ := s.newestSnapshot(source)
	if last.Node == nodeID && s.hasFullSnapshot(source) {
		due = instant.Latest(due, last.Time.Add(s.policy.Every))
	}
	return due
}

func (s *Server) roundJob(set *volumeSet, source primary, now time.Time) feature.Job {
	if set.mayBeHalfReplaced(source) {
		// Tasks are not watched, and one that starts on the other volumes changes no record. So the set is looked at again.
		return feature.Job{At: now.Add(set.policy.Every), Run: func(context.Context) error { return nil }}
	}
	to, _ := set.chooseNode(source, now) // The status says why there is no better one.
	if to == nil {
		return feature.Job{}
	}
	if !set.isUp(to.Id) {
		chooseAgain := statusSince(to).Add(patience)
		if !chooseAgain.After(now) {
			return feature.Job{}
		}
		return feature.Job{At: chooseAgain, Run: func(context.Context) error { return nil }}
	}
	freeze := set.policy.Freeze
	run := func(ctx context.Context) error {
		_, err := s.refresh(ctx, source, to, freeze)
		if reason.Is(err, reason.PauseLimit) {
			return s.recordTimeout(ctx, source, freeze, err)
		}
		return s.recordError(ctx, source[0].Name, err)
	}
	return feature.Job{Kind: "standby", At: set.nextRoundAt(source, to.Id), Nodes: []string{source.nodeID(), to.Id}, Run: run}
}

func (s *Server) recordTimeout(ctx context.Context, source primary, freeze time.Duration, timeout error) error {
	err := s.updateRecords(ctx, source.names(), func(r *record) {
		r.Error = timeout.Error()
		r.Timeouts = r.Timeouts.plusOne(freeze, time.Now())
	})
	return errors.Join(timeout, err)
}

// refresh brings the standby copies on a node to a new snapshot.
func (s *Server) refresh(ctx context.Context, source primary, to *store.Node, freeze time.Duration) (*volumepb.Sent, error) {
	round := &volumepb.Round{Freeze: int64(freeze)}
	sent, err := s.runRound(ctx, source, to, round)
	if err != nil {
		return nil, err
	}
	// Whatever the node says, the snapshot was taken between the request and now.
	taken := time.Unix(0, min(max(sent.Time, round.Time), time.Now().UnixNano())).UTC()
	return sent, s.updateSource(ctx, source, func(set *volumeSet, current primary) error {
		for _, cp := range current {
			r := set.records[cp.Name]
			r.snapshot = snapshot{Node: to.Id, Time: taken, Sent: sent.Bytes, Paused: time.Duration(sent.Paused)}
			r.Error = ""
			r.Timeouts = pauseTimeouts{}
			set.catalog.NoteStandby(cp, to.Id)
		}
		return nil
	})
}

// beginRound notes that a node is about to get files of the source. It refuses a round that would overwrite a copy which must be kept.
func (s *volumeSet) beginRound(source primary, to *store.Node) error {
	s.retireReplaced()
	for _, cp := range source {
		r := s.records[cp.Name]
		if slices.Contains(r.ToKeep, to.Id) {
			return errkind.Precondition("%s", s.pendingSpare(cp.Name))
		}
		r.Holders = withNode(r.Holders, to.Id)
		r.Of = cp.Stamp
	}
	return nil
}

// runRound fills a round in, and has the two nodes carry it out.
func (s *Server) runRound(ctx context.Context, source primary, to *store.Node, round *volumepb.Round) (sent *volumepb.Sent, _ error) {
	if err := s.env.Linearize(ctx); err != nil {
		return nil, err
	}
	err := s.updateSource(ctx, source, func(set *volumeSet, current primary) error { return set.beginRound(current, to) })
	if err != nil {
		return nil, err
	}
	round.Id = rand.Text()
	round.ToNode = to.Id
	round.ToAddr = to.RpcAddr
	for _, cp := range source {
		round.Volumes = append(round.Volumes, wireStamp(cp.Name, cp.Stamp))
		round.ContinuesFrom = append(round.ContinuesFrom, cp.ContinuesFrom())
	}
	err = s.Nodes.Call(ctx, to.Id, func(ctx context.Context, c volumepb.NodeStandbysClient) error {
		_, err := c.Expect(ctx, round)
		return err
	})
	if err != nil {
		return nil, err
	}
	round.Time = time.Now().UnixNano()
	err = s.Nodes.Call(ctx, source.nodeID(), func(ctx context.Context, c volumepb.NodeStandbysClient) (err error) {
		sent, err = c.Send(ctx, round)
		return err
	})
	return sent, err
}

func wireStamp(name string, s volumes.Stamp) *volumepb.Stamp {
	return &volumepb.Stamp{Name: name, Id: s.ID, Generation: s.Generation}
}

// Flush implements volumepb.StandbysServer. The caller's deadline bounds the rounds.
func (s *Server) Flush(ctx context.Context, r *volumepb.FlushRequest) (*volumepb.Done, error) {
	var names []string
	err := s.env.Store.View(func(tx store.ReadTx) {
		forEachSet(tx, func(set *volumeSet) {
			source, _ := set.primary() // A set without a primary has no standby copy.
			if set.policy != nil && len(source) > 0 && source.nodeID() == r.NodeId {
				names = append(names, source[0].Name)
			}
		}, ignoreUndecodable)
	})
	if err != nil {
		return nil, err
	}
	errs := make([]error, len(names))
	var rounds sync.WaitGroup
	for i, name := range names {
		rounds.Go(func() {
			if err := s.runExclusively(ctx, name, func(ctx context.Context) error { return s.refreshNow(ctx, name) }); err != nil {
				errs[i] = fmt.Errorf("volume %s: %w", name, err)
			}
		})
	}
	rounds.Wait()
	return &volumepb.Done{}, errors.Join(errs...)
}

// refreshNow brings the standby copy of a volume's set up to date, if there is one.
func (s *Server) refreshNow(ctx context.Context, name string) error {
	var source primary
	var to *store.Node
	var freeze time.Duration
	err := s.withVolumeSet(name, func(set *volumeSet, current primary) error {
		if set.policy == nil || set.isHeld() || !set.inOrder(current) || set.hasFailedDisk(current) {
			return nil
		}
		last, _ := set.newestSnapshot(current)
		source = current
		to = set.tx.Node(last.Node)
		freeze = set.policy.Freeze
		return nil
	})
	if err != nil || to == nil {
		return err
	}
	_, err = s.refresh(ctx, source, to, freeze)
	return err
}

// outdatedCopies returns a node that is up and has files which nobody needs, and their volumes. The caller has seen that the source is in
// order. While a standby copy is wanted, one goes only when another is whole.
func (s *volumeSet) outdatedCopies(source primary, now time.Time) (nodeID string, names []string) {
	var needed []string
	if s.policy != nil && len(source) > 0 {
		if !s.hasFullSnapshot(source) {
			return "", nil
		}
		last, _ := s.newestSnapshot(source)
		next, _ := s.chooseNode(source, now)
		needed = []string{last.Node, next.GetId()}
	}
	holders := func(r *record) []string { return r.Holders }
	nodeID, names = s.copiesOnOneNode(holders, func(id string) bool { return s.isUp(id) && !slices.Contains(needed, id) })
	// An anonymous volume that the tasks have left on a dead node is no part of the source, and its standby copy may be all that is left.
	names = slices.DeleteFunc(names, func(name string) bool { return !s.inOrder(s.catalog.Shared(name)) })
	if len(names) == 0 {
		return "", nil
	}
	return nodeID, names
}

// policyMayReturn reports whether a deploy may be moving the set's policy between services, as it does when a service is renamed.
func (s *volumeSet) policyMayReturn(source primary, inTransit InTransit) bool {
	for service, stack := range inTransit(s.tx) {
		// Without its service a set falls apart, and the labels need not name all its volumes. So any volume of the stack counts, and an
		// external one that the service has used.
		isAffected := func(cp *volumes.Copy) bool { return cp.Stack == stack || len(cp.Users[service]) > 0 }
		if slices.ContainsFunc(source, isAffected) {
			return true
		}
	}
	return false
}

func (s *Server) drop(ctx context.Context, nodeID string, names []string) error {
	if err := s.env.Linearize(ctx); err != nil {
		return err
	}

	counts, err := s.countsBeforeDrop(ctx, nodeID, names)
	if err != nil {
		return err
	}

	// The snapshot is forgotten first, so that no failover counts on it.
	err = s.updateSet(ctx, names[0], func(set *volumeSet, _ store.WriteTx) error {
		if len(set.replacedVolumes()) > 0 {
			return errkind.Precondition("volume %s was removed or replaced meanwhile", names[0])
		}
		for _, name := range names {
			if r := set.records[name]; r != nil && r.Node == nodeID {
				r.snapshot = snapshot{}
			}
		}
		return nil
	})
	if err != nil {
		return err
	}
	err = s.Nodes.Call(ctx, nodeID, func(ctx context.Context, c volumepb.NodeStandbysClient) error {
		_, err := c.Drop(ctx, &volumepb.DropRequest{Names: names, Counts: counts})
		return err
	})
	if err != nil {
		return err
	}
	return s.updateRecords(ctx, names, func(r *record) { r.forgetHolder(nodeID) })
}
