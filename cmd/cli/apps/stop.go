package apps

import (
	"errors"
	"fmt"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api"
	"skein/manager/api/cronjob"
	"skein/manager/api/load"
	"skein/runtime/shellquote"
)

// ExplainOffAndOn extends "stop" or "start", which take only containers. If the command fails for the name of a stack or a service, its
// error also says how to switch that off and on.
func ExplainOffAndOn(d daemon.Client, c *cobra.Command) {
	run := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		failure := run(cmd, args)
		if failure == nil {
			return nil
		}
		docker, err := d.Docker(cmd)
		if err != nil {
			return failure
		}

		for _, name := range args {
			_, err := docker.Client().ContainerInspect(cmd.Context(), name, client.ContainerInspectOptions{})
			if !errdefs.IsNotFound(err) {
				continue
			}
			// A name that both a stack and a service have gets the advice for the stack.
			if t, err := find(d, cmd, name); err == nil || t.stack {
				failure = errors.Join(failure, errors.New(offAndOnAdvice(name, t)))
			}
		}
		return failure
	}
}

func offAndOnAdvice(name string, t target) string {
	const steps = "%s is a %s, not a container.\n  To switch it off: %s\n  To switch it on:  %s"
	name = shellquote.Word(name)
	if t.stack {
		return fmt.Sprintf(steps, name, "stack", "skein stack stop "+name, "skein stack start "+name)
	}

	spec := t.services[0].Spec
	hasFixedReplicas := spec.Mode.Replicated != nil && !load.Autoscaled(&spec) && !cronjob.Is(&spec)
	if hasFixedReplicas {
		replicas := uint64(1)
		if current := spec.Mode.Replicated.Replicas; current != nil {
			replicas = max(1, *current)
		}
		return fmt.Sprintf(steps, name, "service", "skein service scale "+name+"=0", fmt.Sprintf("skein service scale %s=%d", name, replicas)) +
			"\nIts named volumes and variables stay. Its logs and files outside volumes do not."
	}

	switchOn := "create it again; first note its settings with: skein service inspect " + name
	if stack := spec.Labels[api.StackLabel]; stack != "" {
		switchOn = "skein deploy " + shellquote.Word(stack) + " (in the folder of its Compose file)"
	}
	return fmt.Sprintf(steps, name, "service", "skein service rm "+name, switchOn) +
		"\nIts named volumes stay. Its logs and files outside volumes do not."
}
