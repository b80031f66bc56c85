package supervisor

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// reapLimit is how long the processes of a killed exec have to reap their children.
	reapLimit = time.Second
	// reapPoll is needed because older kernels tell nobody when another process has reaped a child.
	reapPoll = 10 * time.Millisecond
)

// killWithChildren kills an exec and what it has started. Each exec leads a session and a process group, which have its pid as their number.
//
// Children die first, so that their own parents reap them. If all died at once, the container's first process would inherit them. Most
// programs leave such zombies for ever, and PostgreSQL takes a killed child for a crash and drops all connections.
func (p *process) killWithChildren() error {
	if err := sendSignal(p.fd, 0); err != nil {
		return err
	}
	deadline := time.Now().Add(reapLimit)
	for p.ownsNumber() {
		leaves := childlessDescendants(p.pid, deadline)
		if len(leaves) == 0 {
			if err := unix.Kill(-p.pid, unix.SIGKILL); !errors.Is(err, unix.ESRCH) {
				return err
			}
			break
		}
		for _, pid := range leaves {
			if inSession(pid, p.pid) { // It may have ended since it was listed.
				_ = unix.Kill(pid, unix.SIGKILL)
			}
		}
		time.Sleep(reapPoll)
	}
	return nil
}

// ownsNumber reports whether no other process has taken the pid. A process group outlives its leader.
func (p *process) ownsNumber() bool {
	return sendSignal(p.fd, 0) == nil || errors.Is(unix.Kill(p.pid, 0), unix.ESRCH)
}

// childlessDescendants searches the session of a leader. It finds no more after the deadline.
func childlessDescendants(leader int, deadline time.Time) (leaves []int) {
	queue := childrenInSession(leader, leader)
	for i := 0; i < len(queue) && time.Now().Before(deadline); i++ {
		children := childrenInSession(queue[i], leader)
		if len(children) == 0 {
			leaves = append(leaves, queue[i])
		}
		queue = append(queue, children...)
	}
	return leaves
}

// childrenInSession includes zombies. A process that has ended has no children.
func childrenInSession(parent, session int) (children []int) {
	lists, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/children", parent))
	for _, path := range lists {
		list, _ := os.ReadFile(path)
		for word := range strings.FieldsSeq(string(list)) {
			if pid, err := strconv.Atoi(word); err == nil && inSession(pid, session) {
				children = append(children, pid)
			}
		}
	}
	return children
}

func inSession(pid, session int) bool {
	actual, err := unix.Getsid(pid)
	return err == nil && actual == session
}
