package dev

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"skein/runtime/cgroup"
)

const (
	startWait = time.Minute // a daemon that does not answer by then is broken
	probeStep = 20 * time.Millisecond
)

// Start runs the daemon of a node that has none, in the mount namespace of what still lives of the node, and waits until its API answers.
// Containers that still live are adopted.
func (c *Cluster) Start(ctx context.Context, n *Node) error {
	if err := c.powerOn(n); err != nil {
		return err
	}
	if pid := c.daemonPID(n); pid != 0 {
		return fmt.Errorf("node %s runs already (pid %d)", n.Name, pid)
	}
	if err := c.mountRun(n); err != nil {
		return err
	}
	for _, d := range []string{n.StateDir, filepath.Join(c.runDir(n), "skein")} {
		if err := os.MkdirAll(d, 0o700); err != nil {
			return err
		}
	}
	c.weigh(n)
	args := []string{"dev-enter", "--netns", netnsPath(n), "--cgroup", c.Group(n) + "/daemon"}
	if mounted(c.mounts(n)) {
		args = append(args, "--mount-ns", c.mounts(n))
	} else {
		args = append(args, "--run-dir", c.runDir(n))
	}
	args = append(args, "--", c.Binary, "daemon",
		"--hostname", c.Name+"-"+n.Name, "--state-dir", n.StateDir, "--run-dir", "/run/skein", "--socket", "/run/skein/skein.sock",
		"--advertise-addr", n.Address, "--cgroup-parent", c.Group(n), "--insecure-registry", c.Subnet.String(), "--insecure-registry", c.subnet6().String())
	args = append(args, c.Flags...)
	log, err := os.OpenFile(c.logPath(n), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	cmd := exec.Command(c.Binary, args...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Dir = "/"
	cmd.Env = append(cmd.Environ(), "SKEIN_ACME_PRIVATE_ONLY=true") // not the flag, which older binaries refuse
	// A login session names a directory below /run here. The node has a /run of its own, so its builds would fail to find that.
	cmd.Env = slices.DeleteFunc(cmd.Env, func(variable string) bool { return strings.HasPrefix(variable, "XDG_RUNTIME_DIR=") })
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start node %s: %w", n.Name, err)
	}
	if err := os.WriteFile(filepath.Join(c.nodeDir(n), "daemon.pid"), []byte(strconv.Itoa(cmd.Process.Pid)), 0o600); err != nil {
		_ = cmd.Process.Kill()
		return err
	}
	ended := make(chan error, 1)
	go func() { ended <- cmd.Wait() }() // reaps it; whoever started the cluster may live longer than the daemon
	if err := c.awaitAPI(ctx, n, ended); err != nil {
		return err
	}
	return c.keepMounts(n)
}

// mountRun puts the node's /run in memory, as it is on a machine. One that an earlier version has filled on the disk stays there.
func (c *Cluster) mountRun(n *Node) error {
	dir := c.runDir(n)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) > 0 {
		return err
	}
	if on, err := mountedOn(dir); on || err != nil { // empty after an uninstall
		return err
	}
	if err := unix.Mount("tmpfs", dir, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=700"); err != nil {
		return fmt.Errorf("node %s: mount a tmpfs on %s: %w", n.Name, dir, err)
	}
	return nil
}

// Shares of the processor, of 1024 that a process or group has unless told.
const (
	clustersShares = 16 << 10 // all development clusters against everything else on this machine
	managerShares  = 16 << 10 // a manager against a worker: with an equal share among dozens of busy nodes the leader loses its lease
)

// weigh keeps the node from being starved: its group would count as one process of this machine, as many as there are, and with it the
// daemons of all nodes: with 30 busy processes beside them three managers changed their leader nine times a minute, with this not once.
// A host that cannot weigh has nothing better. The shares within a node are left to its daemon, as in a real install.
func (c *Cluster) weigh(n *Node) {
	_ = cgroup.Weigh(cgroupRoot, clustersShares)
	if n.Role == "manager" && !c.EqualShares {
		_ = cgroup.Weigh(c.Group(n), managerShares)
	}
}

// mounts is where the node's mount namespace is kept: a machine keeps its mounts when all of Skein's processes die.
func (c *Cluster) mounts(n *Node) string { return filepath.Join(c.nodeDir(n), "mounts") }

