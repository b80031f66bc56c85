package volumeservice

import (
	"errors"
	"fmt"
	"os"
	"syscall"

	"skein/agent/engine/files"
	"skein/agent/volumes"
	"skein/runtime"
)

// imageFolders opens the image of a container only once a volume needs its files.
type imageFolders struct {
	rootfs []runtime.Mount
	root   *os.File
}

func imageOf(rootfs []runtime.Mount) *imageFolders { return &imageFolders{rootfs: rootfs} }

func (i *imageFolders) close() {
	if i.root != nil {
		i.root.Close()
	}
}

// folder returns nil if the image has none at that path.
func (i *imageFolders) folder(target string) (*os.File, error) {
	if i.root == nil {
		root, err := files.OpenImage(i.rootfs)
		if err != nil {
			return nil, fmt.Errorf("open the image: %w", err)
		}
		i.root = root
	}

	src, err := files.OpenIn(i.root, target, os.O_RDONLY|syscall.O_DIRECTORY)
	if errors.Is(err, os.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("open %s of the image: %w", target, err)
	}
	return src, nil
}

// withFiles calls f with a folder of the image, unless that is missing or empty.
func (i *imageFolders) withFiles(target string, f func(src *os.File) error) error {
	src, err := i.folder(target)
	if src == nil {
		return err
	}
	defer src.Close()

	if shipsFiles, err := volumes.ShipsFiles(src); err != nil || !shipsFiles {
		return err
	}
	return f(src)
}
