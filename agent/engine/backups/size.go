package backups

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// blockSize is what file systems commonly round a file up to.
const blockSize = 4096

// unpackedSize returns the bytes that the regular files below a directory need when they are restored. Holes need none, and a file with
// several names counts once. Nothing may write to the directory meanwhile.
func unpackedSize(dir string) (int64, error) {
	var total int64
	linked := map[uint64]bool{} // by inode
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return err
		}
		var st unix.Stat_t
		if err := unix.Lstat(path, &st); err != nil {
			return &fs.PathError{Op: "lstat", Path: path, Err: err}
		}
		if linked[st.Ino] {
			return nil
		}
		if st.Nlink > 1 {
			linked[st.Ino] = true
		}
		size := st.Size
		// A file may also have few blocks because its file system compresses it, so the blocks themselves are not the answer.
		if st.Blocks*512 < size {
			size, err = sizeWithoutHoles(path)
		}
		total += (size + blockSize - 1) / blockSize * blockSize
		return err
	})
	return total, err
}

func sizeWithoutHoles(path string) (int64, error) {
	file, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	var size, hole int64
	for {
		data, err := file.Seek(hole, unix.SEEK_DATA)
		if errors.Is(err, unix.ENXIO) {
			return size, nil
		}
		if err != nil {
			return 0, err
		}
		if hole, err = file.Seek(data, unix.SEEK_HOLE); err != nil {
			return 0, err
		}
		size += hole - data
	}
}
