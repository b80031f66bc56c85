package seeds

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"skein/manager/api/project"
)

// draftName is that of a file until it is whole.
const draftName = ".skein-seed"

// folder is written to by tasks, so no link in it may lead outside.
type folder struct{ *os.Root }

func openFolder(path string) (folder, error) {
	root, err := os.OpenRoot(path)
	return folder{root}, err
}

// identity has the time of birth, since the number of an inode is soon used again.
func (f folder) identity() string {
	var st unix.Statx_t
	if unix.Statx(unix.AT_FDCWD, f.Name(), 0, unix.STATX_INO|unix.STATX_BTIME, &st) != nil {
		return ""
	}
	return fmt.Sprint(st.Ino, st.Btime.Sec, st.Btime.Nsec)
}

func (f folder) lacks(name string) bool {
	_, err := f.Lstat(name)
	return errors.Is(err, fs.ErrNotExist)
}

// untouched reports whether a file has one of some digests, and no writes to it are under way. In any doubt it is not.
func (f folder) untouched(name string, digests []string) bool {
	sum, beingWritten := f.inspect(name)
	return sum != "" && !beingWritten && slices.Contains(digests, sum)
}

// inspect returns the digest of a plain file, and "" for anything else or if it cannot be read.
func (f folder) inspect(name string) (sum string, beingWritten bool) {
	st, err := f.Lstat(name)
	if err != nil || !st.Mode().IsRegular() {
		return "", false
	}
	file, err := f.OpenFile(name, os.O_RDONLY|unix.O_NONBLOCK, 0)
	if err != nil {
		return "", false
	}
	defer file.Close()

	// SQLite keeps its newest rows beside the database, which itself may look unchanged.
	beingWritten = !f.lacks(name+"-wal") || !f.lacks(name+"-journal")
	if !beingWritten {
		// The kernel refuses the lease while a running task has the file open for writing.
		_, err := unix.FcntlInt(file.Fd(), unix.F_SETLEASE, unix.F_RDLCK)
		beingWritten = errors.Is(err, unix.EAGAIN)
	}

	content, err := io.ReadAll(io.LimitReader(file, project.MaxFileBytes+1))
	if err != nil {
		return "", false
	}
	return digest(content), beingWritten
}

// put writes a file whole or not at all. It returns fs.ErrExist if something is in its place that has none of the replaceable digests.
func (f folder) put(name string, file File, folderOwner Owner, replaceable []string) error {
	parent := path.Dir(name)
	if err := f.mkdirAllFor(parent, folderOwner); err != nil {
		return err
	}
	if !folderOwner.isRoot() {
		file.UID, file.GID = folderOwner.UID, folderOwner.GID
	}
	// Many images give their folders to the app's user when they first start.
	if st, err := f.Lstat(name); err == nil {
		owner := st.Sys().(*syscall.Stat_t)
		file.UID, file.GID = int(owner.Uid), int(owner.Gid)
	}
	draft := path.Join(parent, draftName)
	_ = f.Remove(draft) // A crash may have left one. If it stays, the write says so.
	defer f.Remove(draft)
	if err := f.write(draft, file); err != nil {
		return err
	}
	// Unlike a rename, a link fails if the name is taken.
	publish := f.Link
	if f.untouched(name, replaceable) {
		publish = f.Rename
	}
	if err := publish(draft, name); err != nil {
		return err
	}
	// A name that a power loss takes back would look as if a task had deleted it.
	dir, err := f.OpenFile(parent, os.O_RDONLY|unix.O_DIRECTORY, 0)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

func (f folder) write(name string, file File) error {
	out, err := f.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	_, err = out.Write(file.Content)
	if err == nil && (file.UID != 0 || file.GID != 0) {
		err = out.Chown(file.UID, file.GID)
	}
	return errors.Join(err, out.Chmod(file.Mode.Perm()), out.Sync(), out.Close())
}
