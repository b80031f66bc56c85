package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/context/store"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/remote"
	"skein/cmd/cli/upgrade"
)

const addHelp = `Check the machines, install Skein on them, and found a cluster or join the one of the current context. It shows its plan first, and can be
run again after any failure. It logs in by your own ssh, as root or as a user of sudo without a password. Packages go from this computer to the
machines, which download nothing.`

// adding is one run of "machine add".
type adding struct {
	*plan
	progress
	release, context string
	managers         int
	given            map[string]string
	packages         map[*host]upload
}

type upload struct{ path, sum string }

func addCommand(d daemon.Client) *cobra.Command {
	a := &adding{packages: map[*host]upload{}}
	cmd := &cobra.Command{
		Use: "add [OPTIONS] USER@HOST...", Short: "Make machines nodes of a cluster", Long: addHelp, Args: cobra.MinimumNArgs(1),
		Example: "  skein machine add root@a root@b root@c\n  skein machine add --name staging --release ./dist ann@d:2222",
	}
	agreed, f := consentFlags(cmd), cmd.Flags()
	f.StringVar(&a.release, "release", "", "Directory of the release to install (default: the one that install.sh has installed)")
	f.StringVar(&a.context, "name", "", `Context of the cluster; a new name begins a new cluster (default: the current context, or "skein")`)
	f.IntVar(&a.managers, "managers", 0, "Managers that the cluster is to have (default: 1, and 3 from three nodes on)")
	f.StringToStringVar(&a.given, "address", nil, "USER@HOST=ADDRESS: where other nodes reach a machine (default: on a shared private network, or where ssh does)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		a.out = cmd.OutOrStdout()
		docker, err := d.Docker(cmd)
		if err != nil {
			return err
		}
		if err := a.prepare(cmd.Context(), docker, args); err != nil {
			return fmt.Errorf("%w\nNothing was changed", err)
		}
		if err := a.print(a.out); err != nil {
			return err
		}
		if yes, err := agreed.given(cmd); !yes {
			return err
		}
		fmt.Fprintln(a.out)
		return again(a.carryOut(cmd.Context(), docker))
	}
	return cmd
}

func (a *adding) parse(args []string) (hosts []*host, _ error) {
	for _, arg := range args {
		m, err := remote.Parse(arg)
		if err != nil {
			return nil, err
		}
		h := &host{Machine: m}
		if text, ok := a.given[arg]; ok {
			if h.address, err = netip.ParseAddr(text); err != nil {
				return nil, fmt.Errorf("--address of %s: %w", arg, err)
			}
		}
		if !slices.ContainsFunc(hosts, func(o *host) bool { return o.Machine == m }) {
			hosts = append(hosts, h)
		}
	}
	for name := range a.given {
		if !slices.Contains(args, name) {
			return nil, fmt.Errorf("--address names %.100q, which is none of the machines", name)
		}
	}
	return hosts, nil
}

func (a *adding) prepare(ctx context.Context, docker command.Cli, args []string) error {
	if a.managers < 0 || a.managers > 7 {
		return fmt.Errorf("--managers %d: want 1 to 7", a.managers)
	}
	hosts, err := a.parse(args)
	if err != nil {
		return err
	}
	current := docker.CurrentContext()
	if a.context == "" && current != command.DefaultContextName {
		a.context = current
	}
	a.context = cmp.Or(a.context, "skein")
	var ofContext *remote.Machine
	if m, ok := daemon.MachineOf(docker, a.context); ok {
		ofContext = &m
	} else if _, err := docker.ContextStore().GetMetadata(a.context); err == nil {
		return fmt.Errorf("the context %s does not go by SSH: choose another --name, and name a manager too to join its cluster", a.context)
	} else if err := store.ValidateContextName(a.context); err != nil {
		return err
	}
	if a.plan, err = newPlan(ctx, hosts, ofContext, a.managers); err != nil {
		return err
	}
	return a.findPackages(ctx)
}

func (a *adding) findPackages(ctx context.Context) (err error) {
	var release *upgrade.Release
	for _, h := range a.hosts {
		if h.facts.is("installed") {
			continue
		}
		if release == nil {
			if release, err = upgrade.OpenRelease(ctx, cmp.Or(a.release, filepath.Join(daemon.ConfigDir(), "release"))); err != nil {
				return fmt.Errorf("found no release to install: %w, with --release", err)
			}
		}
		path, sum, err := release.Package(ctx, h.facts.arch(), h.facts.get("format"))
		if err != nil {
			return h.failed("find its package", err)
		}
		a.packages[h], a.version = upload{path, sum}, release.Version
	}
	if i := slices.IndexFunc(a.nodes, func(n swarm.Node) bool { return n.Description.Engine.EngineVersion != a.version }); i >= 0 && release != nil {
		a.warn(`node %s runs version %s: bring all to one with "skein upgrade"`, nameOf(a.nodes[i]), a.nodes[i].Description.Engine.EngineVersion)
	}
	return nil
}

