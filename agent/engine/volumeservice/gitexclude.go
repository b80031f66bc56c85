package volumeservice

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	timePattern = "[0-9][0-9][0-9][0-9][0-9][0-9][0-9][0-9]-[0-9][0-9][0-9][0-9][0-9][0-9]"
	// sparePatterns match what a node puts beside a folder. A .gitignore that lists the folder matches none of it.
	sparePatterns = "*.before-" + timePattern + "*\n*.restored-" + timePattern + "*\n.skein-scratch-*\n"
	// maxExcludeSize bounds what is read of a file that a task may have written.
	maxExcludeSize = 1 << 20
)

// hideSparesFromGit is called before a spare appears in a directory. Getting the data back matters more, so a failure is only logged.
func (s folderStorage) hideSparesFromGit(parent string) {
	for dir := withoutLinks(parent); dir != "/"; dir = filepath.Dir(dir) {
		gitDir := filepath.Join(dir, ".git")
		if !s.Has(gitDir) {
			continue
		}
		if err := excludeSpares(gitDir); err != nil {
			s.log.Warn("Git does not ignore the spares of folders in this checkout: add *.before-* and *.restored-* to .gitignore", "checkout", dir, "err", err)
		}
		return
	}
}

// excludeSpares adds sparePatterns to info/exclude, once.
func excludeSpares(gitDir string) error {
	file, err := openExclude(gitDir)
	if err != nil {
		return fmt.Errorf("open %s/info/exclude: %w", gitDir, err)
	}
	defer file.Close()

	var st unix.Stat_t
	if err := unix.Fstat(int(file.Fd()), &st); err != nil {
		return err
	}
	if st.Mode&unix.S_IFMT != unix.S_IFREG || st.Nlink != 1 {
		return fmt.Errorf("%s is a hard link, or no regular file", file.Name())
	}

	present, err := io.ReadAll(io.LimitReader(file, maxExcludeSize))
	if err != nil || strings.Contains(string(present), sparePatterns) {
		return err
	}
	if _, err := file.WriteString("\n# Spares of project folders, made by Skein\n" + sparePatterns); err != nil {
		return err
	}
	return file.Sync()
}

// openExclude follows no link, because tasks may write to the checkout. What it creates belongs to the owner of gitDir.
func openExclude(gitDir string) (*os.File, error) {
	const (
		dirFlags  = unix.O_DIRECTORY | unix.O_NOFOLLOW | unix.O_CLOEXEC
		fileFlags = unix.O_RDWR | unix.O_APPEND | unix.O_NONBLOCK | unix.O_NOFOLLOW | unix.O_CLOEXEC
	)
	git, err := unix.Open(gitDir, dirFlags, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(git)
	var owner unix.Stat_t
	if err := unix.Fstat(git, &owner); err != nil {
		return nil, err
	}

	isNewDir := unix.Mkdirat(git, "info", 0o755) == nil
	info, err := unix.Openat(git, "info", dirFlags, 0)
	if err != nil {
		return nil, err
	}
	defer unix.Close(info)
	if isNewDir {
		if err := unix.Fchown(info, int(owner.Uid), int(owner.Gid)); err != nil {
			return nil, err
		}
	}

	fd, err := unix.Openat(info, "exclude", fileFlags, 0)
	isNewFile := errors.Is(err, unix.ENOENT)
	if isNewFile {
		fd, err = unix.Openat(info, "exclude", fileFlags|unix.O_CREAT|unix.O_EXCL, 0o644)
	}
	if err != nil {
		return nil, err
	}
	file := os.NewFile(uintptr(fd), filepath.Join(gitDir, "info", "exclude"))
	if isNewFile {
		if err := file.Chown(int(owner.Uid), int(owner.Gid)); err != nil {
			return nil, errors.Join(err, file.Close())
		}
	}
	return file, nil
}
