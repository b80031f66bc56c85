package csinode

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/mount"
	"google.golang.org/grpc"

	"skein/agent/task"
	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
)

var disk = &volumepb.Disk{Id: "disk1", Name: "db", Driver: "cloud"}

type leader struct {
	volumepb.ClusterVolumesClient
	disks     []*volumepb.Disk
	wait      string
	err       error
	unmounted []string // that the node has complained of
}

func (l *leader) Use(_ context.Context, r *volumepb.UseRequest, _ ...grpc.CallOption) (*volumepb.UseAnswer, error) {
	l.unmounted = append(l.unmounted, r.Unmounted...)
	return &volumepb.UseAnswer{Disks: l.disks, Wait: l.wait}, l.err
}

// newServer returns a server that is in no cluster if it gets no leader.
func newServer(t *testing.T, l *leader) *Server {
	s := New(t.TempDir(), func(string) error { return nil })
	if l != nil {
		s.Join(Cluster{NodeID: "a", Leader: func() (volumepb.ClusterVolumesClient, func(), error) { return l, func() {}, nil }})
	}
	return s
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func waits(err error) bool { return errors.As(err, new(task.Waiting)) }

func TestNoContainerWithoutTheLeadersWord(t *testing.T) {
	for name, test := range map[string]struct {
		leader *leader
		waits  bool
	}{
		"no cluster":           {nil, true},
		"no answer":            {&leader{err: errors.New("unreachable")}, true},
		"attached elsewhere":   {&leader{wait: "node b has it"}, true},
		"too few disks":        {&leader{}, false},
		"an id that is a path": {&leader{disks: []*volumepb.Disk{{Id: "../up", Driver: "cloud"}}}, false},
	} {
		_, err := newServer(t, test.leader).Resolve(t.Context(), "task", []mount.Mount{{Type: mount.TypeCluster, Target: "/db"}})
		if err == nil || waits(err) != test.waits {
			t.Errorf("%s: got %v, want an error that waits: %v", name, err, test.waits)
		}
	}
}

func TestTaskDoesNotStartOnABareDirectory(t *testing.T) {
	l := &leader{disks: []*volumepb.Disk{disk}}
	s := newServer(t, l)
	paths, err := s.Vacate(t.Context(), disk)
	must(t, err)
	must(t, os.Mkdir(paths.Target, 0o700))

	asked := []mount.Mount{{Type: mount.TypeTmpfs, Target: "/tmp"}, {Type: mount.TypeCluster, Target: "/db", ReadOnly: true}}
	mounts, err := s.Resolve(t.Context(), "task", asked)
	must(t, err)
	if !reflect.DeepEqual(mounts[0], asked[0]) || asked[1].Type != mount.TypeCluster {
		t.Errorf("another mount or the caller's list has changed: %+v, %+v", mounts, asked)
	}
	standIn := mounts[1]
	device := standIn.VolumeOptions.DriverConfig.Options[api.VolumeDevice]
	if standIn.Source != volume.LocalName(disk.Id) || !standIn.ReadOnly || device != paths.Target {
		t.Errorf("the stand-in is %+v on %s", standIn, device)
	}
	if err := s.Await(t.Context(), "task", mounts); !waits(err) || !slices.Equal(l.unmounted, []string{disk.Id}) {
		t.Errorf("got %v, and the leader has heard of %q", err, l.unmounted)
	}
	if err := s.Await(t.Context(), "task", mounts[:1]); err == nil || waits(err) {
		t.Errorf("a container that lacks the volume: got %v, want a failure", err)
	}
}

func TestVacate(t *testing.T) {
	s := newServer(t, nil)
	for _, mayBeMounted := range []bool{false, true} {
		if paths, err := s.Vacate(t.Context(), disk); err != nil || paths.Mounted != mayBeMounted {
			t.Errorf("got %v, %v, want mounted: %v", paths, err, mayBeMounted)
		}
	}
	s.release = func(string) error { return errkind.Conflict("a container runs with it") }
	if _, err := s.Vacate(t.Context(), disk); !errdefs.IsConflict(api.FromGRPC(err)) {
		t.Errorf("in use: got %v, want a conflict", err)
	}
}

func TestClearDeletesNoFile(t *testing.T) {
	s := newServer(t, nil)
	paths, err := s.Vacate(t.Context(), disk)
	must(t, err)
	file := filepath.Join(paths.Staging, "rows")
	must(t, os.WriteFile(file, nil, 0o600))
	if _, err := s.Clear(t.Context(), disk); err == nil {
		t.Error("a directory with a file counts as cleared")
	}
	must(t, os.Remove(file))
	for range 2 {
		_, err := s.Clear(t.Context(), disk)
		must(t, err)
	}
	if _, err := os.Stat(filepath.Dir(paths.Staging)); !os.IsNotExist(err) {
		t.Errorf("the volume's directory is still there: %v", err)
	}
}

func TestOnlyCSICallsArePassedOn(t *testing.T) {
	for _, call := range []*volumepb.DriverCall{
		{TaskId: "task", Method: "/other.Service/Method"},
		{TaskId: "../task", Method: "/csi.v1.Identity/Probe"},
	} {
		if _, err := newServer(t, nil).Call(t.Context(), call); !errdefs.IsInvalidArgument(api.FromGRPC(err)) {
			t.Errorf("%v: got %v, want a refusal", call, err)
		}
	}
}
