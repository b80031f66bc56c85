package lazysnap

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/containerd/containerd/v2/core/mount"
	"github.com/containerd/containerd/v2/core/snapshots"
	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"
)

// infoFile describes the snapshot in a leftover directory. One without it is garbage.
const infoFile = "info.json"

// RecordLeftovers takes over the root filesystems that an older daemon left in dir when it crashed, and deletes the rest of dir. Such
// daemons told the databases of a container with --rm only after some seconds. The containers may still run.
func RecordLeftovers(ctx context.Context, in snapshots.Snapshotter, dir string) error {
	entries, err := os.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, e := range entries {
		path := filepath.Join(dir, e.Name())
		content, err := os.ReadFile(filepath.Join(path, infoFile))
		var info snapshots.Info
		if !e.IsDir() || err != nil || json.Unmarshal(content, &info) != nil || info.Name == "" || info.Parent == "" {
			continue // a link to a snapshot that was recorded, or half made, or half removed
		}
		if err := record(ctx, in, path, info); err != nil && !errdefs.IsNotFound(err) {
			return fmt.Errorf("record snapshot %s: %w", info.Name, err)
		}
	}
	_ = os.RemoveAll(dir) // a file that a container made immutable must not keep the daemon from starting
	return nil
}

// record has the snapshotter make an empty snapshot, and exchanges its directory with dir. An overlay that is mounted does not notice.
// It can be repeated after a crash at any step.
func record(ctx context.Context, in snapshots.Snapshotter, dir string, info snapshots.Info) error {
	mounts, err := in.Prepare(ctx, info.Name, info.Parent, snapshots.WithLabels(info.Labels))
	if errdefs.IsAlreadyExists(err) {
		mounts, err = in.Mounts(ctx, info.Name)
	}
	if err != nil {
		return err
	}
	work := workDir(mounts[0])
	// Overlayfs makes this directory: a version of Skein that knows no leftovers has started the container anew, and its files count.
	if _, err := os.Lstat(filepath.Join(work, "work")); err == nil || work == "" {
		return nil
	}
	empty := filepath.Dir(work)
	if err := unix.Renameat2(unix.AT_FDCWD, dir, unix.AT_FDCWD, empty, unix.RENAME_EXCHANGE); err != nil {
		return &os.LinkError{Op: "exchange", Old: dir, New: empty, Err: err}
	}
	return nil
}

func workDir(m mount.Mount) string {
	for _, o := range m.Options {
		if dir, ok := strings.CutPrefix(o, "workdir="); ok {
			return dir
		}
	}
	return ""
}
