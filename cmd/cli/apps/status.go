package apps

import (
	"cmp"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/api/types/system"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/deploy"
	"skein/cmd/cli/output"
	"skein/manager/api/certificate"
	"skein/manager/api/endpoint"
	"skein/manager/api/health"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/manager/api/spelling"
)

// service and app add what the specs say to the leader's judgement.
type service struct {
	health.Service
	Image     string
	Addresses []string
	UpdatedAt time.Time
	job       bool
	ranked    []deploy.RankedAddress
}

type app struct {
	health.App
	Services []service
}

var serviceTable = output.Table[service]{
	Header: []string{"SERVICE", "HEALTH", "TASKS", "ADDRESS", "IMAGE", "LAST BACKUP"},
	Row: func(s service) []string {
		tasks := fmt.Sprintf("%d/%d", s.Running, s.Wanted)
		if s.job {
			tasks = "job"
		}
		return []string{s.Name, healthWord(s.State, s.Stopped), tasks, cmp.Or(strings.Join(s.addresses(), ", "), "-"), s.Image, lastBackup(s.LastBackup, s)}
	},
}

var appTable = output.Table[app]{
	Header: []string{"APP", "HEALTH", "TASKS", "ADDRESS", "VERSION", "LAST DEPLOY", "LAST BACKUP"},
	Row: func(a app) []string {
		var running, wanted int
		for _, s := range a.Services {
			running += s.Running
			wanted += s.Wanted
		}
		address := cmp.Or(strings.Join(a.mainAddress(), ""), "-")
		version, deployed := a.Services[0].Image, ago(a.Services[0].UpdatedAt)
		if d := a.Deploy; d.Revision != 0 {
			if version, deployed = fmt.Sprint("revision ", d.Revision), ago(d.Started); d.State != project.Succeeded {
				version += ", " + stateOfDeploy(d)
			}
		}
		return []string{a.Name, healthWord(a.State, a.Stopped != nil), fmt.Sprintf("%d/%d", running, wanted), address, version, deployed, lastBackup(a.LastBackup, a.Services...)}
	},
}

func (s service) addresses() []string { return distinct(s.Addresses) }

// mainAddress returns the app's address of the best rank, with the number of its other addresses. It is nil without any.
func (a app) mainAddress() []string {
	var all []string
	var ranked []deploy.RankedAddress
	for _, s := range a.Services {
		all = append(all, s.Addresses...)
		ranked = append(ranked, s.ranked...)
	}
	all = distinct(all)
	if len(all) <= 1 {
		return all
	}
	best := slices.MinFunc(ranked, func(a, b deploy.RankedAddress) int { return cmp.Compare(a.Rank, b.Rank) })
	return []string{fmt.Sprintf("%s +%d", best.Text, len(all)-1)}
}

func distinct(list []string) (kept []string) {
	for _, item := range list {
		if !slices.Contains(kept, item) {
			kept = append(kept, item)
		}
	}
	return kept
}

func stateOfDeploy(d health.Deploy) string {
	if d.Stuck != "" {
		return "stuck"
	}
	return string(d.State)
}

func printStuckDeploys(w io.Writer, apps []app, shown []service) {
	for _, a := range apps {
		isOfApp := func(s service) bool {
			return slices.ContainsFunc(a.Services, func(own service) bool { return own.Name == s.Name })
		}
		if a.Deploy.Stuck == "" || !slices.ContainsFunc(shown, isOfApp) {
			continue
		}
		fmt.Fprintln(w)
		printWrapped(w, fmt.Sprintf("Deploy %s is stuck: %s", project.ID(a.Stack, a.Deploy.Revision), a.Deploy.Stuck))
		printWrapped(w, "  See: skein why "+a.Stack)
		if a.Deploy.State == project.Running {
			printWrapped(w, "  To give it up: skein deploy cancel "+a.Stack)
		}
	}
}

func ago(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return printable.Time(t)
}

