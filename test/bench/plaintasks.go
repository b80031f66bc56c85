package main

import (
	"errors"
	"fmt"
	"net/netip"
	"os"
	"syscall"

	"github.com/opencontainers/runtime-spec/specs-go"
	"golang.org/x/sys/unix"

	"skein/overlay/ident"
	"skein/overlay/link"
	"skein/runtime/cgroup"
)

func dialNS(open func() (*link.NS, error)) (*link.Conn, error) {
	ns, err := open()
	if err != nil {
		return nil, err
	}
	return link.Dial(ns)
}

// plainStarter has what the containers share.
type plainStarter struct {
	cgroups      *cgroup.Host
	parent       string
	own          *cgroup.Group // parent
	node, router *link.Conn
	bridge       int
}

func newPlainStarter(parent string) (t plainStarter, err error) {
	t.parent = parent
	if t.cgroups, err = cgroup.Probe(); err != nil {
		return t, err
	}
	if t.own, err = t.cgroups.OpenPath(parent); err != nil {
		return t, err
	}
	if t.node, err = dialNS(link.Current); err != nil {
		return t, err
	}
	if t.router, err = dialNS(link.NewNS); err != nil {
		return t, err
	}
	if err = t.node.AddBridge(link.End{Name: "br0"}); err != nil {
		return t, err
	}
	bridge, err := t.node.Link("br0")
	if err != nil {
		return t, err
	}
	t.bridge = bridge.Index
	// For a route without a source the kernel takes the first address that it finds, and would search all devices.
	own := []link.Message{link.Up(ident.Loopback), link.AddAddr(ident.Loopback, netip.MustParsePrefix("10.255.0.1/32"))}
	return t, errors.Join(t.node.Do(own), t.router.Do(own), defaultIPv6(t.router, false))
}

// defaultIPv6 decides whether new devices of a namespace have IPv6.
func defaultIPv6(conn *link.Conn, on bool) error {
	disable := "1"
	if on {
		disable = "0"
	}
	return conn.NS.SysctlOnce(map[string]string{"ipv6/conf/default/disable_ipv6": disable})
}

// start makes container number i in new namespaces of the thread. One of plainRuns is removed when its program has ended.
func (t plainStarter) start(kind string, i int) error {
	name := fmt.Sprint("t", i)
	if err := unix.Unshare(unix.CLONE_NEWNS | unix.CLONE_NEWNET | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS); err != nil {
		return fmt.Errorf("make namespaces: %w", err)
	}
	if err := errors.Join(t.connect(kind, name, i), mountPlainRoot(name)); err != nil {
		return err
	}
	group, err := t.cgroups.Create(t.parent, name, &specs.LinuxResources{})
	if err != nil {
		return err
	}
	if kind != plainRuns {
		_, err := execPlain(group, name, "noop")
		return err
	}
	pid, err := execPlain(group, name, "noop", "true")
	if err != nil {
		return err
	}
	var status unix.WaitStatus
	if _, err := unix.Wait4(pid, &status, 0, nil); err != nil || status != 0 {
		return errors.Join(err, fmt.Errorf("noop ended with status %#x", status))
	}
	return errors.Join(t.node.DelLink(name), unix.Unmount(name+"/root", unix.MNT_DETACH), os.RemoveAll(name), t.leave(), group.Remove())
}

// leave moves the thread out of a container's cgroups of version 1, which it has joined for its child.
func (t plainStarter) leave() error {
	dir, err := joinPlain(t.own)
	if dir >= 0 {
		err = errors.Join(err, unix.Close(dir))
	}
	return err
}

// joinPlain moves the thread into a group of version 1. Of version 2 it returns the directory, else -1.
func joinPlain(group *cgroup.Group) (dir int, err error) {
	tasks, dir, err := group.OpenTasks()
	if err != nil {
		return -1, err
	}
	for _, fd := range tasks {
		_, werr := unix.Write(fd, []byte("0"))
		err = errors.Join(err, werr, unix.Close(fd))
	}
	return dir, err
}

// execPlain starts the program of a container.
func execPlain(group *cgroup.Group, name string, args ...string) (pid int, err error) {
	dir, err := joinPlain(group)
	defer unix.Close(dir)
	if err != nil {
		return 0, fmt.Errorf("join cgroups: %w", err)
	}
	return syscall.ForkExec("/noop", args, &syscall.ProcAttr{Files: []uintptr{2, 2, 2},
		Sys: &syscall.SysProcAttr{Chroot: name + "/root", Cloneflags: syscall.CLONE_NEWPID, UseCgroupFD: dir >= 0, CgroupFD: dir}})
}

// connect gives the thread's namespace a port of the bridge, or what a task has: IPv4 to a router, and both families to its node.
func (t plainStarter) connect(kind, name string, i int) error {
	inner, err := dialNS(link.Current)
	if err != nil {
		return err
	}
	defer inner.NS.Close()
	defer inner.Close()
	high, low := byte(i>>8), byte(i)
	if kind != plainTasks {
		return t.plainPort(inner, name, netip.AddrFrom4([4]byte{10, 2, high + 1, low}))
	}
	return errors.Join(plainEndpoint(t.router, inner, name, "eth0", netip.AddrFrom4([4]byte{10, 0, high, low})),
		plainEndpoint(t.node, inner, name, "eth1", netip.AddrFrom4([4]byte{10, 1, high, low}), netip.AddrFrom16([16]byte{0: 0xfd, 14: high, 15: low})))
}

// plainPort makes a veth pair with an address at its inner end, and adds the other to the bridge.
func (t plainStarter) plainPort(inner *link.Conn, name string, addr netip.Addr) error {
	if err := defaultIPv6(inner, false); err != nil {
		return err
	}
	if err := t.node.AddVeth(link.End{Name: name, MTU: 1500}, link.End{NS: inner.NS, Name: "eth0", MTU: 1500}); err != nil {
		return err
	}
	in, err := inner.Link("eth0")
	if err != nil {
		return err
	}
	if err := inner.Do([]link.Message{link.Up(in.Index), link.AddAddr(in.Index, netip.PrefixFrom(addr, 16))}); err != nil {
		return err
	}
	out, err := t.node.AwaitActive(name)
	if err != nil {
		return err
	}
	return t.node.SetMaster(out.Index, t.bridge, false)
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
