package data

import (
	"context"
	"errors"
	"fmt"
	"path"
	"time"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"skein/agent/task"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
)

// storage is a CSI driver's one disk.
type storage struct {
	attaches   bool   // as a cloud does. Otherwise any node can mount it, as with NFS
	pretends   bool   // it announces attach and detach, and its detach cuts nobody off
	node       string // that it is attached to
	attachment int    // counts them. A mount of an earlier one is dead
}

// storageOf returns the kind of driver for a history. Those with seed%3 == 0 have none.
func storageOf(seed uint64) storage {
	return storage{attaches: seed%3 == 1, pretends: seed%6 == 2}
}

// writes reports whether what a node has mounted still reaches the disk. The caller has the lock.
func (s *storage) writes(m *machine) bool {
	return m.mounted != 0 && (!s.attaches || s.node == m.id && m.mounted == s.attachment)
}

// crashSoon ends the database of a machine that has lost its disk, as its next write would. The caller has the lock.
func (m *machine) crashSoon() {
	for _, c := range m.containers {
		if c.onDisk && c.running {
			time.AfterFunc(50*time.Second, func() { m.w.locked(c.end) })
		}
	}
}

func (n toNode) Call(ctx context.Context, r *volumepb.DriverCall, _ ...grpc.CallOption) (*volumepb.DriverReply, error) {
	return onNode(ctx, n, 400*time.Millisecond, func(m *machine, _ *daemon) (reply *volumepb.DriverReply, err error) {
		n.w.locked(func() {
			if c := m.containers[r.TaskId]; c == nil || !c.running {
				err = errors.New("the driver does not run")
				return
			}
			response, refused := n.w.drive(m, path.Base(r.Method), r.Request)
			if reply = (&volumepb.DriverReply{}); refused != nil {
				reply.Code, reply.Message = uint32(codes.FailedPrecondition), refused.Error()
			} else if response != nil {
				reply.Response, err = proto.Marshal(response)
			}
		})
		return reply, err
	})
}

// drive answers a call to the driver on a machine. The caller has the lock.
func (w *world) drive(m *machine, method string, request []byte) (proto.Message, error) {
	s := &w.storage
	var about csi.ControllerUnpublishVolumeRequest // which begins as that to publish does
	switch method {
	case "GetPluginInfo":
		if s.attaches {
			return &csi.GetPluginInfoResponse{Name: "csi.hetzner.cloud"}, nil
		}
		return &csi.GetPluginInfoResponse{Name: "share.example.com"}, nil
	case "GetPluginCapabilities":
		return &csi.GetPluginCapabilitiesResponse{Capabilities: []*csi.PluginCapability{
			{Type: &csi.PluginCapability_Service_{Service: &csi.PluginCapability_Service{Type: csi.PluginCapability_Service_CONTROLLER_SERVICE}}},
		}}, nil
	case "ControllerGetCapabilities":
		can := func(call csi.ControllerServiceCapability_RPC_Type) *csi.ControllerServiceCapability {
			return &csi.ControllerServiceCapability{Type: &csi.ControllerServiceCapability_Rpc{Rpc: &csi.ControllerServiceCapability_RPC{Type: call}}}
		}
		list := []*csi.ControllerServiceCapability{can(csi.ControllerServiceCapability_RPC_CREATE_DELETE_VOLUME)}
		if s.attaches || s.pretends {
			list = append(list, can(csi.ControllerServiceCapability_RPC_PUBLISH_UNPUBLISH_VOLUME))
		}
		return &csi.ControllerGetCapabilitiesResponse{Capabilities: list}, nil
	case "NodeGetInfo":
		return &csi.NodeGetInfoResponse{NodeId: m.id}, nil
	case "CreateVolume":
		return &csi.CreateVolumeResponse{Volume: &csi.Volume{VolumeId: "disk"}}, nil
	case "DeleteVolume":
		w.violate(onlyPerson, "the disk is deleted")
	case "ControllerPublishVolume":
		var r csi.ControllerPublishVolumeRequest
		if err := proto.Unmarshal(request, &r); err != nil || s.node != "" && s.node != r.NodeId {
			return nil, fmt.Errorf("it is attached to %s", s.node)
		}
		if w.acts("attaches a disk"); s.node == "" {
			s.node, s.attachment = r.NodeId, s.attachment+1
			w.note("the disk is attached to %s", s.node)
		}
	case "ControllerUnpublishVolume":
		w.acts("detaches a disk")
		if err := proto.Unmarshal(request, &about); err != nil || about.Reason == csi.ControllerUnpublishVolumeRequest_UNKNOWN {
			return nil, errors.New("the detach has no reason")
		}
		if about.NodeId != s.node {
			break
		}
		w.note("the disk is detached from %s", s.node)
		if s.attaches {
			w.machine(s.node).crashSoon()
		}
		s.node = ""
	case "NodePublishVolume":
		if s.attaches && s.node != m.id {
			return nil, errors.New("it is not attached here")
		}
		if m.mounted == 0 { // a driver takes a dead mount for its own
			m.mounted = max(1, s.attachment)
		}
	case "NodeUnpublishVolume":
		m.mounted = 0
	}
	return nil, nil
}

func (n toNode) Vacate(ctx context.Context, d *volumepb.Disk, _ ...grpc.CallOption) (*volumepb.Paths, error) {
	_, err := n.locked(ctx, func(m *machine) error {
		if m.runsWith(volume.LocalName(d.Id)) {
			return errors.New("a container runs with it")
		}
		return nil
	})
	return &volumepb.Paths{Mounted: true}, err
}

func (n toNode) Clear(ctx context.Context, _ *volumepb.Disk, _ ...grpc.CallOption) (*volumepb.Done, error) {
	return n.locked(ctx, func(*machine) error { return nil })
}

// use does what csinode does, and returns the name of the stand-in.
func (c *controller) use(ctx context.Context, start bool) (string, error) {
	r := &volumepb.UseRequest{NodeId: c.a.NodeId, TaskId: c.a.TaskId, Start: start}
	ask := func() (*volumepb.UseAnswer, error) {
		t := c.leader()
		return carry(ctx, c.w, 20*time.Millisecond, func() bool { return t != nil && c.reaches() && c.w.term == t }, func() (*volumepb.UseAnswer, error) {
			return t.disks.Use(ctx, r)
		})
	}
	answer, err := ask()
	if err != nil || answer.Wait != "" {
		return "", task.Waiting(fmt.Sprint(answer.GetWait(), err))
	}
	var mounted bool
	if c.w.locked(func() { mounted = c.mounted != 0 }); start && !mounted {
		r.Unmounted = []string{answer.Disks[0].Id}
		_, err = ask()
		return "", task.Waiting(fmt.Sprint("it is not mounted ", err))
	}
	return volume.LocalName(answer.Disks[0].Id), nil
}
