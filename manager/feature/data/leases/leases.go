// Package leases lets the leader know that a node which it does not hear from has stopped writing to a volume. See ../DESIGN.md.
package leases

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/runtime/backoff"
	"skein/runtime/errkind"
	"skein/runtime/instant"
)

// leases are named "NODE/VOLUME". The feature that has asked for a lease also removes it.
const leases store.Collection[lease] = "volume-leases"

type lease struct {
	ID string
	Terms
	// Given is the generation of the cluster that has made up the id.
	Given uint64 `json:",omitempty"`
	// Kept is the generation of the cluster in which the node has said that it keeps the lease; nil: it has not.
	Kept    *uint64 `json:",omitempty"`
	Revoked bool    `json:",omitempty"`
	// DiskFailed is since when the node says that the volume's disk has failed.
	DiskFailed time.Time `json:",omitzero"`
}

// Terms say for how long a node may write after it has last reached the leader or the witness, which is another node.
type Terms struct {
	Duration time.Duration
	Witness  string
}

func key(node, volume string) string { return node + "/" + volume }

// isKept reports whether the node has confirmed that it enforces the lease. A confirmation from before a restore does not count, because
// the node may have been released from the lease since that backup.
func (l lease) isKept(tx store.ReadTx) bool {
	return l.Kept != nil && *l.Kept == tx.Cluster().GetGeneration()
}

// Set returns the changes that give a node a lease, none if it has that one. Zero terms take it away, and the node writes without a bound.
func Set(tx store.ReadTx, node, volume string, terms Terms) []*api.Change {
	doc := leases.Get(tx, key(node, volume))
	generation := tx.Cluster().GetGeneration()
	// A restored state may have a lease that was fenced after its backup. The witness would never renew that id again.
	isFromBackup := doc.Version != 0 && doc.Value.Given != generation
	mayBeFenced := doc.Value.Revoked || isFromBackup
	switch {
	case doc.Value.Terms == terms && !mayBeFenced:
		return nil
	case terms == Terms{}:
		return []*api.Change{leases.Delete(doc.Name)}
	}
	next := lease{ID: rand.Text(), Terms: terms, Given: generation}
	// The disk may have been repaired, and have failed again, since the backup that a restored state is from.
	if doc.Value.Given == generation {
		next.DiskFailed = doc.Value.DiskFailed
	}
	return []*api.Change{leases.Expect(doc.Name, doc.Version), leases.Put(doc.Name, next)}
}

// InForce returns the duration of a lease that the node is known to keep, 0 if there is none.
func InForce(tx store.ReadTx, node, volume string) time.Duration {
	if l := leases.Get(tx, key(node, volume)).Value; l.isKept(tx) {
		return l.Duration
	}
	return 0
}

// WitnessOf returns the witness of a lease, "" if there is no lease.
func WitnessOf(tx store.ReadTx, node, volume string) string {
	return leases.Get(tx, key(node, volume)).Value.Witness
}

// DiskFailedAt returns since when a node says that the disk of a leased volume has failed, the zero time if it does not.
func DiskFailedAt(tx store.ReadTx, node, volume string) time.Time {
	return leases.Get(tx, key(node, volume)).Value.DiskFailed
}

// Server is the feature of one manager.
type Server struct {
	volumepb.UnimplementedLeasesServer
	Nodes feature.Nodes[volumepb.NodeLeasesClient]
	// NodeID is this manager's own node.
	NodeID string
	env    feature.Env
	// started is when this manager's daemon started.
	started time.Time

	// mu is held from reading a node's leases until their renewal is noted. So End, which revokes a lease and then takes the lock, sees
	// every renewal that has not seen the revocation.
	mu sync.Mutex
	// elected is zero while this manager does not lead. Another leader may have renewed any lease until then.
	elected time.Time
	// renewed has the time of each lease's last renewal by this manager, by the id of the lease.
	renewed map[string]time.Time
}

// New returns the feature of a manager.
func New(env feature.Env) *Server {
	return &Server{env: env, started: time.Now(), Nodes: feature.NodesOf(env, volumepb.NewNodeLeasesClient), renewed: map[string]time.Time{}}
}

// Feature is how it joins its manager.
func (s *Server) Feature() feature.Feature {
	return feature.Feature{Name: "leases", Lead: s.lead, Services: map[*grpc.ServiceDesc]any{&volumepb.Leases_ServiceDesc: s}}
}

