package link

import (
	"errors"
	"sync"

	"golang.org/x/sys/unix"
)

// The kernel caches an entry "ipv4" below /proc/sys/net for each namespace that was looked at, and every later lookup walks all of them.
// New namespaces are therefore set up through a procfs of our own, which is dropped with its entries after so many.
const namespacesPerProcfs = 64

var procfs struct {
	sync.Mutex
	fd, left int
}

// SysctlOnce is Sysctl for a namespace whose settings nobody will read again. No audit sees it.
func (n *NS) SysctlOnce(kv map[string]string) error {
	root, err := openProcfs()
	if err != nil { // this process may not mount one
		return n.Sysctl(kv)
	}
	defer unix.Close(root)
	return n.Do(func() error { return writeSysctls(root, "sys/net/", kv) })
}

func openProcfs() (int, error) {
	procfs.Lock()
	defer procfs.Unlock()
	if procfs.left == 0 {
		fs, err := unix.Fsopen("proc", unix.FSOPEN_CLOEXEC)
		if err != nil {
			return -1, err
		}
		if err = unix.FsconfigCreate(fs); err == nil {
			procfs.fd, err = unix.Fsmount(fs, unix.FSMOUNT_CLOEXEC, 0)
		}
		if err = errors.Join(err, unix.Close(fs)); err != nil {
			return -1, err
		}
		procfs.left = namespacesPerProcfs
	}
	if procfs.left--; procfs.left == 0 {
		return procfs.fd, nil // its last user closes it
	}
	return unix.FcntlInt(uintptr(procfs.fd), unix.F_DUPFD_CLOEXEC, 3)
}