// StatusCommand is "status".
func StatusCommand(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "status [STACK|SERVICE]", Short: "Show the apps with their health and addresses", Args: cobra.MaximumNArgs(1), ValidArgsFunction: CompleteNames(d)}
	o := output.ListFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		isOverview := len(args) == 0 && o.IsTable()
		onTerminal := terminalWidth(cmd.OutOrStdout()) > 0

		reads := daemon.Reads("/services", appsPath(cmp.Or(args...)), endpoint.ListCertificates.Path, "/info")
		if isOverview {
			reads = append(reads, daemon.Reads(endpoint.ListConditions.Path, endpoint.ListVolumes.Path)...)
		}
		if isOverview && onTerminal {
			reads = append(reads, daemon.Reads("/nodes")...)
		}
		d.ReadAhead(cmd, reads...)

		apps, err := read(d, cmd, cmp.Or(args...))
		if err != nil {
			return err
		}

		switch {
		case len(args) > 0:
			return printDetails(d, cmd, o, apps, args[0])
		case !o.IsTable():
			return appTable.Print(cmd.OutOrStdout(), o, apps)
		}

		all, readErr := readCauses(d, cmd) // The table is of use without them.
		if !onTerminal {
			return cmp.Or(printPipedOverview(cmd, o, apps, all), readErr)
		}

		var nodes []swarm.Node
		_ = d.Get(cmd, "/nodes", &nodes) // Without them, the totals count only apps.
		return cmp.Or(printTerminalOverview(cmd, o, apps, all, nodes), readErr)
	}
	return cmd
}

func printDetails(d daemon.Client, cmd *cobra.Command, o *output.Options, apps []app, name string) error {
	shown, err := showOne(d, cmd, o, apps, name)
	if err != nil || !o.IsTable() {
		return err
	}

	printRemarks(cmd.OutOrStdout(), apps, shown)
	printReasons(cmd.OutOrStdout(), shown)
	printSurvival(cmd.OutOrStdout(), shown)
	return nil
}

// printRemarks explains the table's words "stopped", "partial" and "stuck".
func printRemarks(w io.Writer, apps []app, shown []service) {
	printStops(w, apps, shown)
	printUnsavedFiles(w, apps, shown)
	printStuckDeploys(w, apps, shown)
}

func showOne(client daemon.Client, cmd *cobra.Command, o *output.Options, apps []app, name string) (shown []service, _ error) {
	var names []string
	for _, a := range apps {
		if d := a.Deploy; a.Stack == name && d.Revision != 0 && o.IsTable() {
			printWrapped(cmd.OutOrStdout(), fmt.Sprintf("Stack %s is %s. Last deploy: revision %d, %s, %s by %s.",
				name, healthWord(a.State, a.Stopped != nil), d.Revision, stateOfDeploy(d), strings.ToLower(ago(d.Started)), cmp.Or(d.ClaimedBy, d.Author)))
			printCommit(client, cmd, name)
			fmt.Fprintln(cmd.OutOrStdout())
		}
		for _, s := range a.Services {
			if names = append(names, a.Name, s.Name); a.Name == name || s.Name == name {
				shown = append(shown, s)
			}
		}
	}
	if shown == nil {
		return nil, unknownName{name, spelling.Hint(name, names)}
	}
	shown, err := serviceTable.Filter(o, shown)
	if err != nil {
		return nil, err
	}
	return shown, printFitted(cmd.OutOrStdout(), o, serviceTable, shown, service.addresses)
}

func appsPath(forecastFor string) string {
	if forecastFor == "" {
		return endpoint.ListApps.Path
	}
	return endpoint.ListApps.Path + "?survival=" + url.QueryEscape(forecastFor)
}

// read returns all apps. The stack or service that forecastFor names, if any, also gets its health.Survival.
func read(d daemon.Client, cmd *cobra.Command, forecastFor string) (apps []app, _ error) {
	var specs []swarm.Service
	if err := d.Get(cmd, "/services", &specs); err != nil {
		return nil, err
	}
	if err := d.Get(cmd, appsPath(forecastFor), &apps); err != nil {
		return nil, err
	}
	// Without these two, addresses are only less exact.
	var certificates []certificate.Status
	var info system.Info
	_, _ = d.Get(cmd, endpoint.ListCertificates.Path, &certificates), d.Get(cmd, "/info", &info)

	node := "NODE"
	if slices.ContainsFunc(specs, func(s swarm.Service) bool { return len(s.Endpoint.Ports) > 0 }) {
		node = cmp.Or(d.VisitAddress(cmd, info.Swarm), node)
	}

	byID := map[string]swarm.Service{}
	for _, s := range specs {
		byID[s.ID] = s
	}
	for _, a := range apps {
		for i := range a.Services {
			s := &a.Services[i]
			if is := byID[s.ID]; is.Spec.TaskTemplate.ContainerSpec != nil {
				s.Image, _, _ = strings.Cut(is.Spec.TaskTemplate.ContainerSpec.Image, "@")
				s.Addresses, s.UpdatedAt = deploy.Addresses(is, s.InheritedMaintenance, certificates, node), is.UpdatedAt
				s.ranked = deploy.RankedAddresses(is, s.InheritedMaintenance, certificates, node)
				s.job = isJob(is.Spec)
			}
		}
	}
	return apps, nil
}
