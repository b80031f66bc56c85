package main

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"

	"github.com/container-storage-interface/spec/lib/go/csi"
	"github.com/moby/sys/mountinfo"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func (d *driver) NodeGetInfo(context.Context, *csi.NodeGetInfoRequest) (*csi.NodeGetInfoResponse, error) {
	return &csi.NodeGetInfoResponse{NodeId: d.id}, os.WriteFile(d.path(d.id, "node"), nil, 0o600)
}

func (*driver) NodeGetCapabilities(context.Context, *csi.NodeGetCapabilitiesRequest) (*csi.NodeGetCapabilitiesResponse, error) {
	answer := &csi.NodeGetCapabilitiesResponse{}
	for _, call := range []csi.NodeServiceCapability_RPC_Type{csi.NodeServiceCapability_RPC_STAGE_UNSTAGE_VOLUME, csi.NodeServiceCapability_RPC_EXPAND_VOLUME} {
		answer.Capabilities = append(answer.Capabilities, &csi.NodeServiceCapability{Type: &csi.NodeServiceCapability_Rpc{Rpc: &csi.NodeServiceCapability_RPC{Type: call}}})
	}
	return answer, nil
}

// mounted asks the table of mounts: a file system whose device was cut answers no question.
func mounted(path string) bool {
	list, _ := mountinfo.GetMounts(mountinfo.SingleEntryFilter(path))
	return len(list) > 0
}

func unmount(path string) error {
	if !mounted(path) {
		return nil
	}
	return unix.Unmount(path, 0)
}

func run(ctx context.Context, program string, args ...string) error {
	if out, err := exec.CommandContext(context.WithoutCancel(ctx), program, args...).CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w: %s", program, err, out)
	}
	return nil
}

func isBlank(fd int) error {
	head := make([]byte, 4096)
	if _, err := unix.Read(fd, head); err != nil || slices.Max(head) != 0 {
		return cmp.Or(err, os.ErrExist)
	}
	return nil
}

func (d *driver) NodeStageVolume(ctx context.Context, r *csi.NodeStageVolumeRequest) (*csi.NodeStageVolumeResponse, error) {
	if err := need(r.VolumeId != "", r.StagingTargetPath != "", r.VolumeCapability != nil); err != nil || mounted(r.StagingTargetPath) {
		return &csi.NodeStageVolumeResponse{}, err
	}
	node, loop := d.attached(r.VolumeId)
	if node != d.id || r.PublishContext["loop"] != fmt.Sprint(loop) {
		return nil, status.Error(codes.FailedPrecondition, "it is not attached to this node as the request says")
	}
	path, err := loopPath(loop)
	kind := cmp.Or(r.VolumeCapability.GetMount().GetFsType(), "xfs")
	if with(path, err, isBlank) == nil {
		err = run(ctx, "mkfs."+kind, "-q", path)
	}
	if err == nil {
		err = unix.Mount(path, r.StagingTargetPath, kind, 0, map[string]string{"xfs": "nouuid"}[kind]) // a fenced node may have it mounted in this kernel
	}
	return &csi.NodeStageVolumeResponse{}, err
}

func (*driver) NodeUnstageVolume(_ context.Context, r *csi.NodeUnstageVolumeRequest) (*csi.NodeUnstageVolumeResponse, error) {
	return &csi.NodeUnstageVolumeResponse{}, cmp.Or(need(r.VolumeId != "", r.StagingTargetPath != ""), unmount(r.StagingTargetPath))
}

func (*driver) NodePublishVolume(_ context.Context, r *csi.NodePublishVolumeRequest) (*csi.NodePublishVolumeResponse, error) {
	err := need(r.VolumeId != "", r.TargetPath != "", r.StagingTargetPath != "", r.VolumeCapability != nil)
	if err != nil || mounted(r.TargetPath) {
		return &csi.NodePublishVolumeResponse{}, err
	}
	if !mounted(r.StagingTargetPath) {
		return nil, status.Error(codes.FailedPrecondition, "it is not staged")
	}
	if err = os.MkdirAll(r.TargetPath, 0o750); err == nil {
		err = unix.Mount(r.StagingTargetPath, r.TargetPath, "", unix.MS_BIND, "")
	}
	if err == nil && r.Readonly {
		err = unix.Mount("", r.TargetPath, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, "")
	}
	return &csi.NodePublishVolumeResponse{}, err
}

func (*driver) NodeUnpublishVolume(_ context.Context, r *csi.NodeUnpublishVolumeRequest) (*csi.NodeUnpublishVolumeResponse, error) {
	if err := need(r.VolumeId != "", r.TargetPath != ""); err != nil {
		return nil, err
	}
	return &csi.NodeUnpublishVolumeResponse{}, cmp.Or(unmount(r.TargetPath), remove(r.TargetPath))
}

// NodeExpandVolume grows XFS only: ext4 takes a capability for that which CI lacks.
func (d *driver) NodeExpandVolume(ctx context.Context, r *csi.NodeExpandVolumeRequest) (*csi.NodeExpandVolumeResponse, error) {
	size, err := d.size(r.VolumeId)
	if err = cmp.Or(need(r.VolumePath != ""), err); err != nil {
		return nil, err
	}
	return &csi.NodeExpandVolumeResponse{CapacityBytes: size}, run(ctx, "xfs_growfs", r.VolumePath)
}
