// Package csinode is a node's side of cluster volumes. It gives the tasks of CSI drivers their directories, passes the leader's calls on to
// them, and holds a task back until its volumes are mounted. It decides nothing and stores nothing; see manager/feature/data.
package csinode

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/moby/moby/api/types/mount"
	sysmount "github.com/moby/sys/mount"
	"github.com/moby/sys/mountinfo"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"skein/agent/task"
	"skein/agent/volumes"
	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
)

// Cluster is what a node knows of its cluster.
type Cluster struct {
	NodeID string
	Leader func() (_ volumepb.ClusterVolumesClient, done func(), _ error)
}

// Server implements volumepb.NodeDriversServer, and tasks.ClusterVolumes.
type Server struct {
	volumepb.UnimplementedNodeDriversServer
	// dir is in the run directory: what is there goes with the machine's mounts, and no removal of a state directory walks into a volume.
	dir     string
	release func(name string) error

	mu      sync.Mutex
	cluster *Cluster
}

// New returns the server of a node. release forgets the stand-in of a volume, and fails while a container runs with it.
func New(dir string, release func(name string) error) *Server {
	return &Server{dir: dir, release: release}
}

// Join tells the server its cluster.
func (s *Server) Join(c Cluster) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.cluster = &c
}

func (s *Server) socketDir(task string) string { return filepath.Join(s.dir, "sockets", task) }

func (s *Server) mountDir(driver string) string { return filepath.Join(s.dir, "mounts", driver) }

func (s *Server) paths(d *volumepb.Disk) (*volumepb.Paths, error) {
	dir := filepath.Join(s.mountDir(d.Driver), d.Id)
	return &volumepb.Paths{Staging: filepath.Join(dir, "staging"), Target: filepath.Join(dir, "target")}, errors.Join(volumes.CheckName(d.Driver), volumes.CheckName(d.Id))
}

// socketLink leads to the socket of a task, whatever its driver names it.
const socketLink = ".skein-socket"

