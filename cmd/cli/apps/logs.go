package apps

import (
	"context"
	"errors"
	"strconv"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/folder"
)

// ExtendLogs lets logs take services and stacks.
func ExtendLogs(d daemon.Client, logs *cobra.Command) {
	logs.Short = "Fetch the logs of a container, service or stack"
	show := func(cmd *cobra.Command, t target) error { return showLogs(d, cmd, t.services) }

	orApp(d, logs, show)
	folder.DefaultToApp(d, logs, func(cmd *cobra.Command, app string) error {
		t, err := find(d, cmd, app)
		if err != nil {
			return err
		}
		return show(cmd, t)
	})
}

func showLogs(d daemon.Client, cmd *cobra.Command, services []swarm.Service) error {
	if cmd.Flags().Changed("until") {
		return errors.New("--until cannot be used with a service")
	}
	docker, err := d.Docker(cmd)
	if err != nil {
		return err
	}

	names := listLogNames(d, cmd, docker.Client(), services)
	var readers []logReader
	for _, service := range services {
		source := &logSource{
			docker: docker.Client(), names: names, service: service,
			since: fixedSince(cmd.Flag("since").Value.String()), tail: cmd.Flag("tail").Value.String(),
		}
		readers = append(readers, source.read)
	}

	printer := logPrinter{stdout: docker.Out(), stderr: docker.Err()}
	printer.timestamps, _ = cmd.Flags().GetBool("timestamps")
	printer.details, _ = cmd.Flags().GetBool("details")
	return mergeLogs(cmd.Context(), readers, logFlagsOf(cmd), printer.print)
}

func logFlagsOf(cmd *cobra.Command) logFlags {
	follow, _ := cmd.Flags().GetBool("follow")
	tail, err := strconv.Atoi(cmd.Flag("tail").Value.String())
	if err != nil {
		tail = -1 // It is "all", or the daemon refuses it.
	}
	return logFlags{follow: follow, tail: tail}
}

// fixedSince turns a duration into a time, so that it does not move on with each connection.
func fixedSince(since string) string {
	ago, err := time.ParseDuration(since)
	if err != nil || since == "0" {
		return since
	}
	return time.Now().Add(-ago).Truncate(time.Second).Format(time.RFC3339)
}

// logSource requests the log of one service from the daemon.
type logSource struct {
	docker      client.APIClient
	names       *logNames
	service     swarm.Service
	since, tail string // the user's flags

	rejection error // why the request for the past lines was wrong
}

// read is a logReader.
func (s *logSource) read(ctx context.Context, q logQuery, emit func(logLine) error) error {
	if s.rejection != nil {
		return s.rejection
	}

	stream, err := s.docker.ServiceLogs(ctx, s.service.ID, s.options(q))
	isOpen := err == nil
	if isOpen {
		defer stream.Close()
		err = s.emitLines(ctx, stream, emit)
	}

	if !q.follow && !q.isRepeat && !isOpen && !errdefs.IsUnavailable(err) {
		s.rejection = err
	}

	switch {
	case !q.follow, ctx.Err() != nil, isLogRefusal(err):
		return err
	case isOpen:
		return errLogInterrupted // also without an error: a service's log has no end
	default:
		return errDaemonAway
	}
}

func (s *logSource) options(q logQuery) client.ServiceLogsOptions {
	options := client.ServiceLogsOptions{
		ShowStdout: true, ShowStderr: true, Timestamps: true, Details: true,
		Follow: q.follow, Since: s.since, Tail: s.tail,
	}
	if q.lastLine {
		options.Tail = "1"
	}
	if q.follow {
		options.Tail = "all"
	}
	if !q.resume.IsZero() {
		options.Since = q.resume.Format(time.RFC3339Nano)
	}
	return options
}

// emitLines passes on the lines of a stream, each with the name of its task.
func (s *logSource) emitLines(ctx context.Context, stream client.ServiceLogsResult, emit func(logLine) error) error {
	labels := map[string]string{} // by task
	return readLogStream(stream, func(line logLine) error {
		if labels[line.task] == "" {
			slot, err := s.names.slotOf(ctx, line.task)
			if err != nil {
				return err
			}
			labels[line.task] = taskLabel(s.service, slot, line.task, s.names.nodeName(ctx, line.node))
		}

		line.label = labels[line.task]
		return emit(line)
	})
}

// isLogRefusal reports whether asking again would be of no use.
func isLogRefusal(err error) bool {
	return errdefs.IsNotFound(err) || errdefs.IsUnauthorized(err) || errdefs.IsPermissionDenied(err) || errdefs.IsInvalidArgument(err)
}
