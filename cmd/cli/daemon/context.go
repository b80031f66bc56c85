package daemon

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/config"
	"github.com/moby/sys/atomicwriter"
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
