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

// dockerSwarm makes the measurements of services on Docker Swarm, whose daemons take the places of Skein's in a development cluster.
func (b *bench) dockerSwarm(ctx context.Context) (err error) {
	if !installed(b.opts.dockerd) || !installed("iptables") {
		return nil
	}
	c := &bench{opts: b.opts, dir: b.dir}
	defer func() { err = errors.Join(err, c.removeSystemdGroups(), c.down()) }()
	if err := c.up(ctx, 3, 0); err != nil {
		return err
	}
	for i, n := range c.Nodes {
		if err := c.replaceDaemon(ctx, i); err != nil {
			return fmt.Errorf("start dockerd on %s: %w", n.Name, err)
		}
		if err := c.joinSwarm(ctx, n, c.apis[i]); err != nil {
			return fmt.Errorf("join %s: %w", n.Name, err)
		}
	}
	for _, step := range []func(context.Context) error{c.idle, c.scale, c.update, c.failover} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (b *bench) replaceDaemon(ctx context.Context, i int) error {
	n := b.Nodes[i]
	dir, group := filepath.Join(b.dir, n.Name), b.Group(n)
	_, err := b.apis[i].SwarmLeave(ctx, client.SwarmLeaveOptions{Force: true}) // which frees the port of VXLAN
	if err := errors.Join(err, b.apis[i].Close(), cgroup.KillTree(group), cgroup.RemoveTree(group), os.MkdirAll(dir+"/run", 0o700)); err != nil {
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
	if b.Cluster == nil {
		return nil
	}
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
