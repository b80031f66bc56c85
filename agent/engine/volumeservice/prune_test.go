package volumeservice

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"

	"google.golang.org/grpc"

	"skein/agent/api/dockerapi"
	"skein/agent/volumes"
	"skein/agent/volumes/volumesync"
	"skein/manager/api"
	clustervolume "skein/manager/api/volume"
	"skein/manager/api/volumepb"
)

// usageLeader says which volumes the services use.
type usageLeader struct {
	volumepb.VolumesClient
	inUse []string
	err   error
}

func (l usageLeader) Report(context.Context, *volumepb.ReportRequest, ...grpc.CallOption) (*volumepb.Answer, error) {
	return &volumepb.Answer{InUse: l.inUse}, l.err
}

// join must be called in virtual time.
func (n *folderNode) join(leader volumepb.VolumesClient, liveTasks ...string) {
	cluster := volumesync.Cluster{
		Leader:      func() (volumepb.VolumesClient, func(), error) { return leader, func() {}, nil },
		Stopping:    func(task string) (stopping, assigned bool) { return false, slices.Contains(liveTasks, task) },
		Assignments: func() []*api.Assignment { return nil },
	}
	go func() { _ = n.vs.Sync.Run(n.Context(), cluster) }()
	synctest.Wait()
}

func TestWhatAPruneDeletes(t *testing.T) {
	named := volumes.Volume{Name: "data", Labels: map[string]string{"keep": "yes"}}
	anonymous := volumes.Volume{Name: "0a1b2c", Anonymous: true}
	all := dockerapi.Filters{"all": {"true"}}
	dryRun := dockerapi.Filters{"all": {"true"}, clustervolume.FilterDryRun: {"true"}}

	type outcome struct{ listed, deleted, failed bool }
	pruned := outcome{listed: true, deleted: true}

	type place int
	const (
		inCluster place = iota
		locked
		inNoCluster
	)

	tests := []struct {
		name    string
		volume  volumes.Volume
		filters dockerapi.Filters
		leader  usageLeader
		place   place
		want    outcome
	}{
		{name: "an anonymous volume", volume: anonymous, want: pruned},
		{name: "a named volume", volume: named},
		{name: "a named volume with all", volume: named, filters: all, want: pruned},
		{name: "a dry run", volume: named, filters: dryRun, want: outcome{listed: true}},
		{name: "an excluded label", volume: named, filters: dockerapi.Filters{"all": {"true"}, "label!": {"keep"}}},
		{name: "of a service without a task", volume: named, filters: all, leader: usageLeader{inUse: []string{"data"}}},
		{name: "the leader fails", volume: named, filters: all, leader: usageLeader{err: errors.New("broken")}, want: outcome{failed: true}},
		{name: "on a locked manager", volume: named, filters: all, place: locked, want: outcome{failed: true}},
		{name: "an anonymous volume on a locked manager", volume: anonymous, place: locked, want: pruned},
		{name: "outside a cluster", volume: named, filters: all, place: inNoCluster, want: pruned},
		{name: "left by a restore", volume: volumes.Volume{Name: "data.before-20260501-050000"}, filters: all},
		{name: "left by a failover", volume: volumes.Volume{Name: "data", ID: "x", Generation: 0}, filters: all},
		// A dry run, so that not even a wrong prune calls a plugin of this machine.
		{name: "of a plugin", volume: volumes.Volume{Name: "data", Driver: "example"}, filters: dryRun},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				n := &folderNode{T: t, state: t.TempDir()}
				n.restart()
				_, _, err := n.vs.cfg.Store.Create(test.volume)
				n.must(err)

				n.vs.Sync.IsMember = func() bool { return test.place != inNoCluster }
				if test.place == inCluster {
					n.join(test.leader)
				}

				report, err := n.vs.VolumesPrune(t.Context(), test.filters)

				got := outcome{listed: len(report.VolumesDeleted) > 0, deleted: len(n.vs.cfg.Store.List()) == 0, failed: err != nil}
				if got != test.want {
					t.Errorf("got %+v (%v), want %+v", got, err, test.want)
				}
			})
		})
	}
}
