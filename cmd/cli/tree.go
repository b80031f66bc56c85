package cli

import (
	"slices"

	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"skein/cmd/cli/apps"
	"skein/cmd/cli/daemon"
	"skein/cmd/cli/deploy"
	"skein/cmd/cli/doctor"
	"skein/cmd/cli/machine"
	"skein/cmd/cli/migrate"
	"skein/cmd/cli/routes"
	"skein/cmd/cli/ui"
	"skein/cmd/cli/verbs"
	"skein/cmd/cli/volumes"
)

// ownCommands are the verbs below the root that docker does not have.
func ownCommands(d daemon.Client) []*cobra.Command {
	backups := volumes.BackupsCommand(d, deploy.AwaitRestarted)
	volumes.AcceptRelativeFolders(d, backups)
	return slices.Concat(verbs.ClusterCommands(d), deploy.Commands(d), []*cobra.Command{
		verbs.AlertCommand(d),
		verbs.AuditCommand(d),
		verbs.AutoscaleCommand(d),
		backups,
		verbs.CertificateCommand(d),
		verbs.CronCommand(d),
		doctor.Command(d),
		verbs.GrepCommand(d),
		verbs.RequestsCommand(d),
		machine.Command(d),
		migrate.Command(d),
		verbs.NetCommand(d),
		verbs.RebalanceCommand(d),
		verbs.RegistryCommand(d),
		routes.Command(d),
		verbs.TokenCommand(d),
		ui.Command(d),
		ui.PageCommand(d),
		ui.ReaderCommand(),
		machine.UpgradeCommand(d),
		verbs.UserCommand(d),
		doctor.WhyCommand(d),
	})
}

func replaceBuild(root *cobra.Command, d daemon.Client) {
	for _, parent := range []*cobra.Command{root, child(root, "image"), child(root, "builder")} {
		if old := child(parent, "build"); old != nil {
			parent.RemoveCommand(old)
			parent.AddCommand(verbs.BuildCommand(d))
		}
	}
}

// extendServices wraps create and update in the order in which a spec is completed: a plan sees the labels of routes and ports.
func extendServices(root *cobra.Command, d daemon.Client, docker *command.DockerCli) {
	service, stack := child(root, "service"), child(root, "stack")
	create, update := child(service, "create"), child(service, "update")
	routes.AddFlags(d, create, update, docker)
	routes.ChoosePorts(docker, create, update)
	verbs.AddAddresses(create, update, docker)
	deploy.ExtendServiceCreate(d, docker, create)
	deploy.ExtendServiceUpdate(d, docker, update)
	deploy.ExtendServiceScale(d, docker, child(service, "scale"))
	verbs.ShowAddresses(child(service, "ls"), docker)
	verbs.AddRollbackTo(d, child(service, "rollback"))
	deploy.ExtendServiceRollback(d, docker, child(service, "rollback"))
	service.AddCommand(verbs.CanaryCommands(d)...)
	service.AddCommand(verbs.HistoryCommand(d))

	verbs.ShowAddresses(child(stack, "services"), docker)
	deploy.ReplaceStackDeploy(d, child(stack, "deploy"))
	deploy.ReplaceStackConfig(d, child(stack, "config"))
	stack.AddCommand(deploy.StackCommands(d)...)
	verbs.HideProjectFiles(child(child(root, "secret"), "ls"), docker)
	for _, kind := range []string{"secret", "config"} {
		child(root, kind).AddCommand(verbs.VersionCommands(d, kind, deploy.AwaitUpdates)...)
	}
}

// extendContainers lets docker's verbs for containers reach services and the whole cluster.
func extendContainers(root *cobra.Command, d daemon.Client) {
	containers := child(root, "container")
	for _, parent := range []*cobra.Command{root, containers} {
		verbs.AddServiceExec(d, child(parent, "exec"))
		verbs.AddServiceCopy(d, child(parent, "cp"))
		verbs.AddRunLike(d, child(parent, "run"))
		verbs.AddComposeHabits(child(parent, "exec"))
		verbs.AddComposeHabits(child(parent, "run"))
	}
	verbs.AddAllNodes(d, child(root, "ps"))
	verbs.AddAllNodes(d, child(containers, "ls"))
	verbs.AddClusterTop(d, child(root, "top"))
	verbs.AddTopHistory(child(root, "top"), d)
	root.AddCommand(verbs.ForwardCommand(d))
}

// appCommands lets logs and restart take apps, and returns the verbs that take nothing else.
func appCommands(root *cobra.Command, d daemon.Client, docker *command.DockerCli) []*cobra.Command {
	apps.ExtendLogs(d, child(root, "logs"))
	apps.ExtendRestart(d, child(root, "restart"))
	apps.ExplainOffAndOn(d, child(root, "stop"))
	apps.ExplainOffAndOn(d, child(root, "start"))
	service := child(root, "service")
	return []*cobra.Command{apps.StatusCommand(d), apps.ScaleCommand(d, child(service, "scale")), apps.RollbackCommand(d, docker, child(service, "rollback"))}
}

// extendImages lets docker's verbs for images reach beyond the node.
func extendImages(image *cobra.Command, d daemon.Client) {
	verbs.AddPullOn(d, child(image, "pull"))
	verbs.AddClusterList(d, child(image, "ls"))
	verbs.AddForget(d, child(image, "rm"))
	image.AddCommand(verbs.PolicyCommand(d))
}

func extendSwarm(swarm *cobra.Command, d daemon.Client) {
	child(swarm, "join-token").AddCommand(verbs.JoinTokenCommands(d)...)
	verbs.RepeatOutOfSequence(child(swarm, "join-token"))
	verbs.WarnOfLimitedTokens(d, child(swarm, "join-token"))
	swarm.AddCommand(verbs.BackupCommands(d)...)
	swarm.AddCommand(verbs.SwarmUpgradeCommand(d))
}

// extendVolumes lets docker's verbs know the volumes of all nodes.
func extendVolumes(root *cobra.Command, d daemon.Client) {
	group := child(root, "volume")
	group.AddCommand(volumes.Commands(d, deploy.AwaitRestarted)...)
	volumes.ExtendList(d, child(group, "ls"))
	volumes.ExtendInspect(d, child(group, "inspect"))
	volumes.ExtendRemove(d, child(group, "rm"))
	volumes.ExtendPrune(d, child(group, "prune"))
	volumes.AcceptRelativeFolders(d, group)
	volumes.ExtendNodeRemove(d, child(child(root, "node"), "rm"))
	deploy.ExtendNodeUpdate(d, child(child(root, "node"), "update")) // innermost: what a drain stops depends on where the volumes are by then
	volumes.ExtendNodeUpdate(d, child(child(root, "node"), "update"))
	volumes.ExtendStackRemove(d, child(child(root, "stack"), "rm"))
}
