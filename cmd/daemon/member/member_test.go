package member

import (
	"bytes"
	"encoding/json"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"
	"golang.org/x/sys/unix"

	"skein/agent/cluster/identity"
	"skein/agent/statefile"
	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/consensus/keyring"
)

const (
	active   = swarm.LocalNodeStateActive
	inactive = swarm.LocalNodeStateInactive
	broken   = swarm.LocalNodeStateError
	locked   = swarm.LocalNodeStateLocked
)

// What a state directory holds.
var (
	ofManager = map[string]bool{"cluster/node.json": true, "cluster/raft": true, "cluster/keys.json": true}
	ofWorker  = map[string]bool{"cluster/node.json": true, "cluster/raft*": false, "cluster/keys.json": false}
	ofNobody  = map[string]bool{"cluster*": false}
	putAside  = map[string]bool{"cluster": false, "cluster.before-*/raft": true, "cluster.before-*/keys.json": true}
)

func TestFoundRestartLeave(t *testing.T) {
	t.Parallel()
	m := founded(t, swarm.InitRequest{})
	m.wantFiles(ofManager)
	cluster, node := m.swarm().ID, m.info().NodeID
	if _, err := m.SwarmInit(t.Context(), swarm.InitRequest{}); !errdefs.IsUnavailable(err) {
		t.Errorf("a second init: %v", err)
	}

	m.restart()
	m.awaitRole(api.RoleManager)
	if m.swarm().ID != cluster || m.info().NodeID != node {
		t.Errorf("after a restart it is %s of %s, want %s of %s", m.info().NodeID, m.swarm().ID, node, cluster)
	}

	if err := m.SwarmLeave(t.Context(), false); err == nil {
		t.Error("a manager left without force")
	}
	m.wantState(active)
	m.ok(m.SwarmLeave(t.Context(), true))
	m.wantFiles(putAside) // it was the only copy of the cluster
	m.restart()
	m.wantState(inactive)
	if !m.Healthy() {
		t.Errorf("a node that has left is not healthy: %s", m.info().Error)
	}
}

func TestANodeIsPendingWhileItEnters(t *testing.T) {
	t.Parallel()
	first := founded(t, swarm.InitRequest{})
	for name, enter := range map[string]func(*machine) error{
		"init": func(m *machine) error {
			_, err := m.SwarmInit(t.Context(), swarm.InitRequest{})
			return err
		},
		"join": func(m *machine) error { return m.SwarmJoin(t.Context(), first.invitation(api.RoleWorker)) },
	} {
		m := newMachine(t)
		var seen swarm.LocalNodeState
		m.atSteps(func(step string) error {
			if step == stepStart {
				seen = m.info().LocalNodeState
			}
			return nil
		})
		m.ok(enter(m))
		m.atSteps(nil)
		if seen != swarm.LocalNodeStatePending {
			t.Errorf("during %s the node is %s, want pending", name, seen)
		}
		m.wantState(active)
	}
}

func TestJoinRestartLeave(t *testing.T) {
	t.Parallel()
	first := founded(t, swarm.InitRequest{})
	for role, files := range map[string]map[string]bool{api.RoleWorker: ofWorker, api.RoleManager: ofManager} {
		m := first.add(role)
		m.wantFiles(files)
		node := m.info().NodeID
		m.restart()
		m.awaitRole(role)
		if got := first.record(m); got.ID != node || string(got.Spec.Role) != role {
			t.Errorf("after a restart it is %s %s, want %s %s", got.Spec.Role, got.ID, role, node)
		}

		var steps []string
		m.atSteps(func(step string) error {
			if step == stepRoutes {
				m.tasks.Add("task")
			}
			if left := must(m.tasks.Tasks(t.Context())); step != stepRoutes && len(left) > 0 {
				t.Errorf("tasks at the step %s: %v", step, left)
			}
			if !identity.Exists(m.dir) {
				t.Errorf("no identity at the step %s", step)
			}
			steps = append(steps, step)
			return nil
		})
		m.ok(m.SwarmLeave(t.Context(), role == api.RoleManager))
		if want := []string{stepRoutes, stepDetach, stepRemove}; !slices.Equal(steps, want) {
			t.Errorf("a %s left by %v, want %v", role, steps, want)
		}
		m.wantState(inactive)
		m.wantFiles(ofNobody) // a manager that its group lets go keeps no keys
	}
}