// notifyTimeout bounds the wait for a node that fetches its leases.
const notifyTimeout = 20 * time.Second

func (s *Server) lead(ctx context.Context) error {
	elect := func(at time.Time) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.elected = at
	}
	elect(time.Now())
	defer elect(time.Time{})
	return feature.NewJobs(backoff.Doubling{First: time.Second, Max: 30 * time.Second}).Run(ctx, s.env, s.plan, store.KindDocument, store.KindNode)
}

// plan notifies the nodes that do not keep one of their leases.
func (s *Server) plan(tx store.ReadTx) (jobs []feature.Job) {
	for _, doc := range leases.List(tx, "") {
		node, _, _ := strings.Cut(doc.Name, "/")
		if doc.Value.isKept(tx) || !feature.IsReady(tx.Node(node)) {
			continue
		}
		notify := func(ctx context.Context) error { return s.notify(ctx, node, doc) }
		jobs = append(jobs, feature.Job{Kind: "lease", Names: []string{node}, Run: notify})
	}
	return jobs
}

// notify has a node fetch its leases. The node confirms them with a renewal before it answers, which changes the lease's document.
func (s *Server) notify(ctx context.Context, node string, unconfirmed store.Document[lease]) error {
	ctx, cancel := context.WithTimeout(ctx, notifyTimeout)
	defer cancel()
	err := s.Nodes.Call(ctx, node, func(ctx context.Context, c volumepb.NodeLeasesClient) error {
		_, err := c.Notify(ctx, &volumepb.Done{})
		return err
	})
	if err != nil {
		return err
	}
	var version uint64
	if err := s.env.Store.View(func(tx store.ReadTx) { version = leases.Get(tx, unconfirmed.Name).Version }); err != nil {
		return err
	}
	if version == unconfirmed.Version {
		return errkind.Unavailable("node %s does not keep the lease %s", node, unconfirmed.Name)
	}
	return nil
}

// Renew implements volumepb.LeasesServer.
func (s *Server) Renew(ctx context.Context, r *volumepb.LeaseList) (*volumepb.LeaseList, error) {
	// This proves that the node has asked before another leader was elected, who counts all leases from its election.
	if err := s.env.Linearize(ctx); err != nil {
		return nil, err
	}
	answer, changes, err := s.renew(r)
	if err == nil && changes != nil {
		_, err = s.env.Store.Update(ctx, func(tx store.WriteTx) error {
			tx.Add(changes...)
			return nil
		})
	}
	return answer, err
}

// renew returns the answer, and the changes that note which leases the node keeps and whose disks have failed.
func (s *Server) renew(r *volumepb.LeaseList) (answer *volumepb.LeaseList, changes []*api.Change, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	answer = &volumepb.LeaseList{}
	err := s.env.Store.View(func(tx store.ReadTx) {
		for _, doc := range leases.List(tx, key(r.NodeId, "")) {
			l := doc.Value
			volume := doc.Name[len(r.NodeId)+1:]
			answer.Leases = append(answer.Leases, &volumepb.Lease{Id: l.ID, Volume: volume, Duration: int64(l.Duration),
				Witness: l.Witness, WitnessAddr: tx.Node(l.Witness).GetRpcAddr(), Revoked: l.Revoked})
			if !l.Revoked {
				s.renewed[l.ID] = time.Now()
			}
			isConfirmed := slices.ContainsFunc(r.Leases, func(kept *volumepb.Lease) bool { return kept.Id == l.ID })
			if isConfirmed && !l.isKept(tx) {
				l.Kept = new(tx.Cluster().GetGeneration())
			}
			if !slices.Contains(r.OnFailedDisk, volume) {
				l.DiskFailed = time.Time{}
			} else if l.DiskFailed.IsZero() {
				l.DiskFailed = time.Now().UTC()
			}
			if l != doc.Value {
				changes = append(changes, leases.Expect(doc.Name, doc.Version), leases.Put(doc.Name, l))
			}
		}
	})
	// Each new lease causes a change, so cleaning up here is enough to bound the memory.
	if len(changes) > 0 {
		s.forgetRemovedLeases()
	}
	return answer, changes, err
}

