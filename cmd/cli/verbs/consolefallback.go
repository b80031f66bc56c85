package verbs

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
)

// This file gets the output of run --like without a receipt, which nodes up to release 0.13.0 do not give.

const (
	logFileSize     = 50 << 20
	logLineOverhead = 18      // bytes that the driver "local" adds to each record
	logFileSlack    = 1 << 20 // for the records of split lines, and the write that did not fit

	// lastOutputWithoutConsoles replaces lastOutput on a node that knows no consoles. It may keep any stream open for ever.
	lastOutputWithoutConsoles = 2 * time.Second
)

// exactLog keeps all bytes. The driver json-file replaces those that are not UTF-8.
func exactLog() *swarm.Driver {
	return &swarm.Driver{Name: "local", Options: map[string]string{"max-size": strconv.Itoa(logFileSize), "max-file": "2", "compress": "false"}}
}

// logMeter adds up the room that output has taken in an exactLog.
type logMeter struct{ size int64 }

func (m *logMeter) Write(p []byte) (int, error) {
	m.size += int64(len(p) + logLineOverhead*bytes.Count(p, []byte("\n")))
	return len(p), nil
}

// mayHaveRotated relies on the log's second file: a reader that has missed a file still gets a full one.
func (m *logMeter) mayHaveRotated() bool { return m.size >= logFileSize-logFileSlack }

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

	var meter logMeter
	if _, err := stdcopy.StdCopy(io.MultiWriter(c.stdout, &meter), io.MultiWriter(c.stderr, &meter), logs); err != nil {
		return fmt.Errorf("the connection to its node broke off (%w)", err)
	}
	if meter.mayHaveRotated() {
		return fmt.Errorf("it was read from a log that is rotated at %d MiB: run it with -i, or upgrade its node", logFileSize>>20)
	}

	// A daemon that shuts down may end the log as if it were whole.
	now, err := c.cli.Client().ContainerInspect(ctx, name, client.ContainerInspectOptions{})
	if err == nil && now.Container.State.Running {
		return errors.New("the connection to its node broke off")
	}
	return err
}

// attachOnOlderNode learns of a loss as docker run does, from a wait beside the stream.
func (c *jobConsole) attachOnOlderNode(ctx context.Context, job string, found *container.InspectResponse) error {
	if found.State.Status == container.StateExited {
		c.lost = fmt.Errorf("%w: upgrade the node, or run it without -i and -t", errMissedStart)
		return nil
	}

	name, docker := nameOfContainer(found), c.cli.Client()
	silence := lastOutput
	knowsConsoles := found.Config.StdinOnce
	if !knowsConsoles {
		fmt.Fprintln(c.cli.Err(), "WARNING: the task's node is of an older version: the first output may be missing, and the end of the input does not reach the command")
		silence = lastOutputWithoutConsoles
	}

	exit := docker.ContainerWait(ctx, name, client.ContainerWaitOptions{Condition: container.WaitConditionNextExit})
	stream, err := docker.ContainerAttach(ctx, name, client.ContainerAttachOptions{Stream: true, Stdin: c.interactive, Stdout: true, Stderr: true})
	if err != nil {
		return err
	}
	c.lost = c.carry(ctx, job, name, stream.HijackedResponse, silence, func(output io.Reader) (err error) {
		if c.tty {
			_, err = io.Copy(c.stdout, output)
		} else {
			_, err = stdcopy.StdCopy(c.stdout, c.stderr, output)
		}
		return err
	})
	c.noteDetached(ctx, name)

	mayHaveDetached := c.interactive && c.tty
	if c.lost != nil || mayHaveDetached || !knowsConsoles {
		return nil
	}
	if task, err := awaitTask(ctx, c.cli, job, taskEnded); err != nil || task.Status.State != swarm.TaskStateComplete {
		return err
	}

	select {
	case err := <-exit.Error:
		c.lost = fmt.Errorf("the connection to its node broke off (%w)", err)
	case result := <-exit.Result:
		if result.Error != nil {
			c.lost = errors.New("it was not read for 30 seconds: upgrade its node, or write it to a file")
		}
	}
	return nil
}
