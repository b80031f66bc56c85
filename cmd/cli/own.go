package cli

import (
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"skein/cmd/cli/certificates"
	"skein/cmd/cli/cluster"
	"skein/cmd/cli/cron"
	"skein/cmd/cli/daemon"
	"skein/cmd/cli/doctor"
	"skein/cmd/cli/logsearch"
	"skein/cmd/cli/monitoring"
	"skein/cmd/cli/routes"
	"skein/cmd/cli/scaling"
	"skein/cmd/cli/ui"
	"skein/cmd/cli/upgrade"
)

// ownCommands are the verbs of Skein that talk to a daemon: a file or a package per noun.
func (a *app) ownCommands() []*cobra.Command {
	return append(cluster.Commands(a.daemon()),
		monitoring.AlertCommand(a.daemon()),
		certificates.Command(a.daemon()),
		cron.Command(a.daemon()),
		doctor.Command(a.daemon()),
		doctor.WhyCommand(a.daemon()),
		a.netCommand(),
		rebalanceCommand(a.daemon()),
		a.registryCommand(),
		scaling.Command(a.daemon()),
		routes.Command(a.daemon()),
		a.tokenCommand(),
		ui.Command(a.daemon(), a.userToken),
		upgrade.Command(a.daemon()),
		a.userCommand(),
		logsearch.AuditCommand(a.daemon()),
		logsearch.GrepCommand(a.daemon()),
	)
}

// daemon is for commands in other packages.
func (a *app) daemon() daemon.Client {
	return daemon.Client{Ask: a.ask, Request: a.request, Docker: func(cmd *cobra.Command) (command.Cli, error) { return a.docker, a.initDocker(cmd) }}
}
