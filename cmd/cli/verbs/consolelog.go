package verbs

import (
	"context"
	"errors"
	"fmt"
	"strconv"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
)

// This file has the log of a job of run --like, which a client reads if it comes too late for the stream.

const logFileSize = 50 << 20

// exactLog keeps all bytes. The driver json-file replaces those that are not UTF-8.
func exactLog() *swarm.Driver {
	return &swarm.Driver{Name: "local", Options: map[string]string{"max-size": strconv.Itoa(logFileSize), "max-file": "2", "compress": "false"}}
}

// showLog prints the log of the job's container until that ends. Its error says why output may be missing.
func (c *jobConsole) showLog(ctx context.Context, job, name string) error {
	if _, err := awaitTask(ctx, c.cli, job, taskStarted); err != nil {
		return err
	}
	logs, err := c.cli.Client().ContainerLogs(ctx, name, client.ContainerLogsOptions{ShowStdout: true, ShowStderr: true, Follow: true})
	if err != nil {
		return err
	}
	defer logs.Close()

	if _, err := stdcopy.StdCopy(c.stdout, c.stderr, logs); err != nil {
		return fmt.Errorf("the connection to its node broke off (%w)", err)
	}

	// A daemon that shuts down may end the log as if it were whole.
	now, err := c.cli.Client().ContainerInspect(ctx, name, client.ContainerInspectOptions{})
	if err == nil && now.Container.State.Running {
		return errors.New("the connection to its node broke off")
	}
	return err
}
