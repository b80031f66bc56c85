package spool

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"skein/manager/api/backup"
)

const (
	filePrefix = "body-"
	// keptInodes is well above the number at which a node reports a full disk.
	keptInodes = 1024
)

type diskSpace struct {
	size, free  int64
	lacksInodes bool
	isInMemory  bool
}

// measureDisk makes the directory if it is missing.
func measureDisk(dir string) (diskSpace, error) {
	var fs unix.Statfs_t
	err := unix.Statfs(dir, &fs)
	if errors.Is(err, unix.ENOENT) {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return diskSpace{}, err
		}
		err = unix.Statfs(dir, &fs)
	}
	if err != nil {
		return diskSpace{}, fmt.Errorf("free space of %s: %w", dir, err)
	}

	return diskSpace{
		size: int64(fs.Blocks) * int64(fs.Bsize),
		free: int64(fs.Bavail) * int64(fs.Bsize),
		// File systems that allocate inodes on demand report a total of zero.
		lacksInodes: fs.Files > 0 && fs.Ffree < keptInodes,
		isInMemory:  uint32(fs.Type) == unix.TMPFS_MAGIC || uint32(fs.Type) == unix.RAMFS_MAGIC,
	}, nil
}

// beyondReserve is negative on a disk that has less free space than it should keep.
func (s *Spool) beyondReserve(space diskSpace) int64 {
	return space.free - backup.KeptFree(space.size, s.cfg.Reserve)
}

// usableSpace returns the free bytes that bodies may take. It fails for a body that would not even fit on the empty disk.
func (s *Spool) usableSpace(bodySize int64) (int64, error) {
	space, err := s.measure(s.cfg.Dir)
	if err != nil {
		return 0, err
	}

	kept := backup.KeptFree(space.size, s.cfg.Reserve)
	switch {
	case bodySize > shareOf(min(s.cfg.Disk, space.size-kept)):
		return 0, ErrTooLarge
	case space.lacksInodes:
		return 0, ErrNoRoom
	}
	return s.beyondReserve(space), nil
}

// diskLimit shrinks with the free space, so that one service cannot take all that is left of a tight disk.
func (s *Spool) diskLimit(usable int64) int64 {
	return min(s.cfg.Disk, s.disk.used()+usable)
}

func (s *Spool) checkAnnounced(service string, size int64) error {
	usable, err := s.usableSpace(size)
	if err != nil {
		return err
	}
	if size > s.disk.room(service, s.diskLimit(usable)) {
		return ErrNoRoom
	}
	return nil
}

// appendToFile looks at the free space each time, since other programs write to the disk too.
func (b *Body) appendToFile(p []byte) error {
	s := b.spool
	amount := int64(len(p))

	// Each earlier write is either in this sum, or done before the disk is measured. So no lock is held while the disk is slow.
	writing := s.writing.Add(amount)
	defer s.writing.Add(-amount)

	usable, err := s.usableSpace(b.onDisk + amount)
	if err != nil {
		return err
	}
	if writing > usable || !s.disk.take(b.service, amount, s.diskLimit(usable)) {
		return ErrNoRoom
	}
	b.onDisk += amount

	if b.file == nil {
		if b.file, err = s.newFile(b.service); err != nil {
			return err
		}
	}
	_, err = b.file.Write(p)
	return err
}

func (s *Spool) newFile(service string) (*os.File, error) {
	if !s.files.take(service, 1, s.cfg.Files) {
		return nil, ErrNoRoom
	}

	file, err := createUnlinked(s.cfg.Dir)
	if err != nil {
		s.files.giveBack(service, 1)
	}
	return file, err
}

// createUnlinked works on any file system, unlike O_TMPFILE. A crash between its two steps leaves an empty file for sweep.
func createUnlinked(dir string) (*os.File, error) {
	file, err := os.CreateTemp(dir, filePrefix)
	if err != nil {
		return nil, err
	}
	if err := os.Remove(file.Name()); err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

// sweep ignores errors: the files are empty, and the next start tries again.
func (s *Spool) sweep() {
	entries, _ := os.ReadDir(s.cfg.Dir)
	for _, entry := range entries {
		if strings.HasPrefix(entry.Name(), filePrefix) {
			_ = os.Remove(filepath.Join(s.cfg.Dir, entry.Name()))
		}
	}
}
