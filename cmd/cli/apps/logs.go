package apps

import (
	"bytes"
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/streams"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/folder"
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
			tap := &logTap{Cli: docker, names: names}
			one := serviceLogs(tap)
			if err := copyFlags(cmd, one); err != nil {
				return err
			}
			readers = append(readers, tap.reader(one, s.ID))
		}
		follow, _ := cmd.Flags().GetBool("follow")
		timestamps, _ := cmd.Flags().GetBool("timestamps")
		return mergeLogs(cmd.Context(), readers, follow, func(l logLine) error { return l.print(docker, timestamps) })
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

// logLine is a line of "service logs --timestamps".
type logLine struct {
	time   time.Time
	task   string
	stderr bool
	text   []byte // with its timestamp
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
	names *logNames
	emit  func(logLine) error
}

func (t *logTap) Client() client.APIClient { return t.names }

func (t *logTap) Out() *streams.Out { return streams.NewOut(lineWriter{t.emit, false}) }
func (t *logTap) Err() *streams.Out { return streams.NewOut(lineWriter{t.emit, true}) }

func (t *logTap) reader(serviceLogs *cobra.Command, serviceID string) logReader {
	return func(ctx context.Context, q logQuery, emit func(logLine) error) error {
		flags := serviceLogs.Flags()
		err := errors.Join(flags.Set("timestamps", "true"), flags.Set("follow", strconv.FormatBool(q.follow)))
		if !q.resume.IsZero() {
			err = errors.Join(err, flags.Set("tail", "all"), flags.Set("since", q.resume.Format(time.RFC3339Nano)))
		}
		if err != nil {
			return err
		}
		t.emit = emit
		serviceLogs.SetContext(ctx)
		return serviceLogs.RunE(serviceLogs, []string{serviceID})
	}
}

type lineWriter struct {
	emit   func(logLine) error
	stderr bool
}

func (w lineWriter) Write(text []byte) (int, error) {
	stamp, rest, _ := bytes.Cut(text, []byte(" "))
	task, _, _ := bytes.Cut(rest, []byte(" "))
	at, err := time.Parse(time.RFC3339Nano, string(stamp))
	if err != nil {
		return 0, err
	}
	return len(text), w.emit(logLine{time: at, task: string(task), stderr: w.stderr, text: bytes.Clone(text)})
}
