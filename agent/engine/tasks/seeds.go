package tasks

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"strconv"

	"github.com/moby/moby/api/types/mount"

	"skein/agent/engine/tasks/seeds"
	"skein/manager/api/project"
	"skein/manager/api/volume"
)

// Writes tells the project's files from what tasks write; agent/engine/volumeservice implements it.
type Writes interface {
	// ExpectSeeds says that a folder is going to get files of the project.
	ExpectSeeds(folder string)
	// CopySeeds runs fill, which puts these files there.
	CopySeeds(folder string, files map[string][]byte, fill func() error) error
	// MarkWritten says that a folder is one for data, whatever it has.
	MarkWritten(folder string)
	// IsUnpacked reports whether a restore or a move has made a folder.
	IsUnpacked(folder string) bool
}

// announceSeeds says which of the task's folders get files of the project, before the cluster hears of them.
func (t *controller) announceSeeds(mounts []mount.Mount) {
	seeded := map[string]bool{}
	for _, f := range t.referencedFiles() {
		if target, _, isSeed := project.ParseSeedTarget(f.Target); isSeed {
			seeded[target] = true
		}
	}
	for _, m := range mounts {
		folder := volume.DataBind(m)
		if folder == "" {
			continue
		}
		if seeded[path.Clean(m.Target)] {
			t.Writes.ExpectSeeds(folder)
		} else {
			t.Writes.MarkWritten(folder)
		}
	}
}

// copySeeds copies the project's files into the task's writable mounts. It runs just before the start: while the task is prepared, its
// predecessor still reads the old ones.
func (t *controller) copySeeds(ctx context.Context, mounts []mount.Mount) error {
	for _, m := range mounts {
		files, err := t.seedsOf(m)
		if err != nil {
			return err
		}
		if len(files) == 0 {
			continue
		}
		folder := t.writableFolder(m)
		if folder == "" {
			continue
		}
		withheld, err := t.syncSeeds(folder, files)
		if err == nil && len(withheld) > 0 && t.Data != nil {
			withheld, err = t.resolveConflicts(ctx, m, files, withheld)
		}
		if err != nil {
			return fmt.Errorf("copy the project's files to %s: %w", folder, err)
		}
		if len(withheld) > 0 {
			t.Logger.Warn("files that this node has not written are not replaced by the project's: to get those, delete them and restart the service",
				"service", t.a.ServiceName, "folder", folder, "files", withheld)
		}
	}
	return nil
}

func (t *controller) syncSeeds(folder string, files map[string]seeds.File) (withheld []string, err error) {
	contents := map[string][]byte{}
	for name, file := range files {
		contents[name] = file.Content
	}
	err = t.Writes.CopySeeds(folder, contents, func() (err error) {
		withheld, err = t.Seeds.Sync(folder, files, t.Writes.IsUnpacked(folder))
		return err
	})
	return withheld, err
}

// writableFolder is empty for a mount that the task could not write to itself. Its user may have no right to.
func (t *controller) writableFolder(m mount.Mount) string {
	wholeVolume := volume.IsLocal(m) && m.Source != "" && (m.VolumeOptions == nil || m.VolumeOptions.Subpath == "")
	if wholeVolume && !m.ReadOnly {
		return t.VolumePath(m.Source)
	}
	return volume.DataBind(m)
}

func (t *controller) seedsOf(m mount.Mount) (map[string]seeds.File, error) {
	files := map[string]seeds.File{}
	for _, f := range t.referencedFiles() {
		folder, name, isSeed := project.ParseSeedTarget(f.Target)
		if !isSeed || folder != path.Clean(m.Target) {
			continue
		}
		content, err := f.Content()
		uid, badUID := strconv.Atoi(cmp.Or(f.UID, "0"))
		gid, badGID := strconv.Atoi(cmp.Or(f.GID, "0"))
		if err := errors.Join(err, badUID, badGID); err != nil {
			return nil, err
		}
		files[name] = seeds.File{Mode: f.Mode, UID: uid, GID: gid, Content: content}
	}
	return files, nil
}
