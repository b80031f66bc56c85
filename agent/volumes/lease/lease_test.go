package lease

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"time"

	"google.golang.org/grpc"

	"skein/manager/api/volumepb"
)

const second = time.Second

var errBroken = errors.New("broken")

// node is a keeper with all that it talks to. Its container db has the volume data. The leader gives that a lease of 100 s, which ends
// here after 80 s.
type node struct {
	*testing.T
	volumepb.NodeLeasesClient
	keeper  *Keeper
	witness *Server
	file    Path

	uptime   time.Duration
	deadline time.Duration // of db

	given     []*volumepb.Lease // what the leader answers
	confirmed []*volumepb.Lease // what the node has last told the leader
	delay     time.Duration     // of the leader's answer

	leaderErr, witnessErr, supervisorErr error
}

func newNode(t *testing.T) *node {
	dir := t.TempDir()
	n := &node{T: t, file: Path(filepath.Join(dir, "leases"))}
	n.given = []*volumepb.Lease{{Id: "one", Volume: "data", Duration: int64(100 * second), Witness: "b"}}
	n.restart()
	n.witness = NewServer(n.keeper, Path(filepath.Join(dir, "fences")))
	return n
}

// restart replaces the daemon. The supervisor and its deadline stay.
func (n *node) restart() {
	n.keeper = NewKeeper(n, n.file, slog.New(slog.DiscardHandler))
	n.keeper.cluster = &Cluster{
		NodeID: "a",
		Leader: func() (volumepb.LeasesClient, func(), error) { return n, func() {}, n.leaderErr },
		Node:   func(_, _ string) (volumepb.NodeLeasesClient, func(), error) { return n, func() {}, n.witnessErr },
	}
}

// renew asks once. Its error says only who has not answered; the tests look at what follows from that.
func (n *node) renew() { _ = n.keeper.renew(n.Context()) }

func (n *node) Uptime() time.Duration { return n.uptime }

func (n *node) Writers() map[string][]string { return map[string][]string{"db": {"data"}} }

func (n *node) EndAt(_ context.Context, _ string, uptime time.Duration) error {
	if n.supervisorErr == nil {
		n.deadline = uptime
	}
	return n.supervisorErr
}

func (n *node) Renew(_ context.Context, r *volumepb.LeaseList, _ ...grpc.CallOption) (*volumepb.LeaseList, error) {
	n.confirmed = r.Leases
	n.uptime += n.delay
	return &volumepb.LeaseList{Leases: n.given}, nil
}

func (n *node) Witness(ctx context.Context, r *volumepb.LeaseList, _ ...grpc.CallOption) (*volumepb.LeaseList, error) {
	return n.witness.Witness(ctx, r)
}

func leaseOne() *volumepb.LeaseList {
	return &volumepb.LeaseList{NodeId: "a", Leases: []*volumepb.Lease{{Id: "one"}}}
}

func fence(t *testing.T, witness *Server) time.Duration {
	t.Helper()
	answer, err := witness.Fence(t.Context(), leaseOne())
	if err != nil {
		t.Fatal(err)
	}
	return time.Duration(answer.Silence)
}

