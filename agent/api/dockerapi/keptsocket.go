package dockerapi

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"strings"
	"sync"
	"syscall"
)

// FDStore keeps descriptors while there is no daemon (runtime.Supervisor).
type FDStore interface {
	StoreFD(ctx context.Context, name string, fd int) error
	LoadFDs(ctx context.Context, prefix string) (map[string]int, error)
	ReleaseFD(ctx context.Context, name string) error
}

const (
	apiSocket   = "api/"     // begins the names of our sockets in the store
	whileClosed = ".stopped" // is added to the path while there is no daemon
)

// ListenKept is ListenUnix with a socket that outlives the daemon: containers that have it mounted (proxies, monitoring) reach the next daemon by it.
// Between two daemons its path is another, so that people are told at once that nobody answers.
func ListenKept(ctx context.Context, store FDStore, path, group string) (net.Listener, error) {
	kept, err := store.LoadFDs(ctx, apiSocket)
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", path, err)
	}
	var found net.Listener
	for name, fd := range kept {
		f := os.NewFile(uintptr(fd), name)
		if err == nil && found == nil && putBack(path, name) {
			found, err = net.FileListener(f)
		} else { // its path is gone, and so is everybody's way to it
			err = errors.Join(err, store.ReleaseFD(ctx, name))
		}
		f.Close()
	}
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", path, err)
	}
	if l, ok := found.(*net.UnixListener); ok {
		if err := setRights(path, group); err != nil {
			l.Close()
			return nil, fmt.Errorf("listen on %s: %w", path, err)
		}
		return &keptListener{UnixListener: l, path: path}, nil
	}
	l, err := ListenUnix(path, group)
	if err != nil {
		return nil, err
	}
	u := l.(*unixListener).UnixListener
	if err := keep(ctx, store, path, u); err != nil {
		l.Close()
		return nil, fmt.Errorf("listen on %s: %w", path, err)
	}
	return &keptListener{UnixListener: u, path: path}, nil
}

func keep(ctx context.Context, store FDStore, path string, l *net.UnixListener) error {
	name, err := socketName(path)
	if err != nil {
		return err
	}
	raw, err := l.SyscallConn()
	if err != nil {
		return err
	}
	var stored error
	if err := raw.Control(func(fd uintptr) { stored = store.StoreFD(ctx, name, int(fd)) }); err != nil {
		return err
	}
	return stored
}

// socketName is what the socket at a path is called in the store. The inode tells whether the path is still that socket's.
func socketName(path string) (string, error) {
	st, err := os.Lstat(path)
	if err != nil {
		return "", err
	}
	return fmt.Sprintf("%s%d%s", apiSocket, st.Sys().(*syscall.Stat_t).Ino, path), nil
}

// putBack gives the socket called name its path again, and reports whether it has it.
func putBack(path, name string) bool {
	if !strings.HasSuffix(name, path) {
		return false
	}
	if n, err := socketName(path + whileClosed); err == nil && n == name+whileClosed {
		return os.Rename(path+whileClosed, path) == nil
	}
	n, err := socketName(path)
	return err == nil && n == name
}

// keptListener takes the socket's path away when it is closed.
type keptListener struct {
	*net.UnixListener
	path string
	once sync.Once
}

func (l *keptListener) Close() error {
	var err error
	l.once.Do(func() {
		if err = os.Rename(l.path, l.path+whileClosed); errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	})
	return errors.Join(l.UnixListener.Close(), err)
}
