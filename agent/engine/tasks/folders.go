package tasks

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"slices"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"skein/agent/engine/tasks/seeds"
	"skein/agent/task"
	"skein/manager/api/volume"
	"skein/runtime/image"
)

// createFolders makes the missing folders of the task's writable binds. Those of a project belong to the task's user, since its author has
// had no chance to prepare them on this node. Any other is root's, as with Docker.
func (t *controller) createFolders(ctx context.Context, req container.CreateRequest, img image.Image, projectFolders []string) error {
	for _, folder := range missingFolders(req.HostConfig.Mounts) {
		var owner seeds.Owner
		var err error
		if slices.Contains(projectFolders, folder) {
			owner.UID, owner.GID, err = t.Engine.TaskUser(ctx, req, img)
		}
		// It is not created for a user that the image lacks: it would stay root's after the name is corrected.
		if cerrdefs.IsInvalidArgument(err) {
			return task.Fatal{Err: err}
		}
		if err != nil {
			return err
		}

		// A share may refuse the owner and still be usable. If the folder is missing, the start reports that.
		if err := t.Seeds.Create(folder, owner); err != nil {
			t.Logger.Warn("create a folder for the task's user", "service", t.a.ServiceName, "folder", folder, "err", err)
		}
	}
	return nil
}

// missingFolders lists a folder before those in it, so that it is not created as a mere parent.
func missingFolders(mounts []mount.Mount) (missing []string) {
	for _, m := range mounts {
		folder := volume.DataBind(m)
		if folder == "" || m.BindOptions == nil || !m.BindOptions.CreateMountpoint {
			continue
		}
		if _, err := os.Lstat(folder); errors.Is(err, fs.ErrNotExist) {
			missing = append(missing, folder)
		}
	}
	slices.Sort(missing)
	return missing
}
