package engine

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"
	"google.golang.org/grpc"

	"skein/agent/volumes/lease"
	"skein/manager/api/volumepb"
)

// fullNode is the machine, the file and the leader of a lease.Keeper. It can save nothing.
type fullNode struct {
	booted  time.Time
	end     atomic.Int64
	request atomic.Pointer[volumepb.LeaseList]
}

func (n *fullNode) Uptime() time.Duration          { return time.Since(n.booted) }
func (n *fullNode) Writers() map[string][]string   { return map[string][]string{"db": {"full", "hung"}} }
func (n *fullNode) Save(*volumepb.LeaseList) error { return unix.ENOSPC }

func (n *fullNode) EndAt(_ context.Context, _ string, uptime time.Duration) error {
	n.end.Store(int64(uptime))
	return unix.ENOSPC
}

func (n *fullNode) Load() (*volumepb.LeaseList, error) {
	list := &volumepb.LeaseList{}
	for _, name := range []string{"hung", "full", "failed"} {
		list.Leases = append(list.Leases, &volumepb.Lease{Id: name, Volume: name, Duration: int64(10 * time.Second)})
	}
	return list, nil
}

func (n *fullNode) Renew(_ context.Context, r *volumepb.LeaseList, _ ...grpc.CallOption) (*volumepb.LeaseList, error) {
	n.request.Store(r)
	return n.Load()
}

func TestLeasesAreRenewedWithoutADisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		n := &fullNode{booted: time.Now()}
		keeper := lease.NewKeeper(n, n, slog.New(slog.DiscardHandler))
		leader := func() (volumepb.LeasesClient, func(), error) { return n, func() {}, nil }
		go func() { _ = keeper.Run(ctx, lease.Cluster{Leader: leader}) }()
		go keeper.WatchDisks(ctx, func(volume string) bool {
			if volume == "hung" {
				<-ctx.Done()
			}
			return volume == "failed"
		})
		for range 60 {
			time.Sleep(time.Second)
			if time.Duration(n.end.Load()) <= n.Uptime() {
				t.Fatalf("the lease has ended after %v", n.Uptime())
			}
		}
		if got := n.request.Load().OnFailedDisk; !slices.Equal(got, []string{"failed"}) {
			t.Errorf("reported as failed: %q", got)
		}
	})
}
