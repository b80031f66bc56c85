package volumes

import (
	"errors"
	"fmt"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// PopulateSubpath copies src into a directory of a volume, if that is empty. No container may have the volume mounted.
func (s *Store) PopulateSubpath(name, subpath string, src *os.File) error {
	root, err := os.OpenRoot(s.Path(name))
	if err != nil {
		return fmt.Errorf("read volume %s: %w", name, err)
	}
	defer root.Close()
	dir, err := root.OpenFile(subpath, unix.O_DIRECTORY, 0)
	if err != nil {
		return nil // a file needs no content, and the mount reports a path that is missing or leads outside
	}
	defer dir.Close()
	if _, err = dir.Readdirnames(1); errors.Is(err, io.EOF) {
		err = errors.Join(copyDir(dir, src, 0), unix.Syncfs(int(dir.Fd())))
	}
	if err != nil {
		return fmt.Errorf("fill %s of volume %s from the image: %w", subpath, name, err)
	}
	return nil
}
