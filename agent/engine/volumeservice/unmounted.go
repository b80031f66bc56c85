package volumeservice

import (
	"context"
	"errors"
	"fmt"

	"skein/agent/task"
	"skein/agent/volumes/binds"
	"skein/agent/volumes/volumesync"
	"skein/runtime/shellquote"
)

// reachBind looks at a path. Its error makes a task wait if the path's file system is not mounted, or hangs.
func (vs *Service) reachBind(path string) (binds.Bind, error) {
	b, err := vs.cfg.Binds.Look(path)
	if errors.Is(err, binds.ErrNoAnswer) {
		return b, task.Waiting(fmt.Sprintf("the file system of %s does not answer on node %s: check its file server", path, vs.cfg.Hostname))
	}
	if !b.Unmounted {
		return b, err
	}
	why := fmt.Sprintf(`the disk or share of %s is not mounted on node %s: mount it, or start empty without it ("skein volume adopt %s %s")`,
		path, vs.cfg.Hostname, shellquote.Word(path), shellquote.Word(vs.cfg.Hostname))
	return b, volumesync.Unmounted{
		Waiting: task.Waiting(why),
		Accept:  func() error { return vs.cfg.Binds.AcceptUnmounted(path) },
	}
}

func isOutOfReach(err error) bool { return errors.As(err, new(task.Waiting)) }

// WatchMounts notices file systems that are mounted at binds, until ctx ends.
func (vs *Service) WatchMounts(ctx context.Context) {
	if err := vs.cfg.Binds.WatchMounts(ctx, vs.Sync.Changed); err != nil {
		vs.cfg.Logger.Warn("new mounts are noticed only when tasks start or end", "err", err)
	}
}
