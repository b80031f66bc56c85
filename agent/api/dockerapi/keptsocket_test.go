package dockerapi_test

import (
	"context"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"golang.org/x/sys/unix"

	"skein/agent/api/dockerapi"
)

// fdStore keeps descriptors in the test's process.
type fdStore map[string]int

func (s fdStore) StoreFD(_ context.Context, name string, fd int) (err error) {
	s[name], err = unix.Dup(fd)
	return err
}

func (s fdStore) LoadFDs(_ context.Context, prefix string) (map[string]int, error) {
	out := map[string]int{}
	for name, fd := range maps.All(s) {
		if strings.HasPrefix(name, prefix) {
			out[name], _ = unix.Dup(fd)
		}
	}
	return out, nil
}

func (s fdStore) ReleaseFD(_ context.Context, name string) error {
	fd, ok := s[name]
	if !ok {
		return errdefs.ErrNotFound
	}
	delete(s, name)
	return unix.Close(fd)
}

// TestListenKept: who holds on to the socket itself, as a container with a mount does, reaches the next daemon.
func TestListenKept(t *testing.T) {
	path := filepath.Join(t.TempDir(), "run", "s")
	store := fdStore{}
	t.Cleanup(func() {
		for name := range store {
			_ = store.ReleaseFD(t.Context(), name)
		}
	})
	listen := func() net.Listener {
		t.Helper()
		l, err := dockerapi.ListenKept(context.Background(), store, path, "")
		if err != nil {
			t.Fatal(err)
		}
		return l
	}
	reaches := func(l net.Listener, from string) {
		t.Helper()
		c, err := net.Dial("unix", from)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		got, err := l.Accept()
		if err != nil {
			t.Fatal(err)
		}
		got.Close()
	}
	first := listen()
	mounted := filepath.Join(t.TempDir(), "mounted")
	if err := os.Link(path, mounted); err != nil {
		t.Fatal(err)
	}
	reaches(first, mounted)
	first.Close()
	if _, err := net.Dial("unix", path); err == nil {
		t.Error("somebody answers at the path of a daemon that ended")
	}
	second := listen()
	reaches(second, mounted)
	reaches(second, path)

	third := listen() // after a kill: nothing was closed
	reaches(third, mounted)
	second.Close()
	if err := os.Remove(path + ".stopped"); err != nil {
		t.Fatal(err)
	}
	fourth := listen() // the path was deleted
	defer fourth.Close()
	reaches(fourth, path)
	if len(store) != 1 {
		t.Errorf("%d sockets are kept", len(store))
	}
	if st, err := os.Stat(path); err != nil || st.Mode().Perm() != 0o660 {
		t.Errorf("%v, %v", st.Mode(), err)
	}
}
