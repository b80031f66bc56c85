package tasks

import (
	"context"
	"fmt"
	"time"

	"skein/agent/task"
	"skein/manager/api/console"
)

// clientPatience is how long the task's start waits for a client to attach. It is 0 unless the task is a one-off command.
func (t *controller) clientPatience() time.Duration {
	switch labels := t.spec.ContainerSpec.Labels; {
	case labels[console.Label] != "":
		return console.Patience
	case labels[console.ReaderLabel] != "":
		return console.ReaderPatience
	}
	return 0
}

// awaitConsole holds the start of a one-off command until its client has attached. Only an interactive one fails without it.
func (t *controller) awaitConsole(ctx context.Context, containerID string) error {
	patience := t.clientPatience()
	if patience == 0 {
		return nil
	}

	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	err := t.Engine.AwaitAttach(limited, containerID)
	if timedOut := err != nil && limited.Err() != nil && ctx.Err() == nil; !timedOut {
		return err
	}

	if t.spec.ContainerSpec.Labels[console.Label] == "" {
		return nil
	}
	return task.Fatal{Err: fmt.Errorf("no client attached within %v, so the command was not run", patience)}
}