func TestRefusedJoinLeavesNothing(t *testing.T) {
	t.Parallel()
	first, other := founded(t, swarm.InitRequest{}), founded(t, swarm.InitRequest{})
	m := newMachine(t)
	req := first.invitation(api.RoleWorker)
	req.JoinToken = other.swarm().JoinTokens.Worker
	if err := m.SwarmJoin(t.Context(), req); err == nil {
		t.Fatal("joined with the token of another cluster")
	}
	m.wantState(inactive)
	m.wantFiles(ofNobody)
}

func TestPromoteAndDemote(t *testing.T) {
	t.Parallel()
	first := founded(t, swarm.InitRequest{})
	m := first.add(api.RoleWorker)
	first.setRole(m, swarm.NodeRoleManager)
	m.awaitRole(api.RoleManager)
	first.awaitVote(m)
	m.wantFiles(ofManager)
	first.setRole(m, swarm.NodeRoleWorker)
	m.awaitRole(api.RoleWorker)
	m.wantFiles(ofWorker)
}

// TestDemotedBeforeItsVote: the leader takes it out of the group while its request to join is under way, which then puts it back.
func TestDemotedBeforeItsVote(t *testing.T) {
	t.Parallel()
	first := founded(t, swarm.InitRequest{})
	m := first.add(api.RoleWorker)
	first.setRole(m, swarm.NodeRoleManager)
	m.awaitRole(api.RoleManager)
	first.setRole(m, swarm.NodeRoleWorker)
	m.awaitRole(api.RoleWorker)
}

func TestRemovedNodeLeaves(t *testing.T) {
	t.Parallel()
	first := founded(t, swarm.InitRequest{})
	m := first.add(api.RoleWorker)
	first.change(m, func(n swarm.Node) error {
		_, err := first.control().RemoveNode(t.Context(), &api.RemoveRequest{Ref: n.ID, Force: true})
		return err
	})
	m.await("out", func() bool { return !m.Member.Member() })
	m.wantState(inactive)
	m.wantFiles(ofNobody)
	if m.Healthy() || m.info().Error == "" {
		t.Error("it does not say that it was removed")
	}
}

func TestFailedLeaveIsRepeated(t *testing.T) {
	t.Parallel()
	m := founded(t, swarm.InitRequest{})
	busy := errors.New("busy")
	for _, failing := range []string{stepDetach, stepRemove} {
		m.atSteps(func(step string) error {
			if step == failing {
				return busy
			}
			return nil
		})
		if err := m.SwarmLeave(t.Context(), true); !errors.Is(err, busy) {
			t.Fatalf("leave while %s fails: %v", failing, err)
		}
		m.wantState(broken)
		m.wantFiles(ofManager)
	}
	m.atSteps(nil)
	m.ok(m.SwarmLeave(t.Context(), true))
	m.wantFiles(putAside)
}

// TestTriesAgain: what keeps a node out of its cluster at its start may pass.
func TestTriesAgain(t *testing.T) {
	t.Parallel()
	m := founded(t, swarm.InitRequest{})
	m.Close()
	taken := must(net.Listen("tcp", m.addr))
	m.boot()
	m.wantState(broken)
	m.ok(taken.Close())
	m.awaitRole(api.RoleManager)
}

// TestLostCertificate: the log of a manager outlives its identity, and the next cluster.
func TestLostCertificate(t *testing.T) {
	t.Parallel()
	m := founded(t, swarm.InitRequest{})
	m.Close()
	m.ok(identity.Remove(m.dir))
	m.boot()
	m.wantState(inactive)
	if m.Healthy() {
		t.Error("it does not say that its certificate is missing")
	}
	if !m.MayHoldClusterData() {
		t.Error("its volumes pass for those of a machine in no cluster")
	}
	must(m.SwarmInit(t.Context(), swarm.InitRequest{}))
	m.wantFiles(ofManager)
	m.wantFiles(map[string]bool{"cluster.before-*/raft": true, "cluster.before-*/keys.json": true})
}

func TestAMachineOutsideAClusterHoldsNoneOfItsData(t *testing.T) {
	t.Parallel()
	if newMachine(t).MayHoldClusterData() {
		t.Error("it was never in a cluster")
	}

	m := founded(t, swarm.InitRequest{})
	m.ok(m.SwarmLeave(t.Context(), true))
	m.restart()
	if m.MayHoldClusterData() {
		t.Error("it has left its cluster")
	}
}

