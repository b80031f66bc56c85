package supervisor

import (
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"skein/runtime"
)

func TestWhoWaitsForASlowClient(t *testing.T) {
	for _, c := range []struct {
		name, execID string
		ended        bool // the process has
		chunks       int
		dropped      bool
		waits        bool
	}{
		{name: "a container drops it", chunks: queuedChunks + 1, dropped: true},
		{name: "an exec waits", execID: "x", chunks: queuedChunks + 1, waits: true},
		{name: "the rest is set aside", execID: "x", ended: true, chunks: queuedChunks + restLimit/maxChunk},
		{name: "a background process writes too much", execID: "x", ended: true, chunks: queuedChunks + restLimit/maxChunk + 1, dropped: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			o := newServer(Config{}).newOutput(c.execID, false)
			cut := make(chan struct{})
			client := o.subscribe(&request{Stdout: true, Stderr: true}, func() { close(cut) })
			o.markStart()
			if c.ended {
				close(o.hurry)
			}
			written := make(chan struct{})
			go func() {
				defer close(written)
				for range c.chunks {
					o.broadcast(frameStdout, make([]byte, maxChunk))
				}
			}()
			time.Sleep(24 * time.Hour) // the clock is the test's own
			if isClosed(cut) != c.dropped || o.droppedStarter() != c.dropped || isClosed(written) == c.waits {
				t.Errorf("%s: dropped %v, written %v", c.name, isClosed(cut), isClosed(written))
			}
			o.unsubscribe(client) // a client that is gone holds nothing up
			<-written
		})
	}
}

func TestHowLongAContainerWaitsForItsReader(t *testing.T) {
	for _, tt := range []struct {
		name     string
		mayPause bool
		want     time.Duration
	}{
		{name: "docker run", want: 30 * time.Second},
		{name: "a one-off command", mayPause: true, want: 10 * time.Minute},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newServer(Config{}).newOutput("", false)
				began := time.Now()
				var waited time.Duration
				o.subscribe(&request{Stdout: true, MayPause: tt.mayPause}, func() { waited = time.Since(began) })

				for range queuedChunks + 1 {
					o.broadcast(frameStdout, []byte("row"))
				}
				if waited != tt.want {
					t.Errorf("dropped after %v, want %v", waited, tt.want)
				}
			})
		})
	}
}

func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

func TestLateClientLearnsOfLostOutput(t *testing.T) {
	for _, late := range []bool{false, true} {
		o := newServer(Config{}).newOutput("x", true)
		if late {
			o.broadcast(frameStdout, []byte("unheard"))
		}
		x := &session{sub: o.subscribe(&request{Stdout: true, Stderr: true}, nil)}
		if got := string(x.lastFrames()); strings.Contains(got, `"error"`) != late {
			t.Errorf("late: %v: got %q", late, got)
		}
	}
}

// The reader takes nothing until the container is killed and deleted. It then gets all that the process has written, in order.
func TestSlowReaderOutlivesItsContainer(t *testing.T) {
	e := newEnv(t)
	e.start(e.config("box", "sleep"))
	_, err := e.sup.Exec(e.ctx, "box", runtime.Process{ID: "x", Args: []string{"/inside", "spawn", "clog"}})
	e.must(err)
	slow := &slowWriter{open: make(chan struct{})}
	var said lockedBuffer
	ended := make(chan error, 1)
	go func() { ended <- e.sup.Attach(e.ctx, "box", "x", runtime.Streams{Stdout: slow, Stderr: &said}) }()
	if x := e.execExit("x"); x.Code != 0 {
		t.Errorf("exec: %+v", x)
	}
	e.must(e.sup.Signal(e.ctx, "box", 9))
	e.wait("box")
	e.must(e.sup.Delete(e.ctx, "box"))
	close(slow.open)
	e.must(<-ended)
	_, numbered, _ := strings.Cut(slow.out.String(), "\n")
	lines := strings.Fields(numbered)
	for i, line := range lines {
		if line != strconv.Itoa(i) {
			t.Fatalf("line %d is %q", i, line)
		}
	}
	if want := strings.TrimSpace(said.String()); strconv.Itoa(len(lines)) != want {
		t.Errorf("got %d lines, want %q", len(lines), want)
	}
}
