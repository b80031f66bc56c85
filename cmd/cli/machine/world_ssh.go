package machine

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/context/store"
	"github.com/moby/moby/api/types/swarm"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/cmd/cli/remote"
	"skein/cmd/cli/upgrade"
)

// firstContext is the name of the context that "machine add" makes unless it is given one.
const firstContext = "skein"

// sshWorld is the real world: machines by SSH, docker's store of contexts, and the terminal.
type sshWorld struct {
	client      daemon.Client
	cmd         *cobra.Command
	docker      command.Cli
	contextName string
	releaseDir  string
	release     *upgrade.Release // opened when a machine first needs it
}

func newSSHWorld(d daemon.Client, cmd *cobra.Command, o *planOptions) (*sshWorld, error) {
	docker, err := d.Docker(cmd)
	if err != nil {
		return nil, err
	}
	w := &sshWorld{client: d, cmd: cmd, docker: docker, contextName: docker.CurrentContext()}
	w.releaseDir = cmp.Or(o.release, filepath.Join(daemon.ConfigDir(), "release"))
	byFlag := cmd.Root().Flags().Changed("host") || cmd.Root().Flags().Changed("context")
	switch {
	case o.contextName != "" && o.contextName != w.contextName && byFlag:
		return nil, errors.New("--name and --host or --context both select a cluster: give one of them")
	case o.contextName != "":
		w.contextName = o.contextName
		return w, store.ValidateContextName(w.contextName)
	case o.makesContext && w.contextName == command.DefaultContextName && !byFlag && !environmentNamesHost():
		w.contextName = firstContext
	}
	return w, nil
}

func environmentNamesHost() bool {
	return os.Getenv("SKEIN_HOST") != "" || os.Getenv("DOCKER_HOST") != ""
}

func (w *sshWorld) shell(login remote.Machine) shell { return sshShell{login} }

func (w *sshWorld) daemon(login remote.Machine) daemonAPI {
	if login.Host != "" {
		return daemonAt(login)
	}
	ask := func(ctx context.Context, method, path string, body, into any) error {
		limited := *w.cmd // the client takes its deadline from the command
		limited.SetContext(ctx)
		return w.client.Ask(&limited, method, path, body, into)
	}
	return httpDaemon{api: w.docker.Client(), ask: ask}
}

func (w *sshWorld) loadContext() (contextRecord, error) {
	stored, err := daemon.LoadContext(w.docker, w.contextName)
	if errdefs.IsNotFound(err) && !w.cmd.Root().Flags().Changed("context") {
		return contextRecord{name: w.contextName}, nil
	} else if err != nil {
		return contextRecord{}, err
	}
	record := contextRecord{clusterID: stored.Cluster.ID, recovered: stored.Cluster.Recovered, logins: map[string]remote.Machine{}}
	for id, text := range stored.Logins {
		if login, err := remote.Parse(text); err == nil {
			record.logins[id] = login
		}
	}
	for _, login := range stored.Machines() {
		// The endpoint is the manager that answered last, so a dead one costs no time.
		answeredLast := stored.Endpoint == "ssh://"+login.String()+login.Socket
		if "unix://"+login.Socket == daemon.DefaultHost {
			login.Socket = ""
		}
		if answeredLast {
			record.managers = slices.Insert(record.managers, 0, login)
		} else {
			record.managers = append(record.managers, login)
		}
	}
	switch {
	case len(record.managers) == 0 && w.contextName != w.docker.CurrentContext():
		return record, fmt.Errorf("the context %s does not use SSH: select it with --context, or choose another --name", w.contextName)
	case len(record.managers) == 0:
		record.managers = []remote.Machine{{}}
	case w.contextName != command.DefaultContextName:
		record.name = w.contextName
	}
	return record, nil
}

func (w *sshWorld) saveContext(record contextRecord) error {
	created := false
	err := daemon.UpdateContext(w.docker, record.name, func(stored *daemon.Context) {
		created = stored.Host == ""
		record.copyTo(stored)
	})
	if err != nil || !created {
		return err
	}
	if daemon.CurrentContext() == "" {
		if err := daemon.UseContext(w.docker, record.name); err != nil {
			return err
		}
	}
	out := w.cmd.OutOrStdout()
	if environmentNamesHost() {
		fmt.Fprintf(out, "SKEIN_HOST or DOCKER_HOST names another daemon. To reach this cluster: skein --context %s COMMAND\n", record.name)
	} else if daemon.CurrentContext() != record.name {
		fmt.Fprintf(out, "To make this cluster the current one: skein context use %s\n", record.name)
	}
	return nil
}

// copyTo moves a context's home only if that node no longer manages the cluster.
func (r contextRecord) copyTo(stored *daemon.Context) {
	cluster := daemon.Cluster{ID: r.clusterID, Recovered: r.recovered}
	homeManages := slices.ContainsFunc(r.nodes, func(n swarm.Node) bool { return n.ID == stored.NodeID && isManager(n) })
	for _, n := range r.nodes {
		isFirstManager := len(r.managers) > 0 && r.logins[n.ID] == r.managers[0] && isReady(n)
		if isFirstManager && (!homeManages || stored.Cluster != cluster) {
			stored.Accept(r.managers[0], daemon.Identity{Cluster: cluster, NodeID: n.ID, Manager: true})
		}
	}
	stored.Logins = nil
	for id, login := range r.logins {
		stored.SetLogin(id, login)
	}
	stored.SetNodes(r.nodes)
}

func (w *sshWorld) findPackage(ctx context.Context, arch, format string) (_ packageFile, err error) {
	if w.release == nil {
		if w.release, err = upgrade.OpenRelease(ctx, w.releaseDir); err != nil {
			return packageFile{}, fmt.Errorf("found no release to install: %w, with --release", err)
		}
	}
	path, sum, err := w.release.Package(ctx, arch, format)
	return packageFile{path: path, sum: sum, format: format, version: w.release.Version}, err
}

// caller leaves out flags and whatever looks like a URL or a path, because those may have credentials.
func (w *sshWorld) caller() (owner, command string) {
	computer, _ := os.Hostname() // The name is only shown.
	account := "somebody"
	if current, err := user.Current(); err == nil {
		account = current.Username
	}
	words := []string{w.cmd.CommandPath()}
	for _, argument := range w.cmd.Flags().Args() {
		if !strings.Contains(argument, "/") {
			words = append(words, argument)
		}
	}
	return account + "@" + computer, fmt.Sprintf("%.200s", strings.Join(words, " "))
}

func (w *sshWorld) ask(prompt string) (string, error) { return output.Ask(w.cmd, prompt) }