func TestKilledWhileFounding(t *testing.T) {
	t.Parallel()
	m := newMachine(t)
	m.ok(m.prepare(must(m.settingsFor("", "", "")))) // the settings are written, the identity is not
	m.restart()
	m.wantState(inactive)

	// With an identity and no log it has no cluster to lead, and must leave before it makes another.
	m.killedAt(stepStart, func() { must(m.SwarmInit(t.Context(), swarm.InitRequest{})) })
	if _, err := m.SwarmInit(t.Context(), swarm.InitRequest{}); !errdefs.IsUnavailable(err) {
		t.Errorf("a second init: %v", err)
	}
	m.current().stop() // or leaving would wait seconds for a leader to hear of it
	m.set(nil, nil, "")
	m.ok(m.SwarmLeave(t.Context(), true))
	must(m.SwarmInit(t.Context(), swarm.InitRequest{}))
}

func TestKilledWhileJoining(t *testing.T) {
	t.Parallel()
	first := founded(t, swarm.InitRequest{})
	m := newMachine(t)
	m.killedAt(stepStart, func() { m.ok(m.SwarmJoin(t.Context(), first.invitation(api.RoleWorker))) })
	m.awaitRole(api.RoleWorker)
}

// TestKilledWhileDemoted: the certificate is a worker's, and log and keys are still there. Nothing says that others have the log.
func TestKilledWhileDemoted(t *testing.T) {
	t.Parallel()
	first := founded(t, swarm.InitRequest{})
	m := first.add(api.RoleManager)
	m.op.Lock() // holds the change of the role back
	n := m.current()
	first.setRole(m, swarm.NodeRoleWorker)
	for timeout := time.After(patience); n.id.Role() != api.RoleWorker; {
		select {
		case <-m.news:
		case <-timeout:
			m.op.Unlock()
			t.Fatal("no worker's certificate")
		}
	}
	m.set(nil, nil, "")
	n.stop()
	m.op.Unlock()
	m.wantFiles(ofManager)

	m.restart()
	m.awaitRole(api.RoleWorker)
	m.wantFiles(map[string]bool{"cluster/raft": false, "cluster/keys.json": false, "cluster/raft.before-*/keys.json": true})
}

// TestKilledWhileLeaving: until its files go, the last manager comes back with its cluster.
func TestKilledWhileLeaving(t *testing.T) {
	t.Parallel()
	for _, step := range []string{stepRoutes, stepDetach, stepRemove} {
		t.Run(step, func(t *testing.T) {
			t.Parallel()
			m := founded(t, swarm.InitRequest{})
			cluster := m.swarm().ID
			m.killedAt(step, func() { m.ok(m.SwarmLeave(t.Context(), true)) })
			m.awaitRole(api.RoleManager)
			if got := m.swarm().ID; got != cluster {
				t.Errorf("its cluster is %s, want %s", got, cluster)
			}
			m.ok(m.SwarmLeave(t.Context(), true))
			m.wantFiles(putAside)
		})
	}
}

// awaitLockedKeys returns when the manager has applied autolock to its file of keys, which it does a moment after the store has it.
func (m *machine) awaitLockedKeys() {
	m.t.Helper()
	fd := must(unix.InotifyInit1(unix.IN_NONBLOCK | unix.IN_CLOEXEC))
	changes := os.NewFile(uintptr(fd), "inotify")
	defer changes.Close()
	must(unix.InotifyAddWatch(fd, m.dir, unix.IN_MOVED_TO))
	m.ok(changes.SetReadDeadline(time.Now().Add(patience)))
	for !m.keys.Locked() {
		must(changes.Read(make([]byte, 4096)))
	}
}

