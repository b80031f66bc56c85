package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"skein/cmd/dev"
)

// wireGuard has two nodes with the kernel's WireGuard and one with wireguard-go. Packets between the first two go on while their daemons are
// killed, away and started again.
func wireGuard(g *guest) (err error) {
	if err := script("modprobe tun"); err != nil { // no udev here makes its device file
		return err
	}
	ctx := context.Background()
	c, err := dev.Up(ctx, dev.Options{Name: "wg", Managers: 1, Workers: 1, Binary: "/bin/skein"})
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
	if _, err := manager.sk(0, "cluster", "set", "encryption=on"); err != nil {
		return err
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
	restarted := make(chan error, 1)
	go func() {
		restarted <- errors.Join(restart(ctx, c, c.Nodes[1]), restart(ctx, c, c.Nodes[0]), connected())
	}()
	sent := 0
	for ; len(restarted) == 0; sent += 200 { // each follows the answer to the last, so ping's own small buffer drops none
		out, _, e := command(time.Minute, "nsenter", "--net=/run/netns/"+c.Nodes[0].Namespace, "ping", "-q", "-c", "200", "-A", "-w", "40", "10.192.8.1")
		if !strings.Contains(out, "200 packets transmitted, 200 packets received") {
			err = errors.Join(err, e, errors.New(out))
		}
	}
	g.note("%d packets over two kills", sent)
	return errors.Join(err, <-restarted)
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
