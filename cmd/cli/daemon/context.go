package daemon

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/config"
	endpoints "github.com/docker/cli/cli/context/docker"
	"github.com/docker/cli/cli/context/store"
	"github.com/moby/sys/atomicwriter"

	"skein/cmd/cli/remote"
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

// MachineOf returns the machine of a context that goes by SSH.
func MachineOf(docker command.Cli, context string) (remote.Machine, bool) {
	meta, err := docker.ContextStore().GetMetadata(context)
	if err != nil {
		return remote.Machine{}, false
	}
	endpoint, err := endpoints.EndpointFromContext(meta)
	if err != nil || !strings.HasPrefix(endpoint.Host, "ssh://") {
		return remote.Machine{}, false
	}
	m, err := remote.Parse(endpoint.Host)
	return m, err == nil
}

// SetContext makes a context that leads to a machine, or changes it.
func SetContext(docker command.Cli, name string, m remote.Machine) error {
	return docker.ContextStore().CreateOrUpdate(store.Metadata{
		Name: name, Metadata: command.DockerContext{Description: "Skein cluster"},
		Endpoints: map[string]any{endpoints.DockerEndpoint: endpoints.EndpointMeta{Host: "ssh://" + m.String() + strings.TrimPrefix(DefaultHost, "unix://")}},
	})
}
