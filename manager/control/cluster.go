package control

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"encoding/pem"
	"net/netip"
	"reflect"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/setting"
	"skein/manager/auth/ca"
	"skein/manager/consensus/keyring"
	"skein/manager/store"
	"skein/manager/store/encryption"
	"skein/runtime/errkind"
)

const (
	minCertLife     = time.Hour
	maxHistory      = 1000
	maxLogEntries   = 1_000_000
	maxOldSnapshots = 100

	// Heartbeats must fit into the leader's lease, which Raft cannot change while it runs. A new leader begins with a tenth of ElectionTick.
	maxHeartbeatTick = 3
	maxElectionTick  = 40
)

// DefaultClusterSpec is the spec of a cluster that was given none: docker's defaults.
func DefaultClusterSpec() swarm.Spec {
	s := swarm.Spec{
		Orchestration: swarm.OrchestrationConfig{TaskHistoryRetentionLimit: new(int64(5))},
		Raft:          swarm.RaftConfig{SnapshotInterval: 10000, KeepOldSnapshots: new(uint64(0)), LogEntriesForSlowFollowers: 500, ElectionTick: 10, HeartbeatTick: 1},
		Dispatcher:    swarm.DispatcherConfig{HeartbeatPeriod: 5 * time.Second},
		CAConfig:      swarm.CAConfig{NodeCertExpiry: 90 * 24 * time.Hour},
	}
	s.Name, s.Labels = "default", map[string]string{}
	return s
}

// InitialClusterSpec checks the spec of a new cluster and fills in what it leaves out.
func InitialClusterSpec(want swarm.Spec) (swarm.Spec, error) {
	spec := DefaultClusterSpec()
	fillCluster(&want, spec)
	if err := validateCluster(want, spec); err != nil {
		return spec, err
	}
	return want, nil
}

// fillCluster replaces what the client left out by what there is.
func fillCluster(want *swarm.Spec, have swarm.Spec) {
	want.Name = cmp.Or(want.Name, have.Name)
	if want.Labels == nil {
		want.Labels = have.Labels
	}
	if want.Orchestration.TaskHistoryRetentionLimit == nil {
		want.Orchestration = have.Orchestration
	}
	fillRaft(&want.Raft, have.Raft)
	if want.Dispatcher.HeartbeatPeriod == 0 {
		want.Dispatcher = have.Dispatcher
	}
	if reflect.DeepEqual(want.CAConfig, swarm.CAConfig{}) {
		want.CAConfig = have.CAConfig
	}
	want.CAConfig.NodeCertExpiry = cmp.Or(want.CAConfig.NodeCertExpiry, have.CAConfig.NodeCertExpiry)
}

func fillRaft(want *swarm.RaftConfig, have swarm.RaftConfig) {
	want.KeepOldSnapshots = cmp.Or(want.KeepOldSnapshots, have.KeepOldSnapshots)
	want.SnapshotInterval = cmp.Or(want.SnapshotInterval, have.SnapshotInterval)
	want.LogEntriesForSlowFollowers = cmp.Or(want.LogEntriesForSlowFollowers, have.LogEntriesForSlowFollowers)
	want.ElectionTick, want.HeartbeatTick = cmp.Or(want.ElectionTick, have.ElectionTick), cmp.Or(want.HeartbeatTick, have.HeartbeatTick)
}

// validateCluster refuses changes that nothing would follow from.
func validateCluster(want, have swarm.Spec) error {
	a := at{object: "cluster spec"}
	switch {
	case want.Name != have.Name:
		return a.field("Name").bad(want.Name, "the only allowed name is %q", have.Name)
	case want.CAConfig.NodeCertExpiry < minCertLife:
		return a.field("CAConfig.NodeCertExpiry").bad(want.CAConfig.NodeCertExpiry, "must be at least %s", minCertLife)
	case want.Dispatcher.HeartbeatPeriod < 0:
		return a.field("Dispatcher.HeartbeatPeriod").bad(want.Dispatcher.HeartbeatPeriod, "must be more than 0")
	case want.Dispatcher.HeartbeatPeriod != have.Dispatcher.HeartbeatPeriod:
		return a.field("Dispatcher.HeartbeatPeriod").unbuilt(want.Dispatcher.HeartbeatPeriod, "another heartbeat period than the default (%s)", have.Dispatcher.HeartbeatPeriod)
	}
	if err := validateLogDriver(a.field("TaskDefaults.LogDriver"), want.TaskDefaults.LogDriver); err != nil {
		return err
	}
	if err := validateRaft(a.field("Raft"), want.Raft); err != nil {
		return err
	}
	if h := want.Orchestration.TaskHistoryRetentionLimit; h != nil && *h > maxHistory {
		return a.field("Orchestration.TaskHistoryRetentionLimit").bad(*h, "must be at most %d; less than 0 keeps all", maxHistory)
	}
	return validateOptions(a.field("Labels"), setting.Cluster, want.Labels)
}