func (c *Cluster) keepMounts(n *Node) error {
	path := c.mounts(n)
	if mounted(path) {
		return nil
	}
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDONLY, 0o400)
	if err != nil {
		return err
	}
	f.Close()
	pid, err := c.inside(n)
	if err != nil {
		return err
	}
	// The kernel refuses to bind a mount namespace where the mount would propagate, as it does under systemd.
	if err := errors.Join(unix.Mount(path, path, "", unix.MS_BIND, ""), unix.Mount("", path, "", unix.MS_PRIVATE, "")); err != nil {
		return fmt.Errorf("make %s a private mount: %w", path, err)
	}
	if err := unix.Mount(fmt.Sprintf("/proc/%d/ns/mnt", pid), path, "", unix.MS_BIND, ""); err != nil {
		return fmt.Errorf("keep the mount namespace of node %s: %w", n.Name, err)
	}
	return nil
}

func (c *Cluster) logPath(n *Node) string { return filepath.Join(c.nodeDir(n), "daemon.log") }

// awaitAPI returns when the node's socket answers a ping.
func (c *Cluster) awaitAPI(ctx context.Context, n *Node, ended <-chan error) error {
	ctx, cancel := context.WithTimeout(ctx, startWait)
	defer cancel()
	client := httpClient(n)
	client.Timeout = time.Second // the supervisor keeps the socket of a daemon that has ended, and a ping there waits for ever
	defer client.CloseIdleConnections()
	tick := time.NewTicker(probeStep)
	defer tick.Stop()
	for {
		req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://skein/_ping", nil)
		if err != nil {
			return err
		}
		if resp, err := client.Do(req); err == nil {
			resp.Body.Close()
			if resp.StatusCode == http.StatusOK {
				n.PID = c.daemonPID(n)
				return nil
			}
		}
		select {
		case err := <-ended:
			return fmt.Errorf("the daemon of node %s ended at its start (%v); the end of its log %s:\n%s", n.Name, err, c.logPath(n), tail(c.logPath(n), 15))
		case <-ctx.Done():
			return fmt.Errorf("the daemon of node %s did not answer within %v; the end of its log %s:\n%s", n.Name, startWait, c.logPath(n), tail(c.logPath(n), 15))
		case <-tick.C:
		}
	}
}

func httpClient(n *Node) *http.Client {
	return &http.Client{Transport: &http.Transport{DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		var d net.Dialer
		return d.DialContext(ctx, "unix", n.Socket)
	}}}
}

func tail(path string, lines int) string {
	b, err := os.ReadFile(path)
	if err != nil {
		return err.Error()
	}
	all := strings.Split(strings.TrimSpace(string(b)), "\n")
	return strings.Join(all[max(0, len(all)-lines):], "\n")
}

// off is the file of a node whose link is down because it was killed.
func (c *Cluster) off(n *Node) string { return filepath.Join(c.nodeDir(n), "off") }

// Kill ends everything of the node with SIGKILL: daemon, supervisor, containers. Its link goes down first, because the kernel would close
// their connections, and a machine that loses power tells nobody.
func (c *Cluster) Kill(n *Node) error {
	if err := os.WriteFile(c.off(n), nil, 0o600); err != nil {
		return err
	}
	if err := c.setCable(n, false); err != nil {
		return err
	}

	if err := cgroup.KillTree(c.Group(n)); err != nil {
		return fmt.Errorf("kill node %s: %w", n.Name, err)
	}
	// A killed group is not used again: kernels with cgroup.kill counters (6.18 at least) kill at once what is cloned from a process in
	// a group that was ever killed into one that was not, which is how containers are made.
	if err := cgroup.RemoveTree(c.Group(n)); err != nil {
		return fmt.Errorf("kill node %s: %w", n.Name, err)
	}
	for unix.Unmount(c.mounts(n), unix.MNT_DETACH) == nil { // what was mounted goes, too
	}
	if err := os.Remove(filepath.Join(c.nodeDir(n), "daemon.pid")); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	n.PID = 0
	return nil
}

// powerOn brings the link of a killed node up again. A link that was cut stays so.
func (c *Cluster) powerOn(n *Node) error {
	if _, err := os.Stat(c.off(n)); errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return errors.Join(c.setCable(n, true), os.Remove(c.off(n)))
}
