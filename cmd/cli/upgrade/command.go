// Package upgrade is "skein upgrade": it takes a cluster to another version, one node at a time.
//
// Through the API it only reads, and sets labels. Files reach the nodes by the administrator's own SSH login or command, so daemons have no route that replaces their
// program, and need not know this command. This package has the releases, the order of the nodes and the rules of health. The planner in
// package machine finds the cluster, knows the logins, and reads the result back.
package upgrade

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/cmd/cli/upgrade/manifest"
	"skein/manager/api"
)

const help = `Install RELEASE, the directory or URL of a release or a skein binary, on one node after the other: managers first, the leader last of them.
Workers that are too old for RELEASE come before the managers. No minor release can be skipped.
Without RELEASE it installs the release that install.sh or "go run ./cmd/install" has put on this computer.
Containers go on running. The next node waits until this one is healthy, and a failure stops the upgrade.
To go back, name the previous release. That works until the feature level rises: see "skein swarm upgrade".
As its last step it encrypts a plain cluster that has no encryption=off, if all nodes have the kernel's WireGuard and reach each other directly.

Nodes are reached by SSH and get a .deb, an .rpm or the binary, whichever they have. The command of --exec takes the place of SSH. It runs on this
machine, with NODE_ID, NODE_NAME, NODE_ADDRESS, NODE_ARCH, NODE_ROLE, RELEASE_VERSION and RELEASE_BINARY in its environment.`

type options struct {
	Upgrade
	describe bool
}

// A Planner finds the cluster and its machines, and carries an upgrade out on them.
type Planner func(*cobra.Command, *Upgrade) error

// Command is "skein upgrade".
func Command(c daemon.Client, planner Planner) *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use: "upgrade [OPTIONS] [RELEASE]", Short: "Take the cluster to another version, node by node", Long: help, Args: cobra.MaximumNArgs(1),
		Example: "  skein upgrade\n  skein upgrade --plan ./dist\n  skein upgrade --ssh 'ssh -l admin' ./dist",
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case o.describe:
				return json.NewEncoder(cmd.OutOrStdout()).Encode(manifest.Manifest{Version: cmd.Root().Version, FeatureLevel: api.FeatureLevel})
			case o.Timeout <= 0 || o.Monitor < 0:
				return errors.New("--timeout must be above 0, and --monitor not below")
			case !o.PlanOnly && (!o.List.IsTable() || len(o.List.Filters) > 0):
				return errors.New("--format, --quiet and --filter go with --plan: choose nodes with --node or --skip")
			case !o.PlanOnly && o.hasOwnCommand() && runtime.GOOS == "windows":
				return errors.New("--ssh and --exec need the shell of Linux or macOS: run it there, or in WSL")
			}
			return o.run(cmd, cmp.Or(args...), planner)
		},
	}
	o.List = output.ListFlags(cmd)
	f := cmd.Flags()
	f.BoolVar(&o.PlanOnly, "plan", false, "Show the steps and change nothing")
	f.StringSliceVar(&o.only, "node", nil, "Only these nodes, even if they are down")
	f.StringSliceVar(&o.skip, "skip", nil, "Leave these nodes out")
	f.BoolVar(&o.force, "force", false, "Upgrade the node of a member of a set although another member is missing")
	f.StringVar(&o.ssh, "ssh", "", `Command that logs in at a node's address, as root or as a user of sudo (default: the login of "machine add", else ssh)`)
	f.StringVar(&o.exec, "exec", "", "Shell command that installs on one node and restarts its daemon")
	f.DurationVar(&o.Timeout, "timeout", 5*time.Minute, "Time for one node to install and become healthy")
	f.DurationVar(&o.Monitor, "monitor", 10*time.Second, "Time for which a node must stay healthy")
	f.BoolVar(&o.describe, "describe", false, "Print this binary's version and feature level")
	f.Lookup("describe").Hidden = true
	cmd.MarkFlagsMutuallyExclusive("ssh", "exec")
	names := daemon.Complete(c, "/nodes", func(n struct{ Description struct{ Hostname string } }) string { return n.Description.Hostname })
	for _, flag := range []string{"node", "skip"} {
		_ = cmd.RegisterFlagCompletionFunc(flag, names) // fails for unknown flags only
	}
	return cmd
}

func (o *options) run(cmd *cobra.Command, place string, planner Planner) error {
	if isURL(place) {
		dir, err := os.MkdirTemp("", "skein-release-")
		if err != nil {
			return err
		}
		defer os.RemoveAll(dir)
		if err := fetchManifest(cmd.Context(), place, dir); err != nil {
			return err
		}
		place = dir
	}
	var err error
	if place == "" {
		o.Release, err = installedRelease(cmd.Context(), cmd.Root().Version)
	} else {
		o.Release, err = OpenRelease(cmd.Context(), place)
	}
	if err != nil {
		return err
	}
	o.forwardOnly = place == ""
	o.Out = cmd.OutOrStdout()
	o.Err = cmd.ErrOrStderr()
	return planner(cmd, &o.Upgrade)
}

// installedRelease returns the release that install.sh or cmd/install has noted, which "machine add" installs too.
func installedRelease(ctx context.Context, ownVersion string) (*Release, error) {
	release, err := OpenRelease(ctx, filepath.Join(daemon.ConfigDir(), "release"))
	if errors.Is(err, os.ErrNotExist) {
		return nil, errors.New("no release is installed on this computer: name the directory or the URL of one, or a skein binary: skein upgrade --plan ./dist")
	}
	if err != nil {
		return nil, err
	}
	if release.Version != ownVersion {
		return nil, fmt.Errorf("this is skein %s, but the release on this computer is %s: install Skein here again, or name a release", ownVersion, release.Version)
	}
	return release, nil
}
