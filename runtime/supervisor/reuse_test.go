package supervisor

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/containerd/errdefs"
	"golang.org/x/sync/errgroup"
)

// A request is repeated on a new connection only if the supervisor cannot have carried it out.
func TestCallOnIdleConnection(t *testing.T) {
	answer := func(w *wire) { _ = w.writeJSON(frameResponse, response{}) }
	for _, tc := range []struct {
		name        string
		offered     bool
		second      func(*wire) // the supervisor's part in the second call, on the first connection
		connections int32
		lost        bool
	}{
		{"answered", true, func(w *wire) { _, _, _, _ = w.read(); answer(w) }, 1, false},
		{"older supervisor", false, func(w *wire) { _, _, _, _ = w.read() }, 2, false},
		{"closed before", true, nil, 2, false},
		{"closed unread", true, func(w *wire) { newServer(Config{}).awaitRequest(t.Context(), w) }, 2, false},
		{"closed after reading", true, func(w *wire) { _, _, _, _ = w.read() }, 1, true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			l, err := net.ListenUnix("unix", &net.UnixAddr{Name: filepath.Join(t.TempDir(), "s")})
			if err != nil {
				t.Fatal(err)
			}
			defer l.Close()
			var connections atomic.Int32
			ready := make(chan struct{})
			go func() {
				for conn, err := l.AcceptUnix(); err == nil; conn, err = l.AcceptUnix() {
					w := newWire(conn)
					_, _, _, _ = w.read()
					if connections.Add(1) > 1 {
						answer(w)
					} else if _ = w.writeJSON(frameResponse, response{KeepAlive: tc.offered}); tc.second == nil {
						w.close()
						close(ready)
					} else {
						close(ready)
						tc.second(w)
					}
					w.close()
				}
			}()
			c := &client{socket: l.Addr().String(), done: make(chan struct{})}
			defer c.Close()
			if err := c.Signal(t.Context(), "box", 1); err != nil {
				t.Fatal(err)
			}
			<-ready
			err = c.Signal(t.Context(), "box", 1)
			if (err != nil) != tc.lost || tc.lost && !errdefs.IsUnavailable(err) || connections.Load() != tc.connections {
				t.Errorf("%d connections, error %v", connections.Load(), err)
			}
		})
	}
}

// Calls that never pause neither hold up an upgrade nor fail by it, and none is carried out twice.
func TestUpgradeAmongCalls(t *testing.T) {
	e := newEnv(t)
	var over atomic.Bool
	var callers errgroup.Group
	for i := range 4 {
		c := e.config(fmt.Sprint("box", i), "sleep")
		callers.Go(func() (err error) {
			for err == nil && !over.Load() {
				if err = e.sup.Create(e.ctx, c); err == nil {
					err = e.sup.Delete(e.ctx, c.ID)
				}
			}
			return err
		})
	}
	for range 5 {
		e.upgrade()
	}
	over.Store(true)
	e.must(callers.Wait())
}

func TestContainersHaveTheDefaultTimerSlack(t *testing.T) {
	e := newEnv(t)
	slack := func(pid any) string {
		b, _ := os.ReadFile(fmt.Sprintf("/proc/%v/timerslack_ns", pid))
		return strings.TrimSpace(string(b))
	}
	threads := func() []os.DirEntry {
		list, err := os.ReadDir(fmt.Sprintf("/proc/%d/task", e.supervisorPID()))
		e.must(err)
		return list
	}
	for _, thread := range threads() { // whichever executes the next program
		_ = os.WriteFile("/proc/"+thread.Name()+"/timerslack_ns", []byte("900000"), 0)
	}
	e.upgrade()
	c := e.config("box", "sleep")
	if got := slack(e.start(c)); got != "50000" {
		t.Errorf("timer slack of %s ns", got)
	}
}