func TestLockAndUnlock(t *testing.T) {
	t.Parallel()
	m := founded(t, swarm.InitRequest{AutoLockManagers: true})
	cluster := m.swarm().ID
	key := must(m.control().GetUnlockKey(t.Context(), &api.Empty{})).Text
	if err := m.SwarmUnlock(t.Context(), key); !errdefs.IsConflict(err) {
		t.Errorf("unlock a manager that is not locked: %v", err)
	}
	m.awaitLockedKeys()

	m.restart()
	_, controlErr := m.Control(t.Context())
	_, recoverErr := m.SwarmInit(t.Context(), swarm.InitRequest{ForceNewCluster: true})
	for what, err := range map[string]error{
		"control":     controlErr,
		"recover":     recoverErr,
		"leave":       m.SwarmLeave(t.Context(), false),
		"a wrong key": m.SwarmUnlock(t.Context(), keyring.FormatUnlockKey(keyring.NewUnlockKey())),
	} {
		if err == nil {
			t.Errorf("%s on a locked manager: no error", what)
		}
	}
	m.wantState(locked)
	m.ok(m.SwarmUnlock(t.Context(), key))
	m.awaitRole(api.RoleManager)
	if got := m.swarm().ID; got != cluster {
		t.Errorf("its cluster is %s, want %s", got, cluster)
	}

	m.restart()
	m.wantState(locked)
	m.ok(m.SwarmLeave(t.Context(), true))
	m.wantFiles(putAside) // the key may be found
}

func TestRecover(t *testing.T) {
	t.Parallel()
	force := swarm.InitRequest{ForceNewCluster: true}
	lost := founded(t, swarm.InitRequest{})
	m, worker := lost.add(api.RoleManager), lost.add(api.RoleWorker)
	cluster := m.swarm().ID
	for who, other := range map[string]*machine{"a manager with a leader": m, "a worker": worker, "a node in no cluster": newMachine(t)} {
		if _, err := other.SwarmInit(t.Context(), force); !errdefs.IsFailedPrecondition(err) {
			t.Errorf("recover on %s: %v", who, err)
		}
	}
	m.wantFiles(map[string]bool{"cluster/raft.before-*": false})

	m.Close() // first, so that it is not left with a leader that has gone
	lost.Close()
	m.boot()
	m.killedAt(stepStart, func() { must(m.SwarmInit(t.Context(), force)) }) // the new log is in its place
	m.awaitRole(api.RoleManager)
	if got := m.swarm().ID; got != cluster || len(m.current().manager.Managers()) != 1 {
		t.Errorf("cluster %s with the managers %v, want %s with one", got, m.current().manager.Managers(), cluster)
	}
	m.record(worker)
	m.wantFiles(map[string]bool{"cluster/raft.before-*": true})

	m.survivesRestarts(worker)
}

func TestBackupAndRestore(t *testing.T) {
	t.Parallel()
	first := founded(t, swarm.InitRequest{})
	cluster := first.swarm().ID
	key, public, err := backup.NewKey()
	first.ok(err)
	var sealed bytes.Buffer
	first.ok(first.SwarmBackup(t.Context(), public, &sealed))
	m := newMachine(t)
	restore := func() error {
		_, err := m.SwarmRestore(t.Context(), must(backup.Open(bytes.NewReader(sealed.Bytes()), key)), swarm.InitRequest{})
		return err
	}

	if err := restore(); !errdefs.IsFailedPrecondition(err) {
		t.Errorf("restore while the cluster has a leader: %v", err)
	}
	m.wantFiles(ofNobody)

	first.Close()
	m.ok(restore())
	if got := m.swarm().ID; got != cluster {
		t.Errorf("its cluster is %s, want %s", got, cluster)
	}

	m.survivesRestarts()
}

// survivesRestarts ends each test of a recovery: the only manager restarts alone, and then together with its workers.
func (m *machine) survivesRestarts(workers ...*machine) {
	m.t.Helper()
	m.restart()
	m.awaitRole(api.RoleManager)
	m.setRole(m, swarm.NodeRoleManager) // a write

	m.Close()
	for _, worker := range workers {
		worker.restart()
	}
	m.boot()
	m.awaitRole(api.RoleManager)
	m.setRole(m, swarm.NodeRoleManager)
	for _, worker := range workers {
		worker.awaitRole(api.RoleWorker)
	}
}

// TestManagerIsHeldBack: a manager that has ended its process does not start at once with the next daemon.
func TestManagerIsHeldBack(t *testing.T) {
	t.Parallel()
	m := founded(t, swarm.InitRequest{})
	m.Close()
	end := must(json.Marshal(managerEnd{Reason: "disk gone", At: time.Now(), Times: 5}))
	m.ok(statefile.Write(filepath.Join(m.dir, endFile), end))
	m.boot()
	m.wantState(broken)
	if got := m.info().Error; !strings.Contains(got, "disk gone") {
		t.Errorf("the reason: %s", got)
	}
}