// validateRaft bounds what managers keep on disk, and the times of elections.
func validateRaft(a at, want swarm.RaftConfig) error {
	switch {
	case want.SnapshotInterval > maxLogEntries:
		return a.field("SnapshotInterval").bad(want.SnapshotInterval, "must be at most %d", maxLogEntries)
	case want.LogEntriesForSlowFollowers > maxLogEntries:
		return a.field("LogEntriesForSlowFollowers").bad(want.LogEntriesForSlowFollowers, "must be at most %d", maxLogEntries)
	case want.KeepOldSnapshots != nil && *want.KeepOldSnapshots > maxOldSnapshots:
		return a.field("KeepOldSnapshots").bad(want.KeepOldSnapshots, "must be at most %d", maxOldSnapshots)
	case want.HeartbeatTick < 1 || want.HeartbeatTick > maxHeartbeatTick:
		return a.field("HeartbeatTick").bad(want.HeartbeatTick, "want 1 to %d ticks of 80 ms", maxHeartbeatTick)
	case want.ElectionTick < 10*want.HeartbeatTick || want.ElectionTick > maxElectionTick:
		return a.field("ElectionTick").bad(want.ElectionTick, "want %d (ten heartbeats) to %d ticks of 80 ms", 10*want.HeartbeatTick, maxElectionTick)
	}
	return nil
}

// GetCluster shows the cluster with its join tokens.
func (s *Server) GetCluster(ctx context.Context, _ *api.GetRequest) (*api.Object, error) {
	return s.get(ctx, func(tx store.ReadTx) (any, error) {
		c := tx.Cluster()
		if c == nil {
			return nil, errkind.Unavailable("the cluster's state is not there yet; try again")
		}
		return clusterObject(c)
	})
}

func clusterObject(c *store.Cluster) (*swarm.Swarm, error) {
	o := &swarm.Swarm{JoinTokens: swarm.JoinTokens{Worker: c.WorkerToken, Manager: c.ManagerToken}}
	o.ID, o.Meta, o.SubnetSize, o.DataPathPort = c.Id, meta(c.Meta), c.OverlayBits, c.DataPort
	if err := json.Unmarshal(c.SpecJson, &o.Spec); err != nil {
		return nil, errkind.DataLoss("cluster %s: its spec is not JSON: %v", c.Id, err)
	}
	o.RootRotationInProgress = c.Rotation != nil
	o.TLSInfo.TrustRoot = string(c.CaCertPem)
	o.TLSInfo.CertIssuerSubject, o.TLSInfo.CertIssuerPublicKey = ca.Issuer(c)
	pools := c.OverlayPools
	if len(pools) == 0 {
		pools = []string{c.OverlayPool}
	}
	for _, text := range pools {
		if p, err := netip.ParsePrefix(text); err == nil {
			o.DefaultAddrPool = append(o.DefaultAddrPool, p)
		}
	}
	return o, nil
}

