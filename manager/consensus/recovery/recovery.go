// Package recovery makes a cluster of one manager out of what one manager has on its disk, when the majority of the managers is lost.
//
// Everything is kept: the cluster's id, root certificate and tokens, services, networks, secrets, configs, nodes and tasks. One transaction
// is added to the state: the cluster gets a new generation, this node is its manager, and the other managers are workers, who get their role
// back when they have returned (NodeRecord.was_manager). The former log is kept beside the new one. A recovery either happens whole or
// changes nothing.
//
// It must not be used while a manager has the log open. Who uses it: cmd/daemon, for "swarm init --force-new-cluster" and for restoring a backup.
package recovery

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/consensus"
	"skein/manager/store"
)

// Names in a manager's state directory.
const (
	logDir   = "raft"
	newDir   = "raft.new"      // of a recovery that has not finished
	keptGlob = "raft.before-*" // the logs that recoveries replaced, with the time in unix seconds
)

// Self is the node that becomes the only manager.
type Self struct {
	NodeID, Hostname string
	RPCAddr          string // host:port at which other nodes reach it
	UnderlayAddr     string // where VXLAN packets go to
}

// State is what is left of a cluster, read and not changed yet.
type State struct {
	consensus.Extent
	Store *store.Store
	log   consensus.AtRest
	dir   string
}

// Read reads the newest good state in a manager's state directory. cipher is what its log is encrypted with, if it is.
func Read(stateDir string, cipher consensus.Cipher, log *slog.Logger) (*State, error) {
	s := &State{Store: store.New(nil), dir: stateDir, log: consensus.AtRest{Dir: filepath.Join(stateDir, logDir), Cipher: cipher, Logger: log}}
	var err error
	if s.Extent, err = s.log.Load(s.Store); err != nil {
		return nil, fmt.Errorf("read the cluster's state: %w", err)
	}
	if s.cluster() == nil {
		return nil, errors.Join(fmt.Errorf("read the cluster's state: there is none in %s", s.log.Dir), s.Damage)
	}
	return s, nil
}

// Take makes the state that of a cluster whose only manager is self. It returns the new generation.
func (s *State) Take(self Self, now time.Time) (generation uint64, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("recover the cluster: %w", err)
		}
	}()
	index := s.Last + 1
	s.Store.SetProposer(&direct{store: s.Store, index: index, now: now})
	if _, err := s.Store.Update(context.Background(), func(tx store.WriteTx) error {
		generation = settle(tx, self, now)
		return nil
	}); err != nil {
		return 0, err
	}
	next := s.log
	next.Dir = filepath.Join(s.dir, newDir)
	if err := os.RemoveAll(next.Dir); err != nil {
		return 0, err
	}
	// Terms go on where no manager of an earlier generation was: agents and managers follow the higher term.
	if err := next.Found(s.Store, index, max(s.Term+1, generation), self.NodeID, self.RPCAddr); err != nil {
		return 0, err
	}
	if _, err := os.Stat(s.log.Dir); errors.Is(err, os.ErrNotExist) { // restored from a backup
		return generation, os.Rename(next.Dir, s.log.Dir)
	}
	if err := s.log.Exchange(next.Dir); err != nil {
		return 0, err
	}
	_ = os.Remove(filepath.Join(next.Dir, "reserve")) // only room
	return generation, os.Rename(next.Dir, filepath.Join(s.dir, "raft.before-"+strconv.FormatUint(generation, 10)))
}

// settle adds what a recovery changes.
func settle(tx store.WriteTx, self Self, now time.Time) (generation uint64) {
	c := proto.Clone(tx.Cluster()).(*api.ClusterRecord)
	c.FeatureLevel = max(c.FeatureLevel, api.MinLevel)
	c.Generation = max(c.Generation+1, uint64(now.Unix()))
	tx.Add(&api.Change{Kind: &api.Change_PutCluster{PutCluster: c}})
	known := false
	for _, old := range tx.Nodes() {
		n := proto.Clone(old).(*api.NodeRecord)
		switch {
		case n.Id == self.NodeID:
			known = true
			n.Role, n.WasManager, n.RpcAddr, n.UnderlayAddr, n.FeatureLevel = api.RoleManager, false, self.RPCAddr, self.UnderlayAddr, api.FeatureLevel
		case n.Role == api.RoleManager:
			n.Role, n.WasManager = api.RoleWorker, true
		default:
			continue
		}
		tx.Add(&api.Change{Kind: &api.Change_PutNode{PutNode: n}})
	}
	if !known {
		tx.Add(&api.Change{Kind: &api.Change_PutNode{PutNode: &api.NodeRecord{Id: self.NodeID, Hostname: self.Hostname, Role: api.RoleManager,
			Availability: "active", UnderlayAddr: self.UnderlayAddr, RpcAddr: self.RPCAddr, FeatureLevel: api.FeatureLevel, Status: &api.NodeStatus{State: "unknown"}}}})
	}
	return c.Generation
}

// direct is a store.Proposer without a group: it applies one entry.
type direct struct {
	store *store.Store
	index uint64
	now   time.Time
}

// Propose implements store.Proposer.
func (d *direct) Propose(_ context.Context, txns []*api.Txn) (uint64, []error, error) {
	entry, err := d.store.EncodeEntry(d.now.UnixNano(), txns)
	if err != nil {
		return 0, nil, err
	}
	return d.index, d.store.Apply(d.index, entry), nil
}
