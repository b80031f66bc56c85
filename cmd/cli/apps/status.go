package apps

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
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
		return []string{s.Name, string(s.State), tasks, cmp.Or(strings.Join(s.Addresses, ", "), "-"), s.Image, ago(s.LastBackup)}
	},
}

var appTable = output.Table[app]{
	Header: []string{"APP", "HEALTH", "TASKS", "ADDRESS", "VERSION", "LAST DEPLOY", "LAST BACKUP"},
	Row: func(a app) []string {
		var running, wanted int
		var addresses []string
		for _, s := range a.Services {
			running, wanted, addresses = running+s.Running, wanted+s.Wanted, append(addresses, s.Addresses...)
		}
		address := append(addresses, "-")[max(0, slices.IndexFunc(addresses, func(a string) bool { return strings.HasPrefix(a, "http") }))]
		if len(addresses) > 1 {
			address += fmt.Sprintf(" +%d", len(addresses)-1)
		}
		version, deployed := a.Services[0].Image, ago(a.Services[0].UpdatedAt)
		if d := a.Deploy; d.Revision != 0 {
			if version, deployed = fmt.Sprint("revision ", d.Revision), ago(d.Started); d.State != project.Succeeded {
				version += ", " + string(d.State)
			}
		}
		return []string{a.Name, string(a.State), fmt.Sprintf("%d/%d", running, wanted), address, version, deployed, ago(a.LastBackup)}
	},
}

func ago(t time.Time) string {
	if t.IsZero() {
		return "-"
	}
	return printable.Time(t)
}

// StatusCommand is "status".
func StatusCommand(d daemon.Client) *cobra.Command {
	cmd := &cobra.Command{Use: "status [STACK|SERVICE]", Short: "Show the apps with their health and addresses", Args: cobra.MaximumNArgs(1), ValidArgsFunction: complete(d)}
	o := output.ListFlags(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		apps, err := read(d, cmd)
		if err != nil {
			return err
		}
		var shown []service
		if len(args) > 0 {
			shown, err = showOne(cmd, o, apps, args[0])
		} else {
			shown, err = showAll(cmd, o, apps)
		}
		if err != nil || !o.IsTable() {
			return err
		}
		for _, s := range shown {
			printReasons(cmd.OutOrStdout(), s.Service)
		}
		if len(args) == 0 {
			return warnOfOtherConditions(d, cmd)
		}
		return nil
	}
	return cmd
}

func printReasons(w io.Writer, s health.Service) {
	if len(s.Reasons) == 0 {
		return
	}
	var log, cause string
	fmt.Fprintln(w)
	for _, r := range s.Reasons {
		fmt.Fprintln(w, printable.Line(s.Name+": "+r.Text))
		log = cmp.Or(log, r.Log)
		cause = cmp.Or(cause, r.Cause)
	}
	if log != "" {
		fmt.Fprintln(w, "  Log:", printable.Line(log))
	}
	if cause != "" {
		fmt.Fprintln(w, "  Cause:", printable.Line(cause))
	}
	fmt.Fprintln(w, "  See: skein why", printable.Line(s.Name))
}

// warnOfOtherConditions prints the conditions that no service shows, such as those of nodes.
func warnOfOtherConditions(d daemon.Client, cmd *cobra.Command) error {
	var conditions []health.Condition
	err := d.Get(cmd, endpoint.ListConditions.Path, &conditions)
	// Older managers have no such list, and they keep the routes that they do not know to admins.
	if errdefs.IsNotFound(err) || errdefs.IsNotImplemented(err) || errdefs.IsPermissionDenied(err) {
		return nil
	}
	shown := map[string]bool{}
	for _, c := range conditions {
		if c.ObjectType == "service" {
			shown[c.Text] = true
		}
	}
	for _, c := range conditions {
		if !shown[c.Text] && c.State != health.Healthy {
			fmt.Fprintln(cmd.ErrOrStderr(), "warning:", printable.Line(c.Text))
		}
	}
	return err
}

func showAll(cmd *cobra.Command, o *output.Options, apps []app) (shown []service, _ error) {
	apps, err := appTable.Filter(o, apps)
	if err != nil {
		return nil, err
	}
	for _, a := range apps {
		shown = append(shown, a.Services...)
	}
	return shown, appTable.Print(cmd.OutOrStdout(), o, apps)
}

func showOne(cmd *cobra.Command, o *output.Options, apps []app, name string) (shown []service, _ error) {
	var names []string
	for _, a := range apps {
		if d := a.Deploy; a.Stack == name && d.Revision != 0 && o.IsTable() {
			fmt.Fprint(cmd.OutOrStdout(), printable.Line(fmt.Sprintf("Stack %s is %s. Last deploy: revision %d, %s, %s by %s.", name, a.State, d.Revision, d.State, strings.ToLower(ago(d.Started)), d.Author)), "\n\n")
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
	return shown, serviceTable.Print(cmd.OutOrStdout(), o, shown)
}

func read(d daemon.Client, cmd *cobra.Command) (apps []app, _ error) {
	var specs []swarm.Service
	if err := d.Get(cmd, "/services", &specs); err != nil {
		return nil, err
	}
	if err := d.Get(cmd, endpoint.ListApps.Path, &apps); errdefs.IsNotFound(err) || errdefs.IsNotImplemented(err) {
		return nil, errors.New(`the managers are too old to tell the health of apps: run "skein upgrade", or use "skein service ls"`)
	} else if err != nil {
		return nil, err
	}
	// Without these two, addresses are only less exact.
	var certificates []certificate.Status
	var info system.Info
	_, _ = d.Get(cmd, endpoint.ListCertificates.Path, &certificates), d.Get(cmd, "/info", &info)
	byID := map[string]swarm.Service{}
	for _, s := range specs {
		byID[s.ID] = s
	}
	for _, a := range apps {
		for i := range a.Services {
			s := &a.Services[i]
			if is := byID[s.ID]; is.Spec.TaskTemplate.ContainerSpec != nil {
				s.Image, _, _ = strings.Cut(is.Spec.TaskTemplate.ContainerSpec.Image, "@")
				s.Addresses, s.UpdatedAt = deploy.Addresses(is, certificates, cmp.Or(info.Swarm.NodeAddr, "NODE")), is.UpdatedAt
				s.job = isJob(is.Spec)
			}
		}
	}
	return apps, nil
}
