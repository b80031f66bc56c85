package drive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/diagnose"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

const (
	logLines      = 20
	searchedLines = 200             // for an error above a long stack trace
	maxLogLine    = 1000            // characters
	logsTimeout   = 5 * time.Second // a rollback waits for it
)

// LogSource is the node that has the logs of a task, and the values to hide in them.
type LogSource struct {
	node, addr string // "": there are none
	hidden     *redact.Values
	notStarted bool // the task has never run, so it may have no container
}

// LogSourceOf needs the view in which the cause was found: in a later one its task may be gone.
func LogSourceOf(tx store.ReadTx, c *project.Cause) LogSource {
	if c == nil {
		return LogSource{}
	}
	t := tx.Task(c.Task)
	if t == nil || t.State == api.TaskRejected {
		return LogSource{}
	}
	return LogSource{t.NodeID, tx.Node(t.NodeID).GetRpcAddr(), appvars.ConfidentialInLogs(tx, tx.Service(t.ServiceID)), t.Started == 0}
}

// ReadLogs adds the last lines of its task to a cause, or why they cannot be had.
func (d *Driver) ReadLogs(ctx context.Context, c *project.Cause, from LogSource) {
	if from.addr == "" {
		return
	}

	log, err := d.tail(ctx, from, c.Task)
	// A missing container follows from the cause, such as a failed pull, and would be taken for it.
	hasNoLog := from.notStarted && errdefs.IsNotFound(api.FromGRPC(err))
	if err != nil && !errors.Is(err, io.EOF) && !hasNoLog {
		c.LogsError = fmt.Sprintf("node %s: %.500s", c.Node, api.FromGRPC(err).Error())
	}

	c.Logs = nil
	for _, line := range log[max(0, len(log)-logLines):] {
		c.Logs = append(c.Logs, from.quote(line))
	}
	c.EarlierError = from.quote(diagnose.ErrorAbove(log, logLines))
}

// quote hides credentials first, and cuts the line afterwards, since half a credential would not be recognized.
func (from LogSource) quote(line string) string {
	return fmt.Sprintf("%.*s", maxLogLine, from.hidden.Text(line))
}

func (d *Driver) tail(ctx context.Context, from LogSource, task string) (lines []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, logsTimeout)
	defer cancel()
	conn, err := d.DialNode(from.node, from.addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	stream, err := api.NewAgentClient(conn).TaskLogs(ctx, &api.TaskLogsRequest{TaskId: task, Stdout: true, Stderr: true, Tail: searchedLines})
	for err == nil && len(lines) < searchedLines {
		var chunk *api.LogChunk
		if chunk, err = stream.Recv(); err == nil {
			lines = append(lines, string(chunk.Line))
		}
	}
	return lines, err
}
