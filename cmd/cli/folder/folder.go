// Package folder finds the app that a command means when it runs in a project's folder and names none.
package folder

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/output"
	"skein/cmd/cli/stack"
	"skein/manager/api"
	"skein/manager/api/printable"
)

// App returns the stack that the current folder is deployed as. If the cluster has none, that is the name which "skein deploy" would use.
// If it has several, App asks on a terminal, and fails elsewhere.
func App(d daemon.Client, cmd *cobra.Command) (string, error) {
	// The client comes first, because --config says where the folder's names are kept.
	if _, err := d.Docker(cmd); err != nil {
		return "", err
	}
	names, err := namesHere(cmd.Context())
	if err != nil {
		return "", fmt.Errorf("name the app, because %w", err)
	}
	var services []swarm.Service
	if err := d.Get(cmd, "/services", &services); err != nil {
		return "", err
	}
	deployed := deployedAmong(names, services)
	if len(deployed) == 0 {
		return names[0], nil
	}
	return choose(d, cmd, deployed, "name the app")
}

// OnlyName returns the name of the current folder's app without asking the cluster. It is empty if there is none, or more than one.
func OnlyName(ctx context.Context) string {
	names, err := namesHere(ctx)
	if err != nil || len(slices.Compact(names)) != 1 {
		return ""
	}
	return names[0]
}

// namesHere returns the names that the current folder may be deployed under, the one from its Compose files first.
func namesHere(ctx context.Context) ([]string, error) {
	here, err := os.Getwd()
	if err != nil {
		return nil, err
	}
	names := remembered(here)
	source, err := stack.Find(stack.Input{Env: os.Environ()})
	switch {
	case errors.Is(err, stack.ErrNoFile) && len(names) > 0:
		return names, nil
	case errors.Is(err, stack.ErrNoFile):
		return nil, errors.New("there is no compose.yaml in this directory or above it")
	case err != nil:
		return nil, fmt.Errorf("this folder's files cannot be read: %w", err)
	}
	usual, err := source.Name(ctx)
	if err != nil {
		return nil, fmt.Errorf("this folder's files cannot be read: %w", err)
	}
	return slices.Concat([]string{usual}, names, remembered(source.Dir())), nil
}

// deployedAmong returns the names that are stacks with services, sorted and each once.
func deployedAmong(names []string, services []swarm.Service) []string {
	var deployed []string
	for _, s := range services {
		if app := s.Spec.Labels[api.StackLabel]; slices.Contains(names, app) {
			deployed = append(deployed, app)
		}
	}
	slices.Sort(deployed)
	return slices.Compact(deployed)
}

// answerKey keeps the user's answer in the command's context, so that "scale web=2 worker=3" asks once.
type answerKey struct{}

func choose(d daemon.Client, cmd *cobra.Command, apps []string, fix string) (string, error) {
	earlier, _ := cmd.Context().Value(answerKey{}).(string)
	if earlier != "" || len(apps) == 1 {
		return cmp.Or(earlier, apps[0]), nil
	}
	docker, err := d.Docker(cmd)
	if err != nil {
		return "", err
	}
	list := printable.Line(strings.Join(apps, ", "))
	if !docker.In().IsTerminal() {
		return "", fmt.Errorf("this folder is deployed under several names (%s): %s", list, fix)
	}
	answer, err := output.Ask(cmd, fmt.Sprintf("This folder is deployed under several names (%s). Which one? ", list))
	if err != nil {
		return "", err
	}
	if !slices.Contains(apps, answer) {
		return "", fmt.Errorf("%q is none of %s: nothing was done", answer, list)
	}
	cmd.SetContext(context.WithValue(cmd.Context(), answerKey{}, answer))
	return answer, nil
}
