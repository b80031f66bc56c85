package csi

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	spec "github.com/container-storage-interface/spec/lib/go/csi"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/serving"
	"skein/manager/volumes/disks"
	"skein/runtime/errkind"
)

// callTimeout bounds one call. A cloud may take a minute to attach a disk; a call that is cut short is repeated.
const callTimeout = 2 * time.Minute

// refusal is an error that the driver itself has answered with.
type refusal struct {
	method  string
	code    codes.Code
	message string
}

func (r refusal) Error() string {
	return fmt.Sprintf("the driver answers %s with %v: %.300s", r.method, r.code, r.message)
}

func refusedWith(err error, list ...codes.Code) bool {
	r, is := errors.AsType[refusal](err)
	return is && slices.Contains(list, r.code)
}

// socket is the connection to a plugin, through its node.
type socket struct {
	grpc.ClientConnInterface // CSI has no streams that are used here
	nodes                    feature.Nodes[volumepb.NodeDriversClient]
	plugin                   disks.Plugin
}

func (s *Server) socket(p disks.Plugin) socket { return socket{nodes: s.Nodes, plugin: p} }

// Invoke implements grpc.ClientConnInterface.
func (c socket) Invoke(ctx context.Context, method string, request, response any, _ ...grpc.CallOption) error {
	body, err := proto.Marshal(request.(proto.Message))
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var reply *volumepb.DriverReply
	err = c.nodes.Call(ctx, c.plugin.Node, func(ctx context.Context, node volumepb.NodeDriversClient) (err error) {
		reply, err = node.Call(ctx, &volumepb.DriverCall{TaskId: c.plugin.Task, Method: method, Request: body})
		return err
	})
	switch {
	case err != nil:
		return err
	case reply.Code != 0:
		return refusal{path.Base(method), codes.Code(reply.Code), reply.Message}
	}
	return proto.Unmarshal(reply.Response, response.(proto.Message))
}

// planPlugins asks new tasks of drivers what they can do, and forgets those of services and nodes that are gone.
func (s *Server) planPlugins(tx store.ReadTx) (jobs []feature.Job) {
	for _, svc := range tx.Services() {
		if volume.DriverOf(svc.Spec.TaskTemplate.ContainerSpec).Name == "" {
			continue
		}
		for _, t := range tx.TasksByService(svc.Id) {
			if !serving.NodeReady.Task(tx, t) {
				continue
			}
			driver := volume.DriverOf(svc.Revs[t.Revision].TaskTemplate.ContainerSpec)
			key := driver.Name + "/" + t.NodeID + "/" + svc.Id
			if driver.Name == "" || isProbed(tx, disks.Plugins.Get(tx, key).Value) {
				continue
			}
			jobs = append(jobs, feature.Job{Kind: "driver " + t.ID, Names: []string{key}, Nodes: []string{t.NodeID}, Run: func(ctx context.Context) error {
				p, err := s.probe(ctx, driver, disks.Plugin{Task: t.ID, Node: t.NodeID})
				if err != nil {
					return fmt.Errorf("service %s: %w", svc.Name, err)
				}
				return s.add(ctx, disks.Plugins.Put(key, p))
			}})
		}
	}
	for _, key := range disks.Plugins.Names(tx, "") {
		if parts := strings.Split(key, "/"); tx.Node(parts[1]) == nil || tx.Service(parts[2]) == nil {
			jobs = append(jobs, feature.Job{Names: []string{key}, Run: func(ctx context.Context) error { return s.add(ctx, disks.Plugins.Delete(key)) }})
		}
	}
	return jobs
}

// isProbed reports whether the record of a plugin is complete, and is that of a task which is to go on running.
func isProbed(tx store.ReadTx, p disks.Plugin) bool {
	if p.Controller != nil && p.Controller.Fence == "" {
		return false // An earlier release has stored it, and only the driver can say what it is.
	}
	t := tx.Task(p.Task)
	return t != nil && t.State == api.TaskRunning && t.Desired == api.TaskRunning
}

