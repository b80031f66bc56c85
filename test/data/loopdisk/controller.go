package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const defaultSize = 320 << 20 // XFS takes no less

func (d *driver) path(name, kind string) string {
	return filepath.Join(d.pool, url.PathEscape(name)+"."+kind)
}

func (d *driver) size(id string) (int64, error) {
	if id == "" {
		return 0, need(false)
	}
	st, err := os.Stat(d.path(id, "disk"))
	if err != nil {
		return 0, status.Error(codes.NotFound, err.Error())
	}
	return st.Size(), nil
}

// attached returns the node of a disk, "" if it has none.
func (d *driver) attached(id string) (node string, loop int) {
	text, _ := os.ReadFile(d.path(id, "attached"))
	_, _ = fmt.Sscan(string(text), &node, &loop)
	return node, loop
}

func (*driver) ControllerGetCapabilities(context.Context, *csi.ControllerGetCapabilitiesRequest) (*csi.ControllerGetCapabilitiesResponse, error) {
	answer := &csi.ControllerGetCapabilitiesResponse{}
	for _, call := range []csi.ControllerServiceCapability_RPC_Type{
		csi.ControllerServiceCapability_RPC_CREATE_DELETE_VOLUME, csi.ControllerServiceCapability_RPC_PUBLISH_UNPUBLISH_VOLUME, csi.ControllerServiceCapability_RPC_EXPAND_VOLUME,
	} {
		answer.Capabilities = append(answer.Capabilities, &csi.ControllerServiceCapability{Type: &csi.ControllerServiceCapability_Rpc{Rpc: &csi.ControllerServiceCapability_RPC{Type: call}}})
	}
	return answer, nil
}

func (d *driver) CreateVolume(_ context.Context, r *csi.CreateVolumeRequest) (*csi.CreateVolumeResponse, error) {
	if err := need(r.Name != "", len(r.VolumeCapabilities) > 0); err != nil {
		return nil, err
	}
	want := cmp.Or(r.CapacityRange.GetRequiredBytes(), defaultSize)
	size, err := d.size(r.Name)
	if err != nil {
		size, err = want, errors.Join(os.WriteFile(d.path(r.Name, "new"), nil, 0o600), os.Truncate(d.path(r.Name, "new"), want), os.Rename(d.path(r.Name, "new"), d.path(r.Name, "disk")))
	} else if limit := r.CapacityRange.GetLimitBytes(); size < want || limit != 0 && size > limit {
		err = status.Error(codes.AlreadyExists, "it has another size")
	}
	return &csi.CreateVolumeResponse{Volume: &csi.Volume{VolumeId: r.Name, CapacityBytes: size}}, err
}

func (d *driver) DeleteVolume(_ context.Context, r *csi.DeleteVolumeRequest) (*csi.DeleteVolumeResponse, error) {
	if node, _ := d.attached(r.VolumeId); node != "" {
		return nil, status.Error(codes.FailedPrecondition, "it is attached to "+node)
	}
	return &csi.DeleteVolumeResponse{}, cmp.Or(need(r.VolumeId != ""), remove(d.path(r.VolumeId, "disk")))
}

func remove(path string) error {
	if err := os.Remove(path); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}

func (d *driver) ValidateVolumeCapabilities(_ context.Context, r *csi.ValidateVolumeCapabilitiesRequest) (*csi.ValidateVolumeCapabilitiesResponse, error) {
	_, err := d.size(r.VolumeId)
	confirmed := &csi.ValidateVolumeCapabilitiesResponse_Confirmed{VolumeCapabilities: r.VolumeCapabilities}
	return &csi.ValidateVolumeCapabilitiesResponse{Confirmed: confirmed}, cmp.Or(need(len(r.VolumeCapabilities) > 0), err)
}

func (d *driver) ControllerPublishVolume(_ context.Context, r *csi.ControllerPublishVolumeRequest) (*csi.ControllerPublishVolumeResponse, error) {
	_, err := d.size(r.VolumeId)
	if err = cmp.Or(need(r.NodeId != "", r.VolumeCapability != nil), err); err != nil {
		return nil, err
	}
	if _, err := os.Stat(d.path(r.NodeId, "node")); err != nil && r.NodeId != d.id {
		return nil, status.Error(codes.NotFound, "there is no such node")
	}
	node, loop := d.attached(r.VolumeId)
	switch node {
	case r.NodeId:
	case "":
		if loop, err = attach(d.path(r.VolumeId, "disk")); err == nil {
			err = os.WriteFile(d.path(r.VolumeId, "attached"), fmt.Appendln(nil, r.NodeId, loop), 0o600)
		}
	default:
		err = status.Error(codes.FailedPrecondition, "it is attached to "+node)
	}
	return &csi.ControllerPublishVolumeResponse{PublishContext: map[string]string{"loop": fmt.Sprint(loop)}}, err
}

func (d *driver) ControllerUnpublishVolume(_ context.Context, r *csi.ControllerUnpublishVolumeRequest) (*csi.ControllerUnpublishVolumeResponse, error) {
	err := need(r.VolumeId != "")
	if node, loop := d.attached(r.VolumeId); node != "" && cmp.Or(r.NodeId, node) == node {
		if err = withLoop(loop, d.path(r.VolumeId, "disk"), cut); err == nil {
			err = remove(d.path(r.VolumeId, "attached"))
		}
	}
	return &csi.ControllerUnpublishVolumeResponse{}, err
}

func (d *driver) ControllerExpandVolume(_ context.Context, r *csi.ControllerExpandVolumeRequest) (*csi.ControllerExpandVolumeResponse, error) {
	size, err := d.size(r.VolumeId)
	if err = cmp.Or(need(r.CapacityRange != nil), err); err != nil {
		return nil, err
	}
	size = max(size, r.CapacityRange.RequiredBytes)
	err = os.Truncate(d.path(r.VolumeId, "disk"), size)
	if node, loop := d.attached(r.VolumeId); err == nil && node != "" {
		err = withLoop(loop, d.path(r.VolumeId, "disk"), func(fd int, _ *unix.LoopInfo64) error { return unix.IoctlSetInt(fd, unix.LOOP_SET_CAPACITY, 0) })
	}
	return &csi.ControllerExpandVolumeResponse{CapacityBytes: size, NodeExpansionRequired: true}, err
}