// forgetRemovedLeases keeps the times of renewals for the leases that exist. The caller has the lock.
func (s *Server) forgetRemovedLeases() {
	var all []store.Document[lease]
	if err := s.env.Store.View(func(tx store.ReadTx) { all = leases.List(tx, "") }); err != nil {
		// Any of the times may be that of the lease which does not decode, and without it End would wait too little.
		return
	}
	renewed := map[string]time.Time{}
	for _, doc := range all {
		renewed[doc.Value.ID] = s.renewed[doc.Value.ID]
	}
	s.renewed = renewed
}

// Unrenewed returns when no leader will have renewed some leases of a node for their duration, if the node stays silent.
// It fails if one of them does not decode, because that one may have any duration.
func (s *Server) Unrenewed(node string, volumes []string) (at time.Time, _ error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	elected := s.elected
	if elected.IsZero() {
		elected = time.Now()
	}
	err := s.env.Store.View(func(tx store.ReadTx) {
		for _, name := range volumes {
			l := leases.Get(tx, key(node, name)).Value
			lastRenewal := instant.Latest(elected, s.renewed[l.ID])
			at = instant.Latest(at, lastRenewal.Add(l.Duration))
		}
	})
	return at, err
}

// End revokes the leases that a node has for some volumes, and returns when they have certainly ended. They must be in force. The changes
// remove them; they belong in the transaction that gives the volumes to another node, which they refuse if a lease was given anew.
func (s *Server) End(ctx context.Context, node string, volumes []string) ([]*api.Change, error) {
	// Only a leader and the witness renew a lease. No leader does so once it is revoked.
	revoked, err := s.revoke(ctx, node, volumes)
	if err != nil {
		return nil, err
	}
	end, err := s.Unrenewed(node, volumes)
	if err != nil {
		return nil, err
	}
	// The witness does not read the store, so it must be told. As long as it has not answered, no wait is long enough.
	for _, l := range revoked {
		left, err := s.fence(ctx, node, l)
		if err != nil {
			return nil, errkind.Reword(err, "the lease of volume %s may still be renewed: %v", volumes[0], err)
		}
		end = instant.Latest(end, time.Now().Add(left))
	}
	if err := backoff.Sleep(ctx, time.Until(end)); err != nil {
		return nil, err
	}
	return s.removals(node, volumes, revoked)
}

// revoke marks the leases of all the volumes as revoked, or of none. It returns them in the order of the volumes.
func (s *Server) revoke(ctx context.Context, node string, volumes []string) (revoked []lease, _ error) {
	_, err := s.env.Store.Update(ctx, func(tx store.WriteTx) error {
		for _, name := range volumes {
			doc := leases.Get(tx, key(node, name))
			// The end of a lease that the node has not confirmed would stop no writer.
			if !doc.Value.isKept(tx) {
				return errkind.Precondition("volume %s has no lease in force", name)
			}
			doc.Value.Revoked = true
			revoked = append(revoked, doc.Value)
			tx.Add(leases.Expect(doc.Name, doc.Version), leases.Put(doc.Name, doc.Value))
		}
		return nil
	})
	return revoked, err
}

// removals returns the changes that remove leases which have ended. It fails if the node has got another one, under which it may write again.
func (s *Server) removals(node string, volumes []string, ended []lease) (changes []*api.Change, err error) {
	undecodable := s.env.Store.View(func(tx store.ReadTx) {
		for i, name := range volumes {
			doc := leases.Get(tx, key(node, name))
			if doc.Value.ID != ended[i].ID {
				err = errkind.Precondition("volume %s has got a new lease meanwhile", name)
			}
			changes = append(changes, leases.Expect(doc.Name, doc.Version), leases.Delete(doc.Name))
		}
	})
	if undecodable != nil {
		return nil, undecodable
	}
	return changes, err
}

// fence tells the witness never to renew a lease again, and returns how much is left of the witness's last renewal.
func (s *Server) fence(ctx context.Context, node string, l lease) (left time.Duration, _ error) {
	ctx, cancel := context.WithTimeout(ctx, notifyTimeout)
	defer cancel()
	err := s.Nodes.Call(ctx, l.Witness, func(ctx context.Context, c volumepb.NodeLeasesClient) error {
		fenced, err := c.Fence(ctx, &volumepb.LeaseList{NodeId: node, Leases: []*volumepb.Lease{{Id: l.ID}}})
		left = l.Duration - max(0, time.Duration(fenced.GetSilence()))
		return err
	})
	return left, err
}
