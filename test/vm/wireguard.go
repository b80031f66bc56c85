package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"golang.org/x/net/icmp"
	"golang.org/x/net/ipv4"
	"golang.org/x/sys/unix"

	"skein/cmd/dev"
	"skein/overlay/link"
)

// wireGuard has two nodes with the kernel's WireGuard and one with wireguard-go. Packets between the first two go on while their daemons are
// killed, away and started again.
func wireGuard(g *guest) (err error) {
	if err := script("modprobe tun"); err != nil { // no udev here makes its device file
		return err
	}
	ctx := context.Background()
	c, err := dev.Up(ctx, dev.Options{Name: "wg", Managers: 1, Workers: 1, Binary: "/bin/skein", DefaultEncryption: true})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, dev.Down(c.Name)) }()
	c.Flags = []string{"--userspace-wireguard"}
	if _, err := c.Add(ctx, "worker"); err != nil {
		return err
	}
	c.Flags = nil
	manager := &guest{socket: c.Nodes[0].Socket}
	plugins, err := manager.sk(0, "node", "inspect", "--format", "{{.Description.Engine.Plugins}}", "self")
	if err != nil {
		return err
	}
	if !strings.Contains(plugins, "{WireGuard kernel}") {
		return fmt.Errorf("the node does not report the kernel's WireGuard, so no upgrade would encrypt it: %s", plugins)
	}

	connected := func() error {
		var paths string
		err := until(time.Minute, "six encrypted paths", func() bool {
			out, err := manager.sk(0, "net", "paths")
			paths = fmt.Sprintln(out, err)
			return strings.Count(paths, "direct") == 6 && strings.Count(paths, "yes, kernel") == 4 && strings.Count(paths, "yes, userspace") == 2
		})
		if err != nil {
			return fmt.Errorf("%w:\n%s", err, paths)
		}
		return nil
	}
	if err := connected(); err != nil {
		return err
	}
	peer, err := dialICMP(c.Nodes[0], "10.192.8.1")
	if err != nil {
		return err
	}
	defer peer.Close()
	restarted := make(chan error, 1)
	go func() {
		restarted <- errors.Join(restart(ctx, c, c.Nodes[1]), restart(ctx, c, c.Nodes[0]), connected())
	}()
	sent, err := echoes(peer, func() bool { return len(restarted) > 0 })
	g.note("%d packets over two kills", sent)
	return errors.Join(err, <-restarted)
}

func dialICMP(from *dev.Node, to string) (conn *net.IPConn, err error) {
	ns, err := link.OpenNS("/run/netns/" + from.Namespace)
	if err != nil {
		return nil, err
	}
	defer ns.Close()
	err = ns.Do(func() (err error) {
		conn, err = net.DialIP("ip4:icmp", nil, &net.IPAddr{IP: net.ParseIP(to)})
		return err
	})
	return conn, err
}

// echoes sends each request after the answer to the last, and fails at the first that gets none. The totals of busybox's ping do not tell a lost
// packet from one that was on its way when ping ended.
func echoes(peer *net.IPConn, done func() bool) (sent int, _ error) {
	answer := make([]byte, 1500)
	for ; !done(); sent++ {
		mark := fmt.Appendf(nil, "echo %d", sent)
		request, err := (&icmp.Message{Type: ipv4.ICMPTypeEcho, Body: &icmp.Echo{Seq: sent, Data: mark}}).Marshal(nil)
		if err != nil {
			return sent, err
		}
		_, err = peer.Write(request)
		err = errors.Join(err, peer.SetReadDeadline(time.Now().Add(5*time.Second)))
		for n := 0; err == nil && (!bytes.HasSuffix(answer[:n], mark) || answer[0] != byte(ipv4.ICMPTypeEchoReply)); {
			n, _, err = peer.ReadFrom(answer)
		}
		if err != nil {
			return sent, fmt.Errorf("%s: %w", mark, err)
		}
	}
	return sent, nil
}

// restart keeps the daemon away until its peers' probes have given up on it.
func restart(ctx context.Context, c *dev.Cluster, n *dev.Node) error {
	if err := unix.Kill(n.PID, unix.SIGKILL); err != nil {
		return err
	}
	time.Sleep(8 * time.Second)
	return c.Start(ctx, n)
}

// benchTunnel measures the kernel's WireGuard, which the host may lack.
func benchTunnel(g *guest) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	out, code, err := command(3*time.Minute, self, "bench", "-only", "tunnel", "-metrics", "rr,stream", "-rounds", "7", "-slice", "1s")
	if g.note("%s", out); err == nil && code != 0 {
		err = fmt.Errorf("exit code %d", code)
	}
	return err
}
