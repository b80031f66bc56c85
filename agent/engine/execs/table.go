package execs

import (
	"maps"
	"sync"

	"github.com/moby/moby/api/types/container"

	"skein/manager/api"
	"skein/runtime"
	"skein/runtime/errkind"
)

// execTable remembers additional processes; they are gone with the daemon's memory once their container is.
type execTable struct {
	mu sync.Mutex
	m  map[string]*execEntry
}

type execEntry struct {
	id, container string
	author        api.Author
	req           container.ExecCreateRequest
	pid           int
	started       bool
	running       bool
	exit          int
	outputLost    bool // its client has not got all of its output
	done          chan struct{}
}

// exitOutputLost is the exit code of an exec that has not failed by itself, but whose output is incomplete.
const exitOutputLost = 255

// exitCode is nil while there is none. The caller holds the table's lock.
func (x *execEntry) exitCode() *int {
	switch {
	case x.outputLost && x.exit == 0:
		// This holds while the process still runs, too: clients ask as soon as their stream ends, and take a missing code for 0.
		return new(exitOutputLost)
	case x.started && !x.running:
		return new(x.exit)
	}
	return nil
}

// maxExecs bounds what a client that never starts its execs can make us remember, per node.
const maxExecs = 10000

func newExecTable() *execTable { return &execTable{m: map[string]*execEntry{}} }

func (t *execTable) add(x *execEntry) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.m) >= maxExecs {
		maps.DeleteFunc(t.m, func(_ string, old *execEntry) bool { return old.started && !old.running })
		if len(t.m) >= maxExecs {
			return errkind.Exhausted("too many exec instances (%d) on this node: start or drop some", maxExecs)
		}
	}
	t.m[x.id] = x
	return nil
}

func (t *execTable) get(id string) (*execEntry, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	x, ok := t.m[id]
	if !ok {
		return nil, errkind.NotFound("No such exec instance: %s", id)
	}
	return x, nil
}

// ended marks the end of a process; false when it had ended before.
func (t *execTable) ended(id string, exit runtime.Exit) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	x, ok := t.m[id]
	if !ok || !x.running {
		return false
	}
	x.running, x.exit, x.pid = false, exit.Code, 0
	close(x.done)
	return true
}

func (t *execTable) markOutputLost(x *execEntry) {
	t.mu.Lock()
	defer t.mu.Unlock()
	x.outputLost = true
}

func (t *execTable) forget(containerID string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.m, func(_ string, x *execEntry) bool { return x.container == containerID })
}

func (t *execTable) ids(containerID string) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	var out []string
	for id, x := range t.m {
		if x.container == containerID && x.running {
			out = append(out, id)
		}
	}
	return out
}
