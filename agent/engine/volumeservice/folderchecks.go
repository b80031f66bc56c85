package volumeservice

import (
	"io/fs"
	"os"
	"path/filepath"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/volume"
	"skein/runtime/errkind"
)

// What keeps Skein from touching a project folder.

// resolve returns the path of a folder without symbolic links. It follows those of the machine's owner, such as /srv to another disk, and
// refuses one that lies where a task can write.
func (s folderStorage) resolve(name string) (string, error) {
	if volume.DataBind(mount.Mount{Type: mount.TypeBind, Source: name}) != name {
		return "", errkind.Invalid(`%.200q cannot be a project folder: see "skein volume ls --cluster"`, name)
	}
	for part := name; part != "/"; part = filepath.Dir(part) {
		if !isLink(part) {
			continue
		}
		for _, bind := range s.table.Paths() {
			if isWithin(withoutLinks(filepath.Dir(part)), withoutLinks(bind)) {
				return "", errkind.Conflict("%s is a symbolic link in %s, which tasks write to, so it is not followed: mount the folder by its real path", part, bind)
			}
		}
	}
	return withoutLinks(name), nil
}

func isLink(path string) bool {
	st, err := os.Lstat(path)
	return err == nil && st.Mode()&fs.ModeSymlink != 0
}

// withoutLinks returns a path that leads nowhere as it is.
func withoutLinks(path string) string {
	if resolved, err := filepath.EvalSymlinks(path); err == nil {
		return resolved
	}
	return path
}

func (s folderStorage) checkMovable(name string) error { return s.checkRenamable(name) }

func (s folderStorage) checkRenamable(name string) error {
	dir, err := s.resolve(name)
	if err != nil || !s.Has(name) {
		return err
	}
	empty, err := s.Empty(name)
	if err != nil {
		return err
	}
	if !empty && !s.isRecorded(name) {
		return foreignFilesError(name)
	}
	if why := s.whyFixed(name, dir); why != "" {
		return fixedFolderError(name, why)
	}
	return nil
}

func fixedFolderError(name, why string) error {
	return errkind.Conflict(`folder %s %s, so Skein neither moves nor replaces it: copy its files yourself ("skein backup restore --as NAME" puts a backup into a new volume)`, name, why)
}

func foreignFilesError(name string) error {
	return errkind.Conflict("%s has files on this node that are not recorded as this volume. If the nodes share a file system, as in a development cluster, "+
		"these are the live data: leave them, and use a named volume for data that must move. Otherwise move them away, or name another node", name)
}

// whyFixed says why there is more to a folder than the data of one volume, "" if there is not. dir is its path without links.
func (s folderStorage) whyFixed(name, dir string) string {
	if isLink(name) {
		return "is a symbolic link"
	}
	for _, m := range mountsOf("thread-self") {
		if m.Mountpoint == dir {
			return "is a mount point"
		}
		if isWithin(m.Mountpoint, dir) {
			return "contains the mount point " + m.Mountpoint
		}
	}
	if isWithin(withoutLinks(s.scratch.Dir()), dir) {
		return "contains Skein's state directory"
	}

	// Nobody works in a spare. The backup of a checkout has its .git, and must come back after the machine is lost.
	if _, _, isSpare := volume.ParseKeptName(name); isSpare {
		return ""
	}
	checkout := findCheckout(dir, checkoutDepth)
	if checkout == dir {
		return "is a Git checkout"
	}
	if checkout != "" {
		return "contains the Git checkout " + checkout
	}
	return ""
}

// checkoutDepth is how many levels below a folder a checkout is looked for. A switch asks while the app is down, and a walk through all
// uploads would take minutes. A deeper one is still not deleted: it stays in the spare.
const checkoutDepth = 2

// findCheckout returns a directory with a ".git" in it, "" if it finds none.
func findCheckout(dir string, depth int) string {
	if _, err := os.Lstat(filepath.Join(dir, ".git")); err == nil {
		return dir
	}
	if depth == 0 {
		return ""
	}
	entries, _ := os.ReadDir(dir) // A damaged folder is the one that most needs a restore.
	for _, entry := range entries {
		if !entry.IsDir() {
			continue
		}
		if found := findCheckout(filepath.Join(dir, entry.Name()), depth-1); found != "" {
			return found
		}
	}
	return ""
}
