// Package upgrade is "skein upgrade": it takes a cluster to another version, one node at a time.
//
// It only reads the API. Files reach the nodes by the administrator's own SSH login or command, so daemons have no route that replaces their
// program, and need not know this command.
package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/manager/api"
	"skein/manager/api/printable"
)

const help = `Install RELEASE, the directory of a release or a skein binary, on one node after the other: managers first, the leader last of them.
Containers go on running. The next node waits until this one is healthy, and a failure stops the upgrade.
To go back, name the former release. That works until the feature level rises: see "skein swarm upgrade".

Nodes are reached by SSH and get a .deb, an .rpm or the binary, whichever they have. The command of --exec takes the place of SSH. It runs on this
machine, with NODE_ID, NODE_NAME, NODE_ADDRESS, NODE_ARCH, NODE_ROLE, RELEASE_VERSION and RELEASE_BINARY in its environment.`

type options struct {
	selection
	ssh, exec        string
	timeout, monitor time.Duration
	plan, describe   bool
	list             *output.Options
}

// Command is "skein upgrade".
func Command(c daemon.Client) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use: "upgrade [OPTIONS] RELEASE", Short: "Take the cluster to another version, node by node", Long: help, Args: cobra.MaximumNArgs(1),
		Example: "  skein upgrade --plan ./dist\n  skein upgrade --ssh 'ssh -l admin' ./dist",
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case o.describe:
				return json.NewEncoder(cmd.OutOrStdout()).Encode(Release{Version: cmd.Root().Version, FeatureLevel: api.FeatureLevel})
			case len(args) == 0:
				return errors.New("name the directory of a release, or a skein binary: skein upgrade --plan ./dist")
			case o.timeout <= 0 || o.monitor < 0:
				return errors.New("--timeout must be above 0, and --monitor not below")
			case !o.plan && (!o.list.IsTable() || len(o.list.Filters) > 0):
				return errors.New("--format, --quiet and --filter go with --plan: choose nodes with --node or --skip")
			case !o.plan && runtime.GOOS == "windows":
				return errors.New("installing needs the shell of Linux or macOS: run it there, or in WSL; --plan works here")
			}
			return o.run(c, cmd, args[0])
		},
	}
	o.list = output.ListFlags(cmd)
	f := cmd.Flags()
	f.BoolVar(&o.plan, "plan", false, "Show the steps and change nothing")
	f.StringSliceVar(&o.only, "node", nil, "Only these nodes, even if they are down")
	f.StringSliceVar(&o.skip, "skip", nil, "Leave these nodes out")
	f.BoolVar(&o.force, "force", false, "Upgrade the node of a member of a set although another member is missing")
	f.StringVar(&o.ssh, "ssh", "ssh", "Command that logs in at a node's address, as root or as a user of sudo")
	f.StringVar(&o.exec, "exec", "", "Shell command that installs on one node and restarts its daemon")
	f.DurationVar(&o.timeout, "timeout", 5*time.Minute, "Time for one node to install and become healthy")
	f.DurationVar(&o.monitor, "monitor", 10*time.Second, "Time for which a node must stay healthy")
	f.BoolVar(&o.describe, "describe", false, "Print this binary's version and feature level")
	f.Lookup("describe").Hidden = true
	cmd.MarkFlagsMutuallyExclusive("ssh", "exec")
	names := daemon.Complete(c, "/nodes", func(n struct{ Description struct{ Hostname string } }) string { return n.Description.Hostname })
	for _, flag := range []string{"node", "skip"} {
		_ = cmd.RegisterFlagCompletionFunc(flag, names) // fails for unknown flags only
	}
	return cmd
}

func (o *options) run(c daemon.Client, cmd *cobra.Command, path string) error {
	ctx, out := cmd.Context(), cmd.OutOrStdout()
	release, err := OpenRelease(ctx, path)
	if err != nil {
		return err
	}
	if _, err := c.Docker(cmd); err != nil { // the client keeps the context of its first use, and readState's is short
		return err
	}
	read := func() (state, error) { return readState(c, cmd) }
	s, err := read()
	if err != nil {
		return err
	}
	steps, err := plan(s, release, o.selection)
	if err != nil {
		return err
	}
	if len(steps) == 0 && o.list.IsTable() {
		fmt.Fprintf(out, "Nothing to do: the nodes run version %s.\n", release.Version)
		return nil
	}
	table := output.Table[node]{
		Header: []string{"NAME", "ROLE", "ADDRESS", "ARCH", "FROM", "TO"},
		Row: func(n node) []string {
			return []string{n.Name, n.role(), n.Address, n.Arch, n.Version, release.Version}
		},
	}
	if err := table.Print(out, o.list, steps); err != nil {
		return err
	}
	for _, w := range warnings(s, release, steps) {
		fmt.Fprintln(cmd.ErrOrStderr(), w)
	}
	if o.plan {
		return nil
	}
	in := &installer{release: release, ssh: o.ssh, exec: o.exec, verified: map[File]bool{}}
	for _, n := range steps {
		limited, cancel := context.WithTimeout(ctx, o.timeout)
		_, err := in.choose(limited, n)
		cancel()
		if err != nil {
			return fmt.Errorf("nothing was changed: node %s: %w", n.Name, err)
		}
	}
	r := rollout{release: release, selection: o.selection, timeout: o.timeout, monitor: o.monitor, read: read, install: in.install, out: out}
	if s, err = r.run(ctx); err != nil {
		return err
	}
	fmt.Fprintf(out, "Done: these nodes run version %s.\n", release.Version)
	if !s.risesAt.IsZero() {
		fmt.Fprintf(out, "The way back closes %s, and new features wait for that. To have them now: skein swarm upgrade --finish\n", printable.Time(s.risesAt))
	}
	return nil
}
