package rootfs

import (
	"cmp"
	"errors"
	"fmt"
	goruntime "runtime"
	"strconv"
	"strings"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"skein/runtime"
	"skein/runtime/zygote"
)

// maxValue is what fsconfig takes in one string; maxData what mount(2) takes for all options.
const (
	maxValue = 255
	maxData  = 4095
)

// Probe says whether this kernel's overlayfs takes layers one by one. Before 6.5 it keeps every option unread until the filesystem is
// made: a kernel that takes an option which does not exist knows nothing about layers either.
func Probe() (lowerdirAppend bool) {
	fd, err := unix.Fsopen("overlay", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	return unix.FsconfigSetString(fd, "skein-no-such-option", "/") != nil && unix.FsconfigSetString(fd, "lowerdir+", "/") == nil
}

// MountOverlay mounts an overlay without attaching it anywhere: only the returned descriptor reaches it, and the mount is gone when that is
// closed, whoever dies. It takes as many layers as the kernel does (500), however long their paths are. The mount is writable if it has an
// upper directory, whatever its options say: mount points may still have to be made inside. lowerdirAppend is what Probe said.
func MountOverlay(m runtime.Mount, lowerdirAppend bool) (int, error) {
	o := parseOptions(m.Options)
	if m.Type != "overlay" || o.bind {
		return -1, fmt.Errorf("mount of type %q is no overlay: %w", m.Type, errdefs.ErrInvalidArgument)
	}
	if err := CheckUpper(m.Options); err != nil {
		return -1, err
	}

	defer allowRemount(o.data)
	o.set &^= unix.MOUNT_ATTR_RDONLY
	source := cmp.Or(m.Source, "overlay")
	if list, fits := overlayOptions(o.data, lowerdirAppend); fits {
		return overlayByHandle(source, list, o.set)
	}
	fd := -1
	err := onOwnThread(func() (err error) {
		fd, err = overlayByLinks(source, o)
		return err
	})
	return fd, err
}

// overlayOptions are the options as fsconfig takes them; false when a value is too long for it.
func overlayOptions(data []option, lowerdirAppend bool) (list []option, fits bool) {
	fits = true
	for _, kv := range data {
		if kv.key == "lowerdir" && lowerdirAppend {
			for _, l := range strings.Split(kv.value, ":") {
				list = append(list, option{key: "lowerdir+", value: l})
				fits = fits && len(l) <= maxValue
			}
			continue
		}
		list = append(list, kv)
		fits = fits && len(kv.value) <= maxValue
	}
	return list, fits
}

func overlayByHandle(source string, list []option, attrs uint64) (int, error) {
	f, err := unix.Fsopen("overlay", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return -1, failure("fsopen overlay", err)
	}
	defer unix.Close(f)
	if err := unix.FsconfigSetString(f, "source", source); err != nil {
		return -1, failure("fsconfig source", err)
	}
	for _, kv := range list {
		if err := kv.configure(f); err != nil {
			return -1, failure("fsconfig overlay "+kv.key, err)
		}
	}
	if err := unix.FsconfigCreate(f); err != nil {
		return -1, failure("create overlay", err)
	}
	fd, err := unix.Fsmount(f, unix.FSMOUNT_CLOEXEC, int(attrs))
	if err != nil {
		return -1, failure("fsmount overlay", err)
	}
	return fd, nil
}

// overlayByLinks mounts the overlay by mount(2), whose options fit into a page because every directory gets a link with a short name. That
// call attaches what it mounts, so the calling thread leaves the process's mount namespace for good, and the mount is cloned out of the new one.
func overlayByLinks(source string, o options) (int, error) {
	if err := leaveMounts(); err != nil {
		return -1, err
	}
	links, err := tmpfs()
	if err != nil {
		return -1, err
	}
	defer unix.Close(links)
	data, err := linkDirs(links, o.data)
	if err != nil {
		return -1, err
	}
	if len(data) > maxData {
		return -1, fmt.Errorf("overlay: its options need %d bytes, the kernel takes %d: use an image of fewer layers: %w", len(data), maxData, errdefs.ErrInvalidArgument)
	}
	if err := unix.Fchdir(links); err != nil {
		return -1, failure("chdir to the links", err)
	}
	const at = "0" // a directory that is there for sure; the overlay has its own mount of it
	if err := unix.Mount(source, at, "overlay", 0, data); err != nil {
		return -1, failure("mount overlay", err)
	}
	fd, err := unix.OpenTree(unix.AT_FDCWD, at, CloneTree)
	if err != nil {
		return -1, failure("clone overlay", err)
	}
	// The namespace ends a moment after the thread: until then it would hold the upper directory.
	err = unix.Unmount(at, unix.MNT_DETACH)
	if err == nil && o.set|o.clr != 0 {
		err = unix.MountSetattr(fd, "", unix.AT_EMPTY_PATH, &unix.MountAttr{Attr_set: o.set, Attr_clr: o.clr})
	}
	if err != nil {
		unix.Close(fd)
		return -1, failure("detach overlay", err)
	}
	return fd, nil
}

// leaveMounts gives the calling thread a mount namespace of its own. Nothing that is mounted there shows outside, but what the host unmounts
// goes there too.
func leaveMounts() error {
	if err := unix.Unshare(unix.CLONE_NEWNS); err != nil {
		return failure("unshare mount namespace", err)
	}
	if err := unix.Mount("", "/", "", unix.MS_SLAVE|unix.MS_REC, ""); err != nil {
		return failure("make mounts slaves", err)
	}
	return nil
}

// linkDirs makes a link in dir to each directory that the options name, "0", "1" and so on, and returns the options with these names.
func linkDirs(dir int, options []option) (string, error) {
	var data []string
	n := 0
	for _, kv := range options {
		switch {
		case kv.flag:
			data = append(data, kv.key)
			continue
		case kv.key == "lowerdir" || kv.key == "upperdir" || kv.key == "workdir":
			names := strings.Split(kv.value, ":")
			for i, target := range names {
				names[i] = strconv.Itoa(n)
				n++
				if err := unix.Symlinkat(target, dir, names[i]); err != nil {
					return "", failure("link to "+target, err)
				}
			}
			kv.value = strings.Join(names, ":")
		}
		data = append(data, kv.key+"="+kv.value)
	}
	return strings.Join(data, ","), nil
}

// tmpfs makes an empty filesystem that is attached nowhere.
func tmpfs() (int, error) {
	f, err := unix.Fsopen("tmpfs", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return -1, failure("fsopen tmpfs", err)
	}
	defer unix.Close(f)
	if err := errors.Join(unix.FsconfigSetString(f, "mode", "700"), unix.FsconfigCreate(f)); err != nil {
		return -1, failure("create tmpfs", err)
	}
	fd, err := unix.Fsmount(f, unix.FSMOUNT_CLOEXEC, 0)
	if err != nil {
		return -1, failure("fsmount tmpfs", err)
	}
	return fd, nil
}

// onOwnThread calls f on a thread that ends afterwards, whatever f changed about it.
func onOwnThread(f func() error) error {
	done := make(chan error, 1)
	go func() {
		goruntime.LockOSThread() // for good: the thread ends with this function
		if unix.Gettid() == unix.Getpid() {
			// The main thread never ends, and /proc shows its namespaces as the process's. While it is locked here, f gets another.
			defer goruntime.UnlockOSThread()
			done <- onOwnThread(f)
			return
		}
		done <- f()
	}()
	return <-done
}

// failure is an error as the child would report it.
func failure(op string, err error) error {
	if errno, ok := errors.AsType[unix.Errno](err); ok {
		return &zygote.Failure{Op: op, Errno: errno}
	}
	return fmt.Errorf("%s: %w", op, err)
}
