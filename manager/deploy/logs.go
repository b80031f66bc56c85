package deploy

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/store"
)

const (
	logLines    = 20
	maxLogLine  = 1000            // characters
	logsTimeout = 5 * time.Second // a rollback waits for it
)

// readLogs adds the last lines of its task to a cause, or why they cannot be had.
func (s *server) readLogs(ctx context.Context, c *project.Cause) {
	var addr string
	var env []string
	s.Store.View(func(tx store.ReadTx) {
		if t := tx.Task(c.Task); t != nil && t.State != api.TaskRejected {
			addr, env = tx.Node(t.NodeID).GetRpcAddr(), store.EnvOf(tx, t)
		}
	})
	if addr == "" {
		return
	}
	var err error
	if c.Logs, err = s.tail(ctx, addr, c.Task); err != nil && !errors.Is(err, io.EOF) {
		c.LogsError = fmt.Sprintf("node %s: %.500s", c.Node, api.FromGRPC(err).Error())
	}
	for i, line := range c.Logs {
		c.Logs[i] = redact.Text(line, env...)
	}
}

func (s *server) tail(ctx context.Context, addr, task string) (lines []string, _ error) {
	ctx, cancel := context.WithTimeout(ctx, logsTimeout)
	defer cancel()
	conn, err := s.DialNode(addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	stream, err := api.NewAgentClient(conn).TaskLogs(ctx, &api.TaskLogsRequest{TaskId: task, Stdout: true, Stderr: true, Tail: logLines})
	for err == nil && len(lines) < logLines {
		var chunk *api.LogChunk
		if chunk, err = stream.Recv(); err == nil {
			lines = append(lines, fmt.Sprintf("%.*s", maxLogLine, chunk.Line))
		}
	}
	return lines, err
}
