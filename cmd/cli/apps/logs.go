package apps

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/streams"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/folder"
	"skein/manager/api/logfollow"
)

// ExtendLogs lets logs take services and stacks. serviceLogs makes one of Docker's "service logs", which then formats one service's lines.
func ExtendLogs(d daemon.Client, logs *cobra.Command, serviceLogs func(command.Cli) *cobra.Command) {
	logs.Short = "Fetch the logs of a container, service or stack"
	show := func(cmd *cobra.Command, t target) error {
		docker, err := d.Docker(cmd)
		if err != nil {
			return err
		}
		names := listLogNames(d, cmd, docker.Client(), t.services)
		var readers []logReader
		for _, s := range t.services {
			if cs := s.Spec.TaskTemplate.ContainerSpec; cs != nil && cs.TTY {
				readers = append(readers, refuseTerminalLog(s.Spec.Name))
				continue
			}

			tap := &logTap{Cli: docker, client: &logClient{APIClient: names}}
			one := serviceLogs(tap)
			if err := copyFlags(cmd, one); err != nil {
				return err
			}
			readers = append(readers, tap.reader(one, s.ID))
		}
		timestamps, _ := cmd.Flags().GetBool("timestamps")
		return mergeLogs(cmd.Context(), readers, logFlagsOf(cmd), func(l logLine) error { return l.print(docker, timestamps) })
	}
	orApp(d, logs, show)
	folder.DefaultToApp(d, logs, func(cmd *cobra.Command, app string) error {
		t, err := find(d, cmd, app)
		if err != nil {
			return err
		}
		return show(cmd, t)
	})
}

// refuseTerminalLog stands in for a log that Docker's formatter cannot read. A follower would see an error only at its end.
func refuseTerminalLog(service string) logReader {
	refusal := fmt.Errorf(`service %s has a terminal, so its log cannot be merged: read it with "skein service logs --raw %[1]s"`, service)

	return func(_ context.Context, q logQuery, emit func(logLine) error) error {
		if q.follow {
			return errors.Join(refusal, emit(noticeLine(refusal.Error())))
		}
		return refusal
	}
}

func logFlagsOf(cmd *cobra.Command) logFlags {
	follow, _ := cmd.Flags().GetBool("follow")
	tail, err := strconv.Atoi(cmd.Flag("tail").Value.String())
	if err != nil {
		tail = -1 // It is "all", or the daemon refuses it.
	}
	return logFlags{follow: follow, tail: tail}
}

// logLine is a line of "service logs --timestamps".
type logLine struct {
	time     time.Time
	task     string // its short ID
	isNotice bool   // Skein has written it, not the task
	stderr   bool
	text     []byte // with its timestamp
}

func (l logLine) print(to command.Streams, timestamps bool) error {
	w, text := to.Out(), l.text
	if l.stderr {
		w = to.Err()
	}
	if !timestamps {
		_, text, _ = bytes.Cut(text, []byte(" "))
	}
	_, err := w.Write(text)
	return err
}

// logTap takes the output of one "service logs", which writes each line with one call.
type logTap struct {
	command.Cli
	client       *logClient
	emit         func(logLine) error
	hidesDetails bool // they were requested only to recognize notices
}

func (t *logTap) Client() client.APIClient { return t.client }

func (t *logTap) Out() *streams.Out { return streams.NewOut(lineWriter{t, false}) }
func (t *logTap) Err() *streams.Out { return streams.NewOut(lineWriter{t, true}) }

func (t *logTap) reader(serviceLogs *cobra.Command, serviceID string) logReader {
	flags := serviceLogs.Flags()
	wantsDetails, _ := flags.GetBool("details")
	since, _ := flags.GetString("since")
	if ago, err := time.ParseDuration(since); err == nil && since != "0" {
		since = time.Now().Add(-ago).Truncate(time.Second).Format(time.RFC3339) // It must not move on with each connection.
	}

	var lastErr error
	return func(ctx context.Context, q logQuery, emit func(logLine) error) error {
		if q.follow && t.client.opened == 0 && !errdefs.IsUnavailable(lastErr) {
			return lastErr // The request for the past lines was wrong, and this one would be too.
		}

		err := errors.Join(flags.Set("timestamps", "true"), flags.Set("follow", strconv.FormatBool(q.follow)))
		if q.lastLine {
			err = errors.Join(err, flags.Set("tail", "1"))
		}
		if q.follow {
			t.hidesDetails = !wantsDetails
			err = errors.Join(err, flags.Set("tail", "all"), flags.Set("details", "true"), flags.Set("since", since))
		}
		if !q.resume.IsZero() {
			err = errors.Join(err, flags.Set("since", q.resume.Format(time.RFC3339Nano)))
		}
		if err != nil {
			return err
		}

		t.emit = emit
		serviceLogs.SetContext(ctx)
		openedBefore := t.client.opened
		lastErr = serviceLogs.RunE(serviceLogs, []string{serviceID})

		switch {
		case !q.follow, ctx.Err() != nil, isLogRefusal(lastErr):
			return lastErr
		case t.client.opened > openedBefore:
			return errLogInterrupted // also without an error: a service's log has no end
		default:
			return errDaemonAway
		}
	}
}

// isLogRefusal reports whether asking again would be of no use.
func isLogRefusal(err error) bool {
	return errdefs.IsNotFound(err) || errdefs.IsUnauthorized(err) || errdefs.IsPermissionDenied(err) || errdefs.IsInvalidArgument(err)
}

// logClient is the client of one "service logs".
type logClient struct {
	client.APIClient
	opened  int // streams
	follows bool
}

func (c *logClient) ServiceLogs(ctx context.Context, id string, o client.ServiceLogsOptions) (client.ServiceLogsResult, error) {
	c.follows = o.Follow
	stream, err := c.APIClient.ServiceLogs(ctx, id, o)
	if err == nil {
		c.opened++
	}
	return stream, err
}

// TaskInspect keeps a task that was removed before its first line was printed from ending the others' logs.
func (c *logClient) TaskInspect(ctx context.Context, id string, o client.TaskInspectOptions) (client.TaskInspectResult, error) {
	result, err := c.APIClient.TaskInspect(ctx, id, o)
	if c.follows && errdefs.IsNotFound(err) {
		result.Task.ID = id
		return result, nil
	}
	return result, err
}

type lineWriter struct {
	tap    *logTap
	stderr bool
}

// Write takes "TIME SERVICE.SLOT.TASK@NODE    | DETAILS TEXT". The details are there only if they were requested.
func (w lineWriter) Write(text []byte) (int, error) {
	stamp, rest, _ := bytes.Cut(text, []byte(" "))
	at, err := time.Parse(time.RFC3339Nano, string(stamp))
	if err != nil {
		return 0, err
	}

	name, _, _ := bytes.Cut(rest, []byte("@"))
	task := name[bytes.LastIndexByte(name, '.')+1:]
	line := logLine{time: at, task: string(task), stderr: w.stderr, text: bytes.Clone(text)}

	_, body, _ := bytes.Cut(rest, []byte(" | "))
	details, message, _ := bytes.Cut(body, []byte(" "))
	line.isNotice = w.tap.client.follows && string(details) == logfollow.NoticeDetail
	if w.tap.hidesDetails {
		line.text = append(line.text[:len(text)-len(body)], message...)
	}
	return len(text), w.tap.emit(line)
}
