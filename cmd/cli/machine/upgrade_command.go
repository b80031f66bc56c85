package machine

import (
	"context"

	"github.com/containerd/errdefs"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/remote"
	"skein/cmd/cli/upgrade"
	"skein/manager/api/endpoint"
	"skein/manager/api/memberset"
)

// UpgradeCommand is "skein upgrade". It asks no question, because it stops no container and scripts rely on that.
func UpgradeCommand(d daemon.Client) *cobra.Command {
	return upgrade.Command(d, func(cmd *cobra.Command, u *upgrade.Upgrade) error {
		o := planOptions{consent: consent{yes: true, planOnly: u.PlanOnly}}
		return o.run(d, cmd, &upgradeVerb{Upgrade: u, outside: sshUpgradeWorld{}})
	})
}

// sshUpgradeWorld works on the hosts of an sshWorld.
type sshUpgradeWorld struct{}

func (sshUpgradeWorld) levels(ctx context.Context, manager *host) (levels upgrade.Levels, _ error) {
	err := manager.daemon.(httpDaemon).get(ctx, "/skein/upgrade", &levels)
	if errdefs.IsNotFound(err) || errdefs.IsNotImplemented(err) {
		return upgrade.Levels{}, nil // the first release
	}
	return levels, err
}

func (sshUpgradeWorld) memberSets(ctx context.Context, manager *host) (sets []memberset.Set, _ error) {
	err := manager.daemon.(httpDaemon).get(ctx, endpoint.ListMemberSets.Path, &sets)
	return sets, err
}

func (sshUpgradeWorld) target(login remote.Machine) upgrade.Target { return upgrade.Shell(login.Run) }
