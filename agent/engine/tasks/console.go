package tasks

import (
	"context"
	"fmt"

	"skein/agent/task"
	"skein/manager/api/console"
)

// awaitConsole holds the start of an interactive task until its client has attached.
func (t *controller) awaitConsole(ctx context.Context, containerID string) error {
	if t.spec.ContainerSpec.Labels[console.Label] == "" {
		return nil
	}
	limited, cancel := context.WithTimeout(ctx, console.Patience)
	defer cancel()
	err := t.Engine.AwaitAttach(limited, containerID)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		return task.Fatal{Err: fmt.Errorf("no client attached within %v, so the command was not run", console.Patience)}
	}
	return err
}