// UpdateCluster changes the cluster's spec and makes new join tokens.
func (s *Server) UpdateCluster(ctx context.Context, r *api.UpdateRequest) (*api.Empty, error) {
	var want swarm.Spec
	if err := decode("cluster spec", r.SpecJson, &want); err != nil {
		return nil, err
	}
	plan, err := s.planUpdate(ctx, &want, r)
	if err != nil {
		return nil, err
	}
	err = s.write(ctx, func(tx store.WriteTx) error {
		old := tx.Cluster()
		if err := checkVersion("the cluster", r.Version, old.GetMeta().GetVersion()); err != nil {
			return err
		}
		c, err := updatedCluster(old, want, r)
		if err != nil {
			return err
		}
		plan.Apply(c)
		tx.Add(api.Expecting("cluster", old.Id, r.Version))
		tx.Add(&api.Change{Kind: &api.Change_PutCluster{PutCluster: c}})
		return nil
	})
	if err != nil {
		return nil, err
	}
	s.log.Info("cluster updated", "worker_token_rotated", r.RotateWorkerToken, "manager_token_rotated", r.RotateManagerToken, "unlock_key_rotated", r.RotateUnlockKey, "authority", plan.Note())
	return &api.Empty{}, nil
}

// planUpdate completes and checks a spec, and works out what it means for the certificate authority, which may have to ask others.
func (s *Server) planUpdate(ctx context.Context, want *swarm.Spec, r *api.UpdateRequest) (*ca.Plan, error) {
	setting.Normalize(setting.Cluster, want.Labels) // The checks below look for "on" and "off".
	var old *store.Cluster
	err := s.read(ctx, func(tx store.ReadTx) error {
		if old = tx.Cluster(); old == nil {
			return errkind.Unavailable("the cluster's state is not there yet; try again")
		}
		if err := encryption.CheckClusterLabels(tx, want.Labels); err != nil {
			return err
		}
		return checkVersion("the cluster", r.Version, old.Meta.GetVersion())
	})
	if err != nil {
		return nil, api.NotDone(err) // whatever it is, nothing was changed
	}
	var have swarm.Spec
	if err := json.Unmarshal(old.SpecJson, &have); err != nil {
		return nil, errkind.DataLoss("cluster %s: its spec is not JSON: %v", old.Id, err)
	}
	if string(bytes.TrimSpace(r.SpecJson)) == "{}" { // SDKs rotate keys so; that must not turn the lock off
		*want = have
	}
	fillCluster(want, have)
	if err := validateCluster(*want, have); err != nil {
		return nil, err
	}
	plan, err := s.cfg.Authority.PlanConfig(ctx, old, want.CAConfig)
	if errdefs.IsInvalidArgument(err) {
		return nil, at{object: "cluster spec"}.bad(nil, "%s", err)
	}
	if err != nil {
		return nil, err
	}
	want.CAConfig = plan.Config
	return plan, nil
}

// unlockKey is the key that follows old.
func unlockKey(old []byte, lock, rotate bool) ([]byte, error) {
	switch {
	case !lock && rotate:
		return nil, errkind.Invalid("cannot rotate the unlock key: managers are not locked; turn that on with \"docker swarm update --autolock=true\"")
	case !lock:
		return nil, nil
	case len(old) == 0 || rotate:
		return keyring.NewUnlockKey(), nil
	}
	return old, nil
}

// GetUnlockKey shows the key that managers are unlocked with, empty while they are not locked.
func (s *Server) GetUnlockKey(ctx context.Context, _ *api.Empty) (*api.UnlockKey, error) {
	out := &api.UnlockKey{}
	err := s.read(ctx, func(tx store.ReadTx) error {
		if c := tx.Cluster(); c != nil {
			out.Text = keyring.FormatUnlockKey(c.UnlockKey)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return out, nil
}

func updatedCluster(old *store.Cluster, want swarm.Spec, r *api.UpdateRequest) (*api.ClusterRecord, error) {
	b, err := json.Marshal(want)
	if err != nil {
		return nil, err
	}
	c := proto.Clone(old).(*api.ClusterRecord)
	if !bytes.Equal(b, c.SpecJson) {
		c.SpecJson = b
	}
	if c.UnlockKey, err = unlockKey(c.UnlockKey, want.EncryptionConfig.AutoLockManagers, r.RotateUnlockKey); err != nil {
		return nil, err
	}
	root, _ := pem.Decode(c.CaCertPem)
	if root == nil {
		return nil, errkind.DataLoss("cluster %s: its root certificate is not PEM", old.Id)
	}
	if r.RotateWorkerToken {
		c.WorkerToken = api.NewJoinToken(root.Bytes).String()
	}
	if r.RotateManagerToken {
		c.ManagerToken = api.NewJoinToken(root.Bytes).String()
	}
	return c, nil
}