// The node gets its lease at 0 s, renews it at 50 s, and wants to start a task at 90 s.
func TestDeadline(t *testing.T) {
	for _, test := range []struct {
		name     string
		change   func(*node)
		deadline time.Duration
		mayStart bool
	}{
		{"the leader renews it", func(*node) {}, 130 * second, true},
		{"a slow answer counts from the question", func(n *node) { n.delay = 15 * second }, 130 * second, true},
		{"the witness renews it", func(n *node) { n.leaderErr = errBroken }, 130 * second, true},
		{"nobody answers", func(n *node) {
			n.leaderErr = errBroken
			n.witnessErr = errBroken
		}, 80 * second, false},
		{"the witness has fenced it", func(n *node) {
			n.leaderErr = errBroken
			fence(n.T, n.witness)
		}, 80 * second, false},
		{"the leader has revoked it", func(n *node) { n.given[0].Revoked = true }, 80 * second, false},
		{"the witness is not asked for a revoked lease", func(n *node) {
			n.given[0].Revoked = true
			n.renew()
			n.leaderErr = errBroken
		}, 80 * second, false},
		{"the leader has lifted it", func(n *node) { n.given = nil }, 0, true},
		{"it is lifted after a restart", func(n *node) {
			n.restart()
			n.given = nil
		}, 0, true},
		{"lifting it is tried again", func(n *node) {
			n.given = nil
			n.supervisorErr = errBroken
			n.renew()
			n.supervisorErr = nil
		}, 0, true},
		{"also while the node has another lease", func(n *node) {
			n.given = []*volumepb.Lease{{Id: "two", Volume: "log", Duration: int64(100 * second)}}
			n.supervisorErr = errBroken
			n.renew()
			n.supervisorErr = nil
		}, 0, true},
		{"it is revoked after a restart", func(n *node) {
			n.restart()
			n.given[0].Revoked = true
		}, 80 * second, false},
		{"a restart frees no node that is cut off", func(n *node) {
			n.restart()
			n.leaderErr = errBroken
			n.witnessErr = errBroken
		}, 80 * second, false},
		{"a restarted node asks the witness", func(n *node) {
			n.restart()
			n.leaderErr = errBroken
		}, 130 * second, true},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := newNode(t)
			n.renew()
			n.uptime = 50 * second
			test.change(n)
			n.renew()
			if n.deadline != test.deadline {
				t.Errorf("the container ends at %v, want %v", n.deadline, test.deadline)
			}
			n.uptime = 90 * second
			if err := n.keeper.Admit(t.Context(), "db", []string{"data"}); (err == nil) != test.mayStart {
				t.Errorf("a start gets %v, want it allowed: %v", err, test.mayStart)
			}
		})
	}
}

func TestAContainerEndsWithItsFirstLease(t *testing.T) {
	n := newNode(t)
	n.given = append(n.given, &volumepb.Lease{Id: "two", Volume: "log", Duration: int64(10 * second)})
	n.renew()
	if err := n.keeper.Admit(t.Context(), "db", []string{"unleased", "data", "log"}); err != nil || n.deadline != 8*second {
		t.Errorf("it ends at %v (%v), want 8s", n.deadline, err)
	}
}

// The leader fails over on the strength of a confirmed lease, so that must outlast a crash of the daemon.
func TestOnlyAnEnforcedLeaseIsConfirmed(t *testing.T) {
	for _, test := range []struct {
		name   string
		change func(*node)
		want   int
	}{
		{"all is well", func(*node) {}, 1},
		{"the supervisor fails", func(n *node) { n.supervisorErr = errBroken }, 0},
		{"the disk fails", func(n *node) { n.keeper.file = Path(filepath.Join(os.DevNull, "leases")) }, 0},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := newNode(t)
			test.change(n)
			n.renew()
			n.renew()
			if len(n.confirmed) != test.want {
				t.Errorf("it has confirmed %v, want %d leases", n.confirmed, test.want)
			}
		})
	}
}

// The witness starts at 0 s. The script runs with one step every 10 s, and the leader asks at 100 s.
func TestWitness(t *testing.T) {
	for _, test := range []struct {
		name    string
		script  []string
		silence time.Duration
		renews  bool
	}{
		{"it was never asked", nil, 100 * second, true},
		{"it has renewed", []string{"renew", "renew"}, 80 * second, true},
		{"it may have renewed before a restart", []string{"renew", "restart"}, 80 * second, true},
		{"a refused renewal does not count", []string{"renew", "fence", "renew"}, 90 * second, false},
		{"a fence outlasts a restart", []string{"fence", "restart"}, 80 * second, false},
		{"it has lost its fences", []string{"fence", "damage", "restart"}, 70 * second, false},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := newNode(t)
			renews := func() bool {
				answer, err := n.witness.Witness(t.Context(), leaseOne())
				return err == nil && len(answer.Leases) == 1
			}
			for _, step := range test.script {
				n.uptime += 10 * second
				switch step {
				case "renew":
					renews()
				case "fence":
					fence(t, n.witness)
				case "restart":
					n.witness = NewServer(n.keeper, n.witness.file)
				case "damage":
					if err := os.WriteFile(string(n.witness.file.(Path)), []byte("{"), 0o600); err != nil {
						t.Fatal(err)
					}
				}
			}
			n.uptime = 100 * second
			answer, err := n.witness.Silence(t.Context(), leaseOne())
			if got := time.Duration(answer.GetSilence()); err != nil || got != test.silence {
				t.Errorf("Silence says %v (%v), want %v", got, err, test.silence)
			}
			if got := renews(); got != test.renews {
				t.Errorf("it renews the lease: %v, want %v", got, test.renews)
			}
		})
	}
}
