package demo

import (
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/dev"
)

// showTaskError prints why a task has last failed or has to wait, if any has.
func (s *show) showTaskError(ctx context.Context) {
	if s.api == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, s.stepTimeout)
	defer cancel()

	tasks, err := s.api.TaskList(ctx, client.TaskListOptions{})
	if err != nil {
		s.say("    The tasks cannot be listed: %v", err)
		return
	}
	if text := lastError(tasks.Items); text != "" {
		s.say("    The last error of a task: %s", text)
	}
}

func lastError(tasks []swarm.Task) string {
	var last swarm.TaskStatus
	for _, task := range tasks {
		if task.Status.Err != "" && !task.Status.Timestamp.Before(last.Timestamp) {
			last = task.Status
		}
	}
	return last.Err
}

// keepLogs copies the nodes' logs out of the cluster, which is about to be removed.
func (s *show) keepLogs(cluster *dev.Cluster) {
	dir, err := os.MkdirTemp("", "skein-demo-")
	if err == nil {
		err = cluster.CopyLogs(dir)
	}

	if err != nil {
		s.logsNote = fmt.Sprintf("The nodes' logs could not be kept: %v", err)
		return
	}
	s.logsNote = "The nodes' logs are in " + dir
}

// failure ends a demo whose failed step has printed its cause.
func (s *show) failure() error {
	if s.logsNote != "" {
		fmt.Fprintln(s.out, s.logsNote)
	}
	return errors.New("the demo failed: see the step marked ✗")
}
