package supervisor

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// hungAfter is how many looks in a row must find a silent supervisor idle before it is killed.
const hungAfter = 10

// Watchdog asks whether the supervisor answers, and gets one going again that does not. While it is stalled no container can be stopped,
// and each blocks as soon as its output pipe is full.
type Watchdog struct {
	socket     string
	log        *slog.Logger
	mayReplace func() bool
	lookEvery  time.Duration
	// answered is the process that has answered last. Any other may still be adopting its containers, or be in an upgrade.
	answered int
}

// NewWatchdog returns one for the supervisor at a socket. mayReplace says whether another supervisor could start now. The client of Ensure
// starts that.
func NewWatchdog(socket string, mayReplace func() bool, log *slog.Logger) *Watchdog {
	return &Watchdog{socket: socket, log: log, mayReplace: mayReplace, lookEvery: time.Second}
}

// Ping returns when the supervisor has answered or is gone. Its question needs neither the disk nor the lock of a container, and every
// release knows it. Calls must not overlap.
func (d *Watchdog) Ping(ctx context.Context) error {
	c := &client{socket: d.socket}
	w, stop, err := c.open(ctx, &request{Op: "hello"})
	if err != nil {
		return err
	}
	defer stop()
	// The kernel names the listening process even if that has not accepted the connection.
	peer, err := peerOf(w.conn)
	if err != nil {
		return err
	}
	pid := int(peer.Pid)
	process, err := openPID(pid)
	if err != nil {
		return err
	}
	defer process.Close()

	answer := make(chan error, 1)
	go func() {
		_, err := c.answer(ctx, w, "hello")
		answer <- err
	}()
	idleLooks := 0
	for {
		select {
		case err := <-answer:
			if err == nil {
				d.answered = pid
			}
			return err
		case <-time.After(d.lookEvery):
		}
		idleLooks = d.treat(process, pid, idleLooks)
	}
}

// treat looks at a silent supervisor once, and returns how many looks in a row have found it idle. It signals before it logs, because the
// log may block.
func (d *Watchdog) treat(process *os.File, pid, idleLooks int) int {
	switch activityOf(threadStates(pid)) {
	case busy:
		return 0
	case suspended:
		err := sendSignal(process, int(unix.SIGCONT))
		d.log.Warn("the supervisor was suspended by a signal: resuming it", "pid", pid, "err", err)
		return 0
	}
	idleLooks++
	isHung := idleLooks >= hungAfter && pid == d.answered && !lacksDescriptors(pid)
	if !isHung || !d.mayReplace() {
		return idleLooks
	}
	err := sendSignal(process, int(unix.SIGKILL))
	d.log.Error("the supervisor hangs: killing it, so that another adopts its containers", "pid", pid, "err", err)
	return 0
}

// activity is what a process that does not answer does instead.
type activity int

const (
	// busy: it runs, or waits for a processor, for memory or for a disk. Another supervisor would do no better.
	busy activity = iota
	// suspended: a signal such as SIGSTOP has stopped it.
	suspended
	// idle: it asks nothing of the machine.
	idle
)

// activityOf judges a process by the states of its threads, which are the letters of proc_pid_stat(5).
func activityOf(states string) activity {
	switch {
	case strings.Contains(states, "T"):
		return suspended
	case states != "" && strings.Trim(states, "St") == "":
		return idle
	}
	return busy
}

// threadStates returns a letter for each thread of a process, or "" if one cannot be read.
func threadStates(pid int) string {
	paths, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", pid)) // The pattern is well formed.
	var states []byte
	for _, path := range paths {
		stat, err := os.ReadFile(path)
		afterName := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
		if err != nil || len(afterName) == 0 {
			return ""
		}
		states = append(states, afterName[0]...)
	}
	return string(states)
}

// lacksDescriptors reports whether a process may be unable to accept a connection. Its successor could not take over all its pipes then.
func lacksDescriptors(pid int) bool {
	const margin = 16
	var limit unix.Rlimit
	if err := unix.Prlimit(pid, unix.RLIMIT_NOFILE, nil, &limit); err != nil {
		return true
	}
	open, err := os.ReadDir(fmt.Sprintf("/proc/%d/fd", pid))
	return err != nil || uint64(len(open)+margin) >= limit.Cur
}
