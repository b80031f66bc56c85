package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/moby/moby/client"

	"skein/cmd/dev"
	"skein/runtime/cgroup"
)

// swarmRuns is the most rounds of run --rm that Docker gets, since each takes it a good part of a second.
const swarmRuns = 10

// dockerSwarm compares the times of run --rm, scaling and updates with those of Docker Swarm.
func (b *bench) dockerSwarm(ctx context.Context) error {
	if !b.hasSwarm() {
		return nil
	}
	fmt.Println(" Swarm")
	peer := b.withSwarm()
	peer.opts.rounds = min(b.opts.rounds, swarmRuns)
	err := peer.swarmTurn(ctx)
	if err := errors.Join(err, peer.down()); err != nil {
		return err
	}
	return b.inTurns(0, func(c *bench, v build) error {
		fmt.Printf(" %s\n", v)
		if err := c.swarmTurn(ctx); err != nil {
			return err
		}
		for _, name := range c.timings.names {
			target(0.15).printTimes(name+", over Swarm", middle(c.timings.walls[name]), middle(peer.timings.walls[name]))
		}
		return nil
	})
}

func (b *bench) swarmTurn(ctx context.Context) error {
	b.timings = &timings{}
	if err := b.up(ctx, 3, 0); err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{b.runs, b.scale, b.update} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return b.updateMonitored(ctx, defaultMonitor)
}

func (b *bench) hasSwarm() bool { return b.hasDockerd() && installed("iptables") }

// withSwarm returns a bench whose cluster will run Docker Swarm.
func (b *bench) withSwarm() *bench { return &bench{opts: b.opts, dir: b.dir, isSwarm: true} }

// becomeSwarm puts Docker's daemons in the places of Skein's.
func (b *bench) becomeSwarm(ctx context.Context) error {
	for i, n := range b.Nodes {
		_, err := b.apis[i].SwarmLeave(ctx, client.SwarmLeaveOptions{Force: true}) // which frees the port of VXLAN
		if err := errors.Join(err, cgroup.KillTree(b.Group(n)), cgroup.RemoveTree(b.Group(n))); err != nil {
			return err
		}
		if err := b.startDockerd(ctx, i); err != nil {
			return fmt.Errorf("start dockerd on %s: %w", n.Name, err)
		}
		if err := b.joinSwarm(ctx, n, b.apis[i]); err != nil {
			return fmt.Errorf("join %s: %w", n.Name, err)
		}
	}
	return printDockerVersion(ctx, b.apis[0].DaemonHost())
}

// startDockerd starts a node's daemon with an empty /run, as after a boot.
func (b *bench) startDockerd(ctx context.Context, i int) error {
	n := b.Nodes[i]
	dir, group := filepath.Join(b.dir, b.hostname(n)), b.Group(n)
	if err := errors.Join(b.apis[i].Close(), os.RemoveAll(dir+"/run"), os.MkdirAll(dir+"/run", 0o700)); err != nil {
		return err
	}
	path, _ := exec.LookPath(b.opts.dockerd) // it is installed
	socket := "unix://" + dir + "/sock"
	cmd := exec.Command(b.opts.binary, "dev-enter", "--netns", "/run/netns/"+n.Namespace, "--cgroup", group+"/daemon", "--run-dir", dir+"/run", "--",
		path, "--data-root", dir+"/data", "-H", socket, "--cgroup-parent", group, "--insecure-registry", b.Subnet.String())
	cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(path)+":"+os.Getenv("PATH"))
	ctx, ended := context.WithCancelCause(ctx)
	go func() { // until the cluster is taken down
		_, err := timed(cmd)
		ended(err)
	}()
	api, err := client.New(client.WithHost(socket), client.WithAPIVersion("1.41"))
	if err != nil {
		return err
	}
	b.apis[i] = api
	err = b.until(ctx, func() error { _, err := api.Ping(ctx, client.PingOptions{}); return err })
	return errors.Join(err, context.Cause(ctx))
}

func (b *bench) joinSwarm(ctx context.Context, n *dev.Node, api *client.Client) error {
	if n == b.Nodes[0] {
		_, err := api.SwarmInit(ctx, client.SwarmInitOptions{ListenAddr: n.Address, AdvertiseAddr: n.Address})
		return err
	}
	first, err := b.apis[0].SwarmInspect(ctx, client.SwarmInspectOptions{})
	if err == nil {
		_, err = api.SwarmJoin(ctx, client.SwarmJoinOptions{ListenAddr: n.Address, AdvertiseAddr: n.Address, RemoteAddrs: []string{b.Nodes[0].Address}, JoinToken: first.Swarm.JoinTokens.Manager})
	}
	return err
}

// removeSystemdGroups ends the nodes, and removes the cgroups that runc makes in a hierarchy that Skein does not use.
func (b *bench) removeSystemdGroups() error {
	group := filepath.Dir(b.Group(b.Nodes[0]))
	err := cgroup.KillTree(group)
	var dirs []string
	_ = filepath.WalkDir("/sys/fs/cgroup/systemd"+group, func(path string, d os.DirEntry, err error) error { // cgroup v2 has none
		if err == nil && d.IsDir() {
			dirs = append(dirs, path)
		}
		return err
	})
	for _, dir := range slices.Backward(dirs) {
		err = errors.Join(err, os.Remove(dir))
	}
	_ = os.Remove("/sys/fs/cgroup/systemd" + filepath.Dir(group)) // unless another cluster uses it
	return err
}
