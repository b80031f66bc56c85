package cli

import (
	"slices"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"skein/cmd/cli/certificates"
	"skein/cmd/cli/cluster"
	"skein/cmd/cli/cron"
	"skein/cmd/cli/daemon"
	"skein/cmd/cli/deploy"
	"skein/cmd/cli/doctor"
	"skein/cmd/cli/logsearch"
	"skein/cmd/cli/monitoring"
	"skein/cmd/cli/ports"
	"skein/cmd/cli/routeport"
	"skein/cmd/cli/routes"
	"skein/cmd/cli/scaling"
	"skein/cmd/cli/secrets"
	"skein/cmd/cli/ui"
	"skein/cmd/cli/upgrade"
	"skein/cmd/cli/volumes"
)

// ownCommands are the verbs below the root that docker does not have.
func ownCommands(d daemon.Client) []*cobra.Command {
	return slices.Concat(cluster.Commands(d), deploy.Commands(d), []*cobra.Command{
		monitoring.AlertCommand(d),
		logsearch.AuditCommand(d),
		scaling.Command(d),
		certificates.Command(d),
		cron.Command(d),
		doctor.Command(d),
		logsearch.GrepCommand(d),
		netCommand(d),
		rebalanceCommand(d),
		registryCommand(d),
		routes.Command(d),
		tokenCommand(d),
		ui.Command(d),
		upgrade.Command(d),
		userCommand(d),
		doctor.WhyCommand(d),
	})
}

func replaceBuild(root *cobra.Command, d daemon.Client) {
	for _, parent := range []*cobra.Command{root, child(root, "image"), child(root, "builder")} {
		if old := child(parent, "build"); old != nil {
			parent.RemoveCommand(old)
			parent.AddCommand(buildCommand(d))
		}
	}
}

// extendServices wraps create and update in the order in which a spec is completed: a plan sees the labels of routes and ports.
func extendServices(root *cobra.Command, d daemon.Client, docker *command.DockerCli) {
	service, stack := child(root, "service"), child(root, "stack")
	create, update := child(service, "create"), child(service, "update")
	routes.AddFlags(create, update, docker)
	routeport.Extend(docker, create, update)
	ports.AddAddresses(create, update, docker)
	deploy.ExtendServiceUpdate(d, docker, update)
	ports.ShowAddresses(child(service, "ls"), docker)
	addRollbackTo(d, child(service, "rollback"))
	service.AddCommand(canaryCommands(d)...)
	service.AddCommand(historyCommand(d))

	ports.ShowAddresses(child(stack, "services"), docker)
	deploy.ReplaceStackDeploy(d, child(stack, "deploy"))
	deploy.ReplaceStackConfig(child(stack, "config"))
	stack.AddCommand(deploy.StackCommands(d)...)
	for _, kind := range []string{"secret", "config"} {
		child(root, kind).AddCommand(secrets.Commands(d, kind)...)
	}
}

// extendContainers lets docker's verbs for containers reach services and the whole cluster.
func extendContainers(root *cobra.Command, d daemon.Client) {
	containers := child(root, "container")
	for _, parent := range []*cobra.Command{root, containers} {
		addServiceExec(d, child(parent, "exec"))
		addRunLike(d, child(parent, "run"))
	}
	addAllNodes(d, child(root, "ps"))
	addAllNodes(d, child(containers, "ls"))
	addClusterTop(d, child(root, "top"))
	monitoring.ExtendTop(child(root, "top"), d)
	root.AddCommand(ports.ForwardCommand(d))
}

// extendImages lets docker's verbs for images reach beyond the node.
func extendImages(image *cobra.Command, d daemon.Client) {
	addPullOn(d, child(image, "pull"))
	addClusterList(d, child(image, "ls"))
	addForget(d, child(image, "rm"))
	image.AddCommand(policyCommand(d))
}

func extendSwarm(swarm *cobra.Command, d daemon.Client) {
	child(swarm, "join-token").AddCommand(joinTokenCommands(d)...)
	swarm.AddCommand(backupCommands(d)...)
	swarm.AddCommand(swarmUpgradeCommand(d))
}

// extendVolumes lets docker's verbs know the volumes of all nodes.
func extendVolumes(root *cobra.Command, d daemon.Client) {
	group := child(root, "volume")
	group.AddCommand(volumeBackup(d), volumeRestore(d), volumeMove(d))
	group.AddCommand(volumes.Commands(d, completeNodes(d))...)
	volumes.ExtendList(d, child(group, "ls"))
	volumes.ExtendInspect(d, child(group, "inspect"))
	volumes.ExtendRemove(d, child(group, "rm"))
	volumes.ExtendPrune(d, child(group, "prune"))
	volumes.ExtendNodeRemove(d, child(child(root, "node"), "rm"))
	volumes.ExtendNodeUpdate(d, child(child(root, "node"), "update"))
	volumes.ExtendStackRemove(d, child(child(root, "stack"), "rm"))
}
