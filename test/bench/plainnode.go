package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"syscall"

	"skein/runtime/cgroup"
)

// plainWord is the first argument of this program when it is a plainNode.
const plainWord = "plain-node"

// Kinds of plainWork.
const (
	plainTasks    = "tasks"    // stay, and have two routed veth pairs like tasks on an overlay network
	plainSleepers = "sleepers" // stay, on a bridge
	plainRuns     = "runs"     // end at once and are removed, on that bridge
)

// plainWork is a number of containers of one kind.
type plainWork struct {
	kind  string
	count int
}

// plainCost measures what the kernel alone needs for one container of some work: namespaces, file systems, cgroups, veth pairs, and the
// program. There is no daemon, record, DNS, firewall or seccomp filter. The cluster must be down, or its containers would add to them.
func (b *bench) plainCost(ctx context.Context, before, measured plainWork) (c cost, err error) {
	group := "/skein-dev/" + b.Name + "/plain" // counted and removed with the cluster
	node, err := startPlainNode(ctx, b.dir, group)
	if err != nil {
		return c, err
	}
	if err = node.do(before); err == nil {
		c, err = b.costOf("the same by system calls alone", func() error { return node.do(measured) })
	}
	return c.per(measured.count), errors.Join(err, node.stop())
}

// plainNode is a process that starts containers. It is the first of a PID namespace, so they end with it.
type plainNode struct {
	cmd        *exec.Cmd
	in         io.WriteCloser
	out        io.Reader
	dir, group string
}

// startPlainNode prepares containers of the program noop in dir.
func startPlainNode(ctx context.Context, dir, group string) (*plainNode, error) {
	work, err := os.MkdirTemp(dir, "plain-")
	if err != nil {
		return nil, err
	}
	image := filepath.Join(work, "image")
	for _, sub := range []string{"proc", "sys", "dev"} {
		err = errors.Join(err, os.MkdirAll(filepath.Join(image, sub), 0o755))
	}
	if err = errors.Join(err, os.Link(filepath.Join(dir, "noop"), filepath.Join(image, "noop"))); err != nil {
		return nil, err
	}
	p := &plainNode{cmd: exec.CommandContext(ctx, "/proc/self/exe", plainWord, group), dir: work, group: group}
	p.cmd.Dir, p.cmd.Stderr = work, os.Stderr
	p.cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID, Unshareflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET}
	if p.in, err = p.cmd.StdinPipe(); err != nil {
		return nil, err
	}
	if p.out, err = p.cmd.StdoutPipe(); err != nil {
		return nil, err
	}
	if err := p.cmd.Start(); err != nil {
		return nil, err
	}
	if err := errors.Join(p.await(), cgroup.Join(group, p.cmd.Process.Pid)); err != nil {
		return nil, errors.Join(err, p.stop())
	}
	// As Skein does: a write to a cpuset would walk all others. Cgroup v2 has neither the file nor that cost.
	_ = os.WriteFile(filepath.Join(groupPath("cpuset", group), "cgroup.clone_children"), []byte("1"), 0)
	return p, nil
}

// await waits for the line that runPlainNode prints when it is ready.
func (p *plainNode) await() error {
	_, err := p.out.Read(make([]byte, 1))
	return err
}

func (p *plainNode) do(w plainWork) error {
	if w.count == 0 {
		return nil
	}
	if _, err := fmt.Fprintln(p.in, w.kind, w.count); err != nil {
		return err
	}
	return p.await()
}

func (p *plainNode) stop() error {
	return errors.Join(p.in.Close(), p.cmd.Wait(), cgroup.RemoveTree(p.group), os.RemoveAll(p.dir))
}

// runPlainNode does the plainWork of each line that it reads, and ends with its input. It prints a line whenever it is ready.
func runPlainNode(group string) error {
	t, err := newPlainStarter(group)
	if err != nil {
		return err
	}
	for next := 0; ; {
		fmt.Println()
		var w plainWork
		if _, err := fmt.Scanln(&w.kind, &w.count); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := defaultIPv6(t.node, w.kind == plainTasks); err != nil {
			return err
		}
		for end := next + w.count; next < end; next++ {
			done := make(chan error)
			go func() {
				runtime.LockOSThread() // it enters the container's namespaces, and ends with this goroutine
				done <- t.start(w.kind, next)
			}()
			if err := <-done; err != nil {
				return fmt.Errorf("plain container %d: %w", next, err)
			}
		}
	}
}
