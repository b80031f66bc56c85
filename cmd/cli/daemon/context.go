package daemon

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/config"
	"github.com/docker/cli/cli/context/store"
	"github.com/moby/sys/atomicwriter"
	"github.com/spf13/cobra"
)

// ConfigDir has what skein keeps for its user, beside the contexts that it shares with docker.
func ConfigDir() string { return filepath.Join(config.Dir(), "skein") }

func currentFile() string { return filepath.Join(ConfigDir(), "context") }

// CurrentContext is the one that "skein context use" has chosen, if any.
func CurrentContext() string {
	name, _ := os.ReadFile(currentFile()) // there may be none
	return strings.TrimSpace(string(name))
}

// ForgetRemovedContext leaves skein without a current context if that has been removed.
func ForgetRemovedContext(docker command.Cli) error {
	name := CurrentContext()
	if _, err := docker.ContextStore().GetMetadata(name); name == "" || !errdefs.IsNotFound(err) {
		return nil
	}
	return os.Remove(currentFile())
}

// UseContext makes a context the current one of skein.
func UseContext(docker command.Cli, name string) error {
	if _, err := docker.ContextStore().GetMetadata(name); errdefs.IsNotFound(err) {
		return fmt.Errorf(`there is no context %.100q: see "skein context ls"`, name)
	} else if err != nil {
		return err
	}
	if err := os.MkdirAll(ConfigDir(), 0o700); err != nil {
		return err
	}
	return atomicwriter.WriteFile(currentFile(), []byte(name+"\n"), 0o600)
}

// loadSkeinContext reads a context, and reports whether what is stored shows it to be a Skein cluster's.
func loadSkeinContext(docker command.Cli, name string) (_ Context, isSkein bool) {
	record, err := LoadContext(docker, name)
	if err != nil {
		return Context{}, false
	}

	return record, record.leadsToSkein()
}

func (c Context) leadsToSkein() bool {
	madeWithMachine := c.EndpointFollows
	reachedSkeinManager := c.Cluster.Recovered != ""
	namesSkeinSocket := strings.HasSuffix(c.Host, "/skein.sock")
	if madeWithMachine || reachedSkeinManager || namesSkeinSocket {
		return true
	}

	// A cluster's id is no proof: a Docker swarm that skein was once pointed at has left one too.
	reachedSomethingElse := c.Cluster.ID != ""
	return c.CreatedBySkein && !reachedSomethingElse
}

// ContextAmongSeveral returns the name of the context in use if the user has another one of Skein, and else "".
func (c Client) ContextAmongSeveral(cmd *cobra.Command) string {
	docker, err := c.Docker(cmd)
	if err != nil || c.session == nil || docker.CurrentContext() == command.DefaultContextName {
		return ""
	}

	names, _ := store.Names(docker.ContextStore()) // The result is only shown.
	for _, name := range names {
		if _, isSkein := loadSkeinContext(docker, name); isSkein && name != docker.CurrentContext() {
			return docker.CurrentContext()
		}
	}
	return ""
}