func (s *Server) add(ctx context.Context, changes ...*api.Change) error {
	return s.commit(ctx, func(tx store.WriteTx) error {
		tx.Add(changes...)
		return nil
	})
}

func (s *Server) probe(ctx context.Context, driver volume.Driver, p disks.Plugin) (disks.Plugin, error) {
	identity := spec.NewIdentityClient(s.socket(p))
	state, err := identity.Probe(ctx, &spec.ProbeRequest{})
	if err == nil && state.Ready != nil && !state.Ready.Value {
		err = errkind.Unavailable("the driver is not ready")
	}
	if err != nil {
		return p, err
	}
	can, err := identity.GetPluginCapabilities(ctx, &spec.GetPluginCapabilitiesRequest{})
	if err != nil {
		return p, err
	}
	if driver.Controller {
		if p.Controller, err = s.probeController(ctx, p, can.Capabilities); err != nil {
			return p, err
		}
		info, err := identity.GetPluginInfo(ctx, &spec.GetPluginInfoRequest{})
		if err != nil && !refusedWith(err, codes.Unimplemented) {
			return p, err
		}
		p.Controller.Fence = disks.FenceOfDriver(info.GetName(), driver.Fence, p.Controller.Attaches)
	}
	if driver.Node {
		p.OnNode, err = s.probeNode(ctx, p)
	}
	return p, err
}

// probeController returns one that can do nothing for a driver that has none.
func (s *Server) probeController(ctx context.Context, p disks.Plugin, can []*spec.PluginCapability) (*disks.Controller, error) {
	c, exists, online := &disks.Controller{}, false, false
	for _, has := range can {
		exists = exists || has.GetService().GetType() == spec.PluginCapability_Service_CONTROLLER_SERVICE
		c.Topology = c.Topology || has.GetService().GetType() == spec.PluginCapability_Service_VOLUME_ACCESSIBILITY_CONSTRAINTS
		c.GrowsOffline = c.GrowsOffline || has.GetVolumeExpansion().GetType() == spec.PluginCapability_VolumeExpansion_OFFLINE
		online = online || has.GetVolumeExpansion().GetType() == spec.PluginCapability_VolumeExpansion_ONLINE
	}
	c.GrowsOffline = c.GrowsOffline && !online // Hetzner's names both
	if !exists {
		return c, nil
	}
	calls, err := spec.NewControllerClient(s.socket(p)).ControllerGetCapabilities(ctx, &spec.ControllerGetCapabilitiesRequest{})
	for _, has := range calls.GetCapabilities() {
		c.Creates = c.Creates || has.GetRpc().GetType() == spec.ControllerServiceCapability_RPC_CREATE_DELETE_VOLUME
		c.Attaches = c.Attaches || has.GetRpc().GetType() == spec.ControllerServiceCapability_RPC_PUBLISH_UNPUBLISH_VOLUME
		c.Grows = c.Grows || has.GetRpc().GetType() == spec.ControllerServiceCapability_RPC_EXPAND_VOLUME
	}
	return c, err
}

func (s *Server) probeNode(ctx context.Context, p disks.Plugin) (*disks.OnNode, error) {
	client := spec.NewNodeClient(s.socket(p))
	info, err := client.NodeGetInfo(ctx, &spec.NodeGetInfoRequest{})
	if err != nil {
		return nil, err
	}
	const maxInfo = 16 << 10 // a node may say anything
	if info.NodeId == "" || proto.Size(info) > maxInfo {
		return nil, errkind.Invalid("the driver gives its node no id, or describes it in more than %d bytes", maxInfo)
	}
	n := &disks.OnNode{ID: info.NodeId, Topology: info.AccessibleTopology.GetSegments()}
	calls, err := client.NodeGetCapabilities(ctx, &spec.NodeGetCapabilitiesRequest{})
	for _, has := range calls.GetCapabilities() {
		n.Stages = n.Stages || has.GetRpc().GetType() == spec.NodeServiceCapability_RPC_STAGE_UNSTAGE_VOLUME
		n.Grows = n.Grows || has.GetRpc().GetType() == spec.NodeServiceCapability_RPC_EXPAND_VOLUME
	}
	return n, err
}