// DriverMounts makes the directories of a driver's task, and returns its mounts of them. It may be repeated.
func (s *Server) DriverMounts(task string, d volume.Driver) ([]mount.Mount, error) {
	sockets := s.socketDir(task)
	if err := errors.Join(volumes.CheckName(d.Name), os.MkdirAll(s.dir, 0o700), os.MkdirAll(sockets, 0o700), os.Chmod(sockets, 0o777)); err != nil { // it may run as any user
		return nil, err
	}
	if err := os.Symlink(path.Base(d.Socket), filepath.Join(sockets, socketLink)); err != nil && !errors.Is(err, fs.ErrExist) {
		return nil, err
	}
	list := []mount.Mount{{Type: mount.TypeBind, Source: sockets, Target: path.Dir(d.Socket)}}
	if !d.Node {
		return list, nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	dir := s.mountDir(d.Name)
	if err := errors.Join(os.MkdirAll(dir, 0o700), sysmount.MakeRShared(dir)); err != nil {
		return nil, fmt.Errorf("share the mounts of driver %s with its container: %w", d.Name, err)
	}
	return append(list, mount.Mount{Type: mount.TypeBind, Source: dir, Target: dir, BindOptions: &mount.BindOptions{Propagation: mount.PropagationRShared}}), nil
}

// RemoveDriver removes what DriverMounts has made for a task, if anything.
func (s *Server) RemoveDriver(task string) error { return os.RemoveAll(s.socketDir(task)) }

// Call implements volumepb.NodeDriversServer.
func (s *Server) Call(ctx context.Context, r *volumepb.DriverCall) (*volumepb.DriverReply, error) {
	if volumes.CheckName(r.TaskId) != nil || !strings.HasPrefix(r.Method, "/csi.v1.") {
		return nil, api.ToGRPC(errkind.Invalid("%.100q is no call to a CSI driver", r.Method))
	}
	conn, err := grpc.NewClient("unix://"+filepath.Join(s.socketDir(r.TaskId), socketLink), grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	request, response := &emptypb.Empty{}, &emptypb.Empty{} // they carry all fields as unknown ones
	if err := proto.Unmarshal(r.Request, request); err != nil {
		return nil, err
	}
	if said := status.Convert(conn.Invoke(ctx, r.Method, request, response)); said.Code() != codes.OK {
		return &volumepb.DriverReply{Code: uint32(said.Code()), Message: said.Message()}, nil
	}
	body, err := proto.Marshal(response)
	return &volumepb.DriverReply{Response: body}, err
}

// Vacate implements volumepb.NodeDriversServer.
func (s *Server) Vacate(_ context.Context, d *volumepb.Disk) (*volumepb.Paths, error) {
	paths, err := s.paths(d)
	if err == nil {
		err = s.release(volume.LocalName(d.Id))
	}
	if err == nil {
		err = os.MkdirAll(filepath.Dir(paths.Staging), 0o700)
	}
	if err == nil {
		err = os.Mkdir(paths.Staging, 0o750) // the target is the driver's to make
	}
	if paths.Mounted = errors.Is(err, fs.ErrExist); paths.Mounted {
		err = nil
	}
	return paths, api.ToGRPC(err)
}

// Clear implements volumepb.NodeDriversServer. It fails for a directory that is mounted or has files.
func (s *Server) Clear(_ context.Context, d *volumepb.Disk) (*volumepb.Done, error) {
	paths, err := s.paths(d)
	for _, dir := range []string{paths.Target, paths.Staging, filepath.Dir(paths.Target)} {
		if err == nil {
			err = os.Remove(dir)
		}
		if errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	if err != nil {
		return nil, api.ToGRPC(fmt.Errorf("the driver has not unmounted all of volume %s: %w", d.Name, err))
	}
	return &volumepb.Done{}, nil
}

// askTimeout bounds one question to the leader.
const askTimeout = 20 * time.Second

func (s *Server) ask(ctx context.Context, r *volumepb.UseRequest) ([]*volumepb.Disk, error) {
	s.mu.Lock()
	cluster := s.cluster
	s.mu.Unlock()
	if cluster == nil {
		return nil, task.Waiting(api.ErrNoCluster.Error())
	}
	leader, done, err := cluster.Leader()
	var answer *volumepb.UseAnswer
	if err == nil {
		defer done()
		bounded, cancel := context.WithTimeout(ctx, askTimeout)
		defer cancel()
		r.NodeId = cluster.NodeID
		answer, err = leader.Use(bounded, r)
	}
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil:
		return nil, task.Waiting(fmt.Sprintf("the managers have not confirmed its cluster volumes: %v", api.FromGRPC(err)))
	case answer.Wait != "":
		return nil, task.Waiting(answer.Wait)
	}
	return answer.Disks, nil
}

// Resolve returns the mounts of a task with a stand-in for each cluster volume: a volume of this node that binds the driver's mount. So the
// engine fills, locks and leases it as any other. Its error is a task.Waiting, unless the answer makes no sense.
func (s *Server) Resolve(ctx context.Context, id string, mounts []mount.Mount) ([]mount.Mount, error) {
	disks, err := s.ask(ctx, &volumepb.UseRequest{TaskId: id})
	if err != nil {
		return nil, err
	}
	mounts = slices.Clone(mounts)
	for i, m := range mounts {
		if m.Type != mount.TypeCluster {
			continue
		}
		if len(disks) == 0 {
			return nil, fmt.Errorf("the managers have named no cluster volume for %s", m.Target)
		}
		d := disks[0]
		paths, err := s.paths(d)
		if err != nil {
			return nil, err
		}
		disks, mounts[i] = disks[1:], mount.Mount{Type: mount.TypeVolume, Source: volume.LocalName(d.Id), Target: m.Target, ReadOnly: m.ReadOnly, VolumeOptions: &mount.VolumeOptions{
			NoCopy: m.ReadOnly, Labels: map[string]string{volume.LabelCluster: d.Name},
			DriverConfig: &mount.Driver{Options: map[string]string{api.VolumeType: "none", api.VolumeFlags: "bind", api.VolumeDevice: paths.Target}},
		}}
	}
	return mounts, nil
}

// Await returns nil when the cluster volumes of a task, which has the mounts that Resolve has returned, are mounted for it. The kernel has
// the last word: a directory that only looks like the volume would be an empty one.
func (s *Server) Await(ctx context.Context, id string, mounts []mount.Mount) error {
	r := &volumepb.UseRequest{TaskId: id, Start: true}
	disks, err := s.ask(ctx, r)
	if err != nil {
		return err
	}
	name := ""
	for _, d := range disks {
		if !slices.ContainsFunc(mounts, func(m mount.Mount) bool { return m.Source == volume.LocalName(d.Id) }) {
			return fmt.Errorf("it has got cluster volume %s since its container was made", d.Name)
		}
		paths, err := s.paths(d)
		if err != nil {
			return err
		}
		if mounted, _ := mountinfo.Mounted(paths.Target); !mounted { // the driver says what is wrong
			name, r.Unmounted = d.Name, append(r.Unmounted, d.Id)
		}
	}
	if name == "" {
		return nil
	}
	_, _ = s.ask(ctx, r) // it is asked again
	return task.Waiting(fmt.Sprintf("cluster volume %s is not mounted on this node, though its driver has said so", name))
}