// carryOut joins all machines as workers. Only those whose paths work become managers: one that cannot be reached could cost the quorum.
func (a *adding) carryOut(ctx context.Context, docker command.Cli) error {
	all := slices.Concat(a.hosts, a.others)
	if err := each(a.hosts, func(h *host) error { return a.install(ctx, h) }); err != nil {
		return err
	}
	if err := openFirewalls(ctx, all, a.addresses(), a.encrypted); err != nil {
		return err
	}
	c := through(a.entry)
	defer c.Close()
	if a.entry.nodeID == "" {
		a.say(a.entry.String(), "founding the cluster")
		r, err := c.SwarmInit(ctx, client.SwarmInitOptions{AdvertiseAddr: a.entry.address.String()})
		if a.entry.nodeID = r.NodeID; err != nil {
			return a.entry.failed("found the cluster", err)
		}
	}
	if err := each(a.hosts, func(h *host) error { return a.join(ctx, c, h) }); err != nil {
		return err
	}
	fmt.Fprintln(a.out, "Trying the paths between the nodes")
	if err := a.tryPaths(ctx, c, all); err != nil {
		return err
	}
	for _, h := range a.promoted {
		a.say(h.String(), "becoming a manager")
		if err := c.setRole(ctx, h.nodeID, swarm.NodeRoleManager); err != nil {
			return h.failed("make it a manager", err)
		}
	}
	for _, warning := range append(a.relayed(ctx), tryWebPorts(ctx, a.hosts)...) {
		fmt.Fprintln(a.out, "WARNING:", warning)
	}
	return a.leaveContext(docker, all)
}

func (a *adding) install(ctx context.Context, h *host) error {
	if u, ok := a.packages[h]; ok {
		a.say(h.String(), "installing %s", filepath.Base(u.path))
		f, err := os.Open(u.path)
		if err != nil {
			return err
		}
		defer f.Close()
		if _, err := h.run(ctx, f, "install", h.facts.get("format"), u.sum); err != nil {
			return h.failed("install the package", err)
		}
		// A machine may have no package source, or one without restic. It is a good node all the same.
		if _, err := h.run(ctx, nil, "install_restic"); err != nil && ctx.Err() == nil {
			a.say(h.String(), "restic could not be installed: install it yourself before you back up to a restic repository")
		}
	}
	if err := h.do(ctx, "start its daemon", "start"); err != nil {
		return err
	}
	return h.readMembership(ctx)
}

func (a *adding) join(ctx context.Context, c cluster, h *host) error {
	if h.nodeID == "" {
		a.say(h.String(), "joining")
		if err := tryTCP(ctx, h, []*host{a.entry}); err != nil {
			return err
		}
		r, err := c.SwarmInspect(ctx, client.SwarmInspectOptions{})
		if err != nil {
			return a.entry.failed("get the token", err)
		}
		api := h.api()
		defer api.Close()
		_, err = api.SwarmJoin(ctx, client.SwarmJoinOptions{
			AdvertiseAddr: h.address.String(), RemoteAddrs: []string{netip.AddrPortFrom(a.entry.address, clusterPort).String()}, JoinToken: r.Swarm.JoinTokens.Worker,
		})
		if err := errors.Join(h.failed("join", err), h.readMembership(ctx)); err != nil && h.nodeID == "" { // else the join of a run before has ended
			return err
		}
	}
	if err := c.update(ctx, h.nodeID, func(s *swarm.NodeSpec) { s.Labels[labelSSH] = h.String() }); err != nil {
		return h.failed("label its node", err)
	}
	return h.failed("wait for its node", c.awaitNode(ctx, h.nodeID, time.Minute, trouble))
}

// leaveContext never changes a context that there is.
func (a *adding) leaveContext(docker command.Cli, all []*host) error {
	m, exists := daemon.MachineOf(docker, a.context)
	if exists && !slices.ContainsFunc(all, func(h *host) bool { return h.String() == m.String() }) {
		fmt.Fprintf(a.out, "The machines are ready. The context %s leads elsewhere, to %s: run this again with --name to get one for them.\n", a.context, m)
		return nil
	}
	if !exists {
		if err := daemon.SetContext(docker, a.context, a.entry.Machine); err != nil {
			return fmt.Errorf("make the context %s: %w", a.context, err)
		}
	}
	if daemon.CurrentContext() == "" {
		if err := daemon.UseContext(docker, a.context); err != nil {
			return err
		}
	}
	fmt.Fprintf(a.out, "The machines are ready, in the context %s.\n", a.context)
	switch {
	case os.Getenv("SKEIN_HOST") != "" || os.Getenv("DOCKER_HOST") != "":
		fmt.Fprintf(a.out, "SKEIN_HOST or DOCKER_HOST names another daemon. Next: skein --context %s deploy\n", a.context)
	case daemon.CurrentContext() != a.context:
		fmt.Fprintf(a.out, "Next: skein context use %s\n", a.context)
	default:
		fmt.Fprintln(a.out, "Next: skein deploy")
	}
	return nil
}
