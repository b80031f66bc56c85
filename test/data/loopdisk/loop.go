package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

func lock(dir string) (unlock func(), _ error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	return func() { f.Close() }, unix.Flock(int(f.Fd()), unix.LOCK_EX)
}

// device makes the file of a device that may be newer than this container's /dev.
func device(path string, mode uint32, major, minor int) (string, error) {
	if err := unix.Mknod(path, mode|0o600, int(unix.Mkdev(uint32(major), uint32(minor)))); err != nil && !errors.Is(err, fs.ErrExist) {
		return "", fmt.Errorf("make %s: %w", path, err)
	}
	return path, nil
}

func loopPath(number int) (string, error) {
	return device(fmt.Sprint("/dev/loop", number), unix.S_IFBLK, 7, number)
}

func with(path string, err error, f func(fd int) error) error {
	if err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	defer file.Close()
	return f(int(file.Fd()))
}

// attach binds a loop device to an image. Loop devices belong to the whole machine, so another test may take the free one first.
func attach(image string) (number int, err error) {
	const attempts = 10
	for range attempts {
		number, err = attachToFreeDevice(image)
		if !errors.Is(err, unix.EBUSY) {
			break
		}
	}
	return number, err
}

func attachToFreeDevice(image string) (number int, _ error) {
	control, err := device("/dev/loop-control", unix.S_IFCHR, 10, 237)
	err = with(control, err, func(fd int) (err error) {
		number, err = unix.IoctlRetInt(fd, unix.LOOP_CTL_GET_FREE)
		return err
	})
	err = with(image, err, func(file int) error {
		path, err := loopPath(number)
		return with(path, err, func(fd int) error { return unix.IoctlLoopConfigure(fd, &unix.LoopConfig{Fd: uint32(file)}) })
	})
	return number, err
}

// withLoop calls f if a loop device has an image.
func withLoop(number int, image string, f func(fd int, state *unix.LoopInfo64) error) error {
	file, err := os.Stat(image)
	if err != nil {
		return err
	}
	path, err := loopPath(number)
	return with(path, err, func(fd int) error {
		state, err := unix.IoctlLoopGetStatus64(fd)
		if errors.Is(err, unix.ENXIO) || err == nil && state.Inode != file.Sys().(*syscall.Stat_t).Ino {
			return nil
		}
		if err != nil {
			return err
		}
		return f(fd, state)
	})
}

// cut moves a device beyond the end of its image, where nothing can be read or written. It is freed when nobody has it open.
func cut(fd int, state *unix.LoopInfo64) error {
	state.Offset, state.Flags = 1<<50, state.Flags|unix.LO_FLAGS_AUTOCLEAR
	return unix.IoctlLoopSetStatus64(fd, state)
}
