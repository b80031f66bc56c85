package build_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"

	"skein/runtime/build"
)

// chroots is a Runner for tests: a chroot in namespaces of its own, without any protection. It remembers its steps.
type chroots struct {
	running sync.WaitGroup
	onStart func(build.Step) // when the step's mounts are there

	mu    sync.Mutex
	steps []build.Step
}

type chrootStep struct {
	ended func()
	root  string
	cmd   *exec.Cmd
	undo  []func()
	code  int // when cmd could not start
}

func (r *chroots) Start(ctx context.Context, s build.Step) (build.Container, error) {
	r.mu.Lock()
	r.steps = append(r.steps, s)
	r.mu.Unlock()
	if r.onStart != nil {
		r.onStart(s)
	}
	r.running.Add(1)
	c := &chrootStep{root: s.Root, ended: r.running.Done}
	if err := c.mount(s); err != nil {
		c.unmount()
		return nil, err
	}
	c.cmd, c.code = command(ctx, s.Root, s.Process)
	if c.cmd == nil {
		return c, nil
	}
	c.cmd.SysProcAttr.Cloneflags = unix.CLONE_NEWPID | unix.CLONE_NEWNS | unix.CLONE_NEWUTS | unix.CLONE_NEWIPC
	if s.Network == "none" {
		c.cmd.SysProcAttr.Cloneflags |= unix.CLONE_NEWNET
	}
	if err := c.cmd.Start(); err != nil {
		c.unmount()
		return nil, err
	}
	return c, nil
}

// wait returns when no step runs.
func (r *chroots) wait() { r.running.Wait() }

// last returns the newest step.
func (r *chroots) last() build.Step {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.steps[len(r.steps)-1]
}

// count returns how many steps ran so far.
func (r *chroots) count() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.steps)
}

func (c *chrootStep) Wait() (int, error) {
	defer c.unmount()
	if c.cmd == nil {
		return c.code, nil
	}
	return exitCode(c.cmd.Wait())
}

func (c *chrootStep) Exec(ctx context.Context, p build.Process) (int, error) {
	cmd, code := command(ctx, c.root, p)
	if cmd == nil {
		return code, nil
	}
	return exitCode(cmd.Run())
}

func exitCode(err error) (int, error) {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		if s := exit.Sys().(syscall.WaitStatus); s.Signaled() {
			return 128 + int(s.Signal()), nil
		}
		return exit.ExitCode(), nil
	}
	return 0, err
}

func (c *chrootStep) unmount() {
	defer c.ended()
	for i := len(c.undo) - 1; i >= 0; i-- {
		c.undo[i]()
	}
	c.undo = nil
}

func (c *chrootStep) mount(s build.Step) error {
	hosts := filepath.Join(os.TempDir(), "hosts-"+s.ID)
	var b strings.Builder
	for _, h := range s.ExtraHosts {
		fmt.Fprintf(&b, "%s\t%s\n", h.Addr, h.Name)
	}
	if err := os.WriteFile(hosts, []byte(b.String()), 0o644); err != nil {
		return err
	}
	c.undo = append(c.undo, func() { os.Remove(hosts) })
	all := append([]build.Mount{{Target: "/etc/hosts", Type: "bind", Source: hosts}}, s.Mounts...)
	for _, m := range all {
		target := filepath.Join(s.Root, m.Target)
		if st, err := os.Stat(m.Source); m.Type == "bind" && err == nil && !st.IsDir() {
			if err := os.MkdirAll(filepath.Dir(target), 0o755); err != nil {
				return err
			}
			f, err := os.OpenFile(target, os.O_CREATE, 0o644)
			if err != nil {
				return err
			}
			f.Close()
		} else if err := os.MkdirAll(target, 0o755); err != nil {
			return err
		}
		var err error
		if m.Type == "tmpfs" {
			err = unix.Mount("tmpfs", target, "tmpfs", 0, strings.Join(sizes(m.Options), ","))
		} else {
			err = unix.Mount(m.Source, target, "", unix.MS_BIND|unix.MS_REC, "")
		}
		if err != nil {
			return fmt.Errorf("mount %+v: %w", m, err)
		}
		c.undo = append(c.undo, func() { unix.Unmount(target, unix.MNT_DETACH) })
		if m.ReadOnly {
			if err := unix.Mount("", target, "", unix.MS_BIND|unix.MS_REMOUNT|unix.MS_RDONLY, ""); err != nil {
				return err
			}
		}
	}
	return nil
}

func sizes(options []string) (out []string) {
	for _, o := range options {
		if strings.HasPrefix(o, "size=") {
			out = append(out, o)
		}
	}
	return out
}

// command prepares p in root, or says with which code it can't be executed.
func command(ctx context.Context, root string, p build.Process) (*exec.Cmd, int) {
	prog := p.Args[0]
	if !strings.Contains(prog, "/") {
		for _, e := range p.Env {
			dirs, ok := strings.CutPrefix(e, "PATH=")
			for _, d := range filepath.SplitList(dirs) {
				if _, err := os.Lstat(filepath.Join(root, d, prog)); ok && err == nil && !strings.Contains(prog, "/") {
					prog = filepath.Join(d, prog)
				}
			}
		}
	}
	if _, err := os.Lstat(filepath.Join(root, prog)); errors.Is(err, fs.ErrNotExist) {
		fmt.Fprintf(p.Stderr, "%s: not found\n", prog)
		return nil, 127
	}
	if err := os.MkdirAll(filepath.Join(root, p.Dir), 0o755); err != nil {
		fmt.Fprintln(p.Stderr, err)
		return nil, 126
	}
	cmd := exec.CommandContext(ctx, prog, p.Args[1:]...)
	cmd.Args[0], cmd.Env, cmd.Dir, cmd.Stdin, cmd.Stdout, cmd.Stderr = p.Args[0], p.Env, p.Dir, p.Stdin, p.Stdout, p.Stderr
	if cmd.Dir == "" {
		cmd.Dir = "/"
	}
	cmd.SysProcAttr = &syscall.SysProcAttr{Chroot: root, Credential: credential(root, p.User), Pdeathsig: syscall.SIGKILL}
	return cmd, 0
}

func credential(root, user string) *syscall.Credential {
	name, group, _ := strings.Cut(user, ":")
	uid, gid := id(root, "etc/passwd", name), id(root, "etc/group", group)
	return &syscall.Credential{Uid: uid, Gid: gid, NoSetGroups: true}
}

func id(root, file, name string) uint32 {
	if n, err := strconv.ParseUint(name, 10, 32); err == nil {
		return uint32(n)
	}
	f, err := os.Open(filepath.Join(root, file))
	if err != nil {
		return 0
	}
	defer f.Close()
	for sc := bufio.NewScanner(f); sc.Scan(); {
		if p := strings.Split(sc.Text(), ":"); p[0] == name && len(p) > 2 {
			n, _ := strconv.ParseUint(p[2], 10, 32)
			return uint32(n)
		}
	}
	return 0
}
