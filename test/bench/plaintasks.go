package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"syscall"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"skein/overlay/ident"
	"skein/overlay/link"
	"skein/runtime/cgroup"
)

// plainWord is the first argument of this program when it is the node of plainTasks.
const plainWord = "plain-tasks"

// plainTasks measures what the kernel alone needs to start one of n tasks: namespaces, file systems, cgroups, two veth pairs, and the
// program. There is no daemon, record, DNS, firewall or seccomp filter. The cluster must be down, or its tasks would add to the n.
func (b *bench) plainTasks(ctx context.Context, n int) (c cost, err error) {
	group := "/skein-dev/" + b.Name + "/plain" // counted and removed with the cluster
	node, err := startPlainNode(ctx, b.dir, group, n)
	if err != nil {
		return c, err
	}
	c, err = b.costOf("the same by system calls alone", node.startTasks)
	return c.per(n), errors.Join(err, node.stop())
}

// plainNode is a process that starts tasks. It is the first of a PID namespace, so they end with it.
type plainNode struct {
	cmd        *exec.Cmd
	in         io.WriteCloser
	out        io.Reader
	dir, group string
}

// startPlainNode prepares n tasks of the program noop in dir.
func startPlainNode(ctx context.Context, dir, group string, n int) (*plainNode, error) {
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
	p := &plainNode{cmd: exec.CommandContext(ctx, "/proc/self/exe", plainWord, group, strconv.Itoa(n)), dir: work, group: group}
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

// await waits for the line that ends each phase of runPlainNode.
func (p *plainNode) await() error {
	_, err := p.out.Read(make([]byte, 1))
	return err
}

func (p *plainNode) startTasks() error {
	if _, err := fmt.Fprintln(p.in); err != nil {
		return err
	}
	return p.await()
}

func (p *plainNode) stop() error {
	return errors.Join(p.in.Close(), p.cmd.Wait(), cgroup.RemoveTree(p.group), os.RemoveAll(p.dir))
}

// runPlainNode prints a line when it is ready, starts the tasks when it reads one, prints another, and ends with its input.
func runPlainNode(group, count string) error {
	n, err := strconv.Atoi(count)
	if err != nil {
		return err
	}
	t, err := newPlainStarter(group)
	if err != nil {
		return err
	}
	fmt.Println()
	if _, err := os.Stdin.Read(make([]byte, 1)); err != nil {
		return err
	}
	for i := range n {
		done := make(chan error)
		go func() {
			runtime.LockOSThread() // it enters the task's namespaces, and ends with this goroutine
			done <- t.start(i)
		}()
		if err := <-done; err != nil {
			return fmt.Errorf("task %d: %w", i, err)
		}
	}
	fmt.Println()
	_, err = io.Copy(io.Discard, os.Stdin)
	return err
}

func dialNS(open func() (*link.NS, error)) (*link.Conn, error) {
	ns, err := open()
	if err != nil {
		return nil, err
	}
	return link.Dial(ns)
}

// plainStarter has what the tasks share.
type plainStarter struct {
	cgroups      *cgroup.Host
	parent       string
	node, router *link.Conn
}

func newPlainStarter(parent string) (t plainStarter, err error) {
	t.parent = parent
	if t.cgroups, err = cgroup.Probe(); err != nil {
		return t, err
	}
	if t.node, err = dialNS(link.Current); err != nil {
		return t, err
	}
	if t.router, err = dialNS(link.NewNS); err != nil {
		return t, err
	}
	// For a route without a source the kernel takes the first address that it finds, and would search all devices.
	own := []link.Message{link.Up(ident.Loopback), link.AddAddr(ident.Loopback, netip.MustParsePrefix("10.255.0.1/32"))}
	return t, errors.Join(t.node.Do(own), t.router.Do(own), t.router.NS.Sysctl(map[string]string{"ipv6/conf/default/disable_ipv6": "1"}))
}

func (t plainStarter) start(i int) error {
	name := fmt.Sprint("t", i)
	if err := unix.Unshare(unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS); err != nil {
		return fmt.Errorf("make namespaces: %w", err)
	}
	if err := errors.Join(t.connect(name, i), mountPlainRoot(name)); err != nil {
		return err
	}
	group, err := t.cgroups.Create(t.parent, name, &specs.LinuxResources{})
	if err != nil {
		return err
	}
	tasks, dir, err := group.OpenTasks()
	if err != nil {
		return err
	}
	defer unix.Close(dir)
	for _, fd := range tasks {
		_, werr := unix.Write(fd, []byte("0"))
		err = errors.Join(err, werr, unix.Close(fd))
	}
	if err != nil {
		return fmt.Errorf("join cgroups: %w", err)
	}
	_, err = syscall.ForkExec("/noop", []string{"noop"}, &syscall.ProcAttr{Files: []uintptr{2, 2, 2},
		Sys: &syscall.SysProcAttr{Chroot: name + "/root", Cloneflags: syscall.CLONE_NEWPID, UseCgroupFD: dir >= 0, CgroupFD: dir}})
	return err
}

// connect gives the thread's namespace what a task has: IPv4 to a router, and both families to its node.
func (t plainStarter) connect(name string, i int) error {
	inner, err := dialNS(link.Current)
	if err != nil {
		return err
	}
	defer inner.NS.Close()
	defer inner.Close()
	high, low := byte(i>>8), byte(i)
	return errors.Join(plainEndpoint(t.router, inner, name, "eth0", netip.AddrFrom4([4]byte{10, 0, high, low})),
		plainEndpoint(t.node, inner, name, "eth1", netip.AddrFrom4([4]byte{10, 1, high, low}), netip.AddrFrom16([16]byte{0: 0xfd, 14: high, 15: low})))
}

// plainEndpoint makes a veth pair with addresses at its inner end, and routes to them.
func plainEndpoint(outer, inner *link.Conn, outerName, innerName string, addrs ...netip.Addr) error {
	if err := outer.AddVeth(link.End{Name: outerName, MTU: 1500, Down: true}, link.End{NS: inner.NS, Name: innerName, MTU: 1500}); err != nil {
		return err
	}
	out, oerr := outer.Link(outerName)
	in, ierr := inner.Link(innerName)
	if err := errors.Join(oerr, ierr); err != nil {
		return err
	}
	outside, inside := []link.Message{link.Up(out.Index)}, []link.Message{link.Up(in.Index)}
	if len(addrs) > 1 {
		outside = []link.Message{link.NoLinkLocal(out.Index), link.Up(out.Index)}
	}
	for _, a := range addrs {
		single := netip.PrefixFrom(a, a.BitLen())
		inside = append(inside, link.AddAddr(in.Index, single))
		outside = append(outside, link.SetRoute(link.RouteKey{Dst: single}, link.Route{Dev: out.Index}))
	}
	if err := errors.Join(outer.Do(outside), inner.Do(inside)); err != nil {
		return err
	}
	_, err := outer.AwaitActive(outerName) // else a thread of the kernel would do the rest, and not be counted
	return err
}

// mountPlainRoot mounts the file systems that every container has on dir/root.
func mountPlainRoot(dir string) error {
	for _, sub := range []string{"", "/upper", "/work"} {
		if err := os.Mkdir(dir+sub, 0o755); err != nil {
			return err
		}
	}
	for _, m := range []struct{ kind, on, options string }{
		{"overlay", "", "lowerdir=image,upperdir=" + dir + "/upper,workdir=" + dir + "/work,volatile"},
		{"proc", "/proc", ""}, {"sysfs", "/sys", ""}, {"tmpfs", "/dev", ""},
		{"devpts", "/dev/pts", ""}, {"mqueue", "/dev/mqueue", ""}, {"tmpfs", "/dev/shm", ""},
	} {
		on := dir + "/root" + m.on
		if err := errors.Join(os.MkdirAll(on, 0o755), unix.Mount(m.kind, on, m.kind, 0, m.options)); err != nil {
			return fmt.Errorf("mount %s on %s: %w", m.kind, on, err)
		}
	}
	return nil
}
