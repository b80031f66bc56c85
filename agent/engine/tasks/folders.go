package tasks

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"slices"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"skein/agent/engine/tasks/seeds"
	"skein/agent/task"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/runtime/image"
)

// createFolders makes the missing folders of the task's writable binds.
func (t *controller) createFolders(ctx context.Context, req container.CreateRequest, img image.Image) error {
	missing := missingFolders(req.HostConfig.Mounts)
	if len(missing) == 0 {
		return nil
	}

	// Nothing is created for a user that the image lacks: the folder would stay root's after the name is corrected.
	owner, err := t.folderOwner(ctx, req, img)
	if cerrdefs.IsInvalidArgument(err) {
		return task.Fatal{Err: err}
	}
	if err != nil {
		return err
	}

	for _, folder := range missing {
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

// folderOwner is the task's user for a Compose project, whose author has had no chance to prepare the folder on this node.
// Other services get root, as from Docker.
func (t *controller) folderOwner(ctx context.Context, req container.CreateRequest, img image.Image) (seeds.Owner, error) {
	var labels map[string]string
	_ = json.Unmarshal(t.a.ServiceLabelsJson, &labels) // A service may have none.
	if !project.ReadAsCompose(labels) {
		return seeds.Owner{}, nil
	}

	uid, gid, err := t.Engine.TaskUser(ctx, req, img)
	return seeds.Owner{UID: uid, GID: gid}, err
}
