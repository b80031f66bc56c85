package files

import (
	"context"
	"fmt"

	cerrdefs "github.com/containerd/errdefs"

	"skein/agent/engine/record"
	"skein/runtime"
)

// Snapshots is the part of the image store that knows root filesystems.
type Snapshots interface {
	Mounts(ctx context.Context, key string) ([]runtime.Mount, error)
}

// RootMounts are the mounts of a container's root filesystem. Where the image store has lost them, a running container's own view stands for them.
func RootMounts(ctx context.Context, images Snapshots, r record.Container) ([]runtime.Mount, error) {
	mounts, err := images.Mounts(ctx, r.ID)
	if cerrdefs.IsNotFound(err) && r.State.Active() {
		return []runtime.Mount{{Type: "bind", Source: fmt.Sprintf("/proc/%d/root/.", r.State.Pid)}}, nil
	}
	return mounts, err
}
