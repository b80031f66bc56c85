package apps

import (
	"bytes"
	"context"
	"io"
	"net/url"
	"strconv"
	"time"

	"github.com/containerd/errdefs"
)

// Log is the log of a service, task or container, for a client other than the command line. It is followed as `skein logs -f` does it.
type Log struct {
	// Open sends the request for the log.
	Open func(ctx context.Context, query url.Values) (io.ReadCloser, error)
	// HasEnded reports whether the task or container is known to write no more. It is nil for a service, whose log has no end.
	HasEnded func(context.Context) bool
	// OfContainer is set if the lines name no task.
	OfContainer bool

	Follow bool
	Tail   int    // negative for all lines
	Since  string // in RFC 3339, or empty
}

// LogEntry is a line of a Log.
type LogEntry struct {
	Time     time.Time
	Task     string // its ID
	IsNotice bool   // Skein has written it, not the task
	Text     []byte
}

// Read emits the past lines, and with Follow the new ones. It emits each line once, however often the daemon restarts.
func (l Log) Read(ctx context.Context, emit func(LogEntry) error) error {
	return mergeLogs(ctx, []logReader{l.readOnce}, logFlags{follow: l.Follow, tail: l.Tail}, func(line logLine) error {
		return emit(LogEntry{Time: line.time, Task: line.task, IsNotice: line.isNotice, Text: line.text})
	})
}

// readOnce is a logReader.
func (l Log) readOnce(ctx context.Context, q logQuery, emit func(logLine) error) error {
	parse := parseLogEntry
	if l.OfContainer {
		parse = parseContainerEntry
	}

	stream, err := l.Open(ctx, l.query(q))
	isOpen := err == nil
	if isOpen {
		defer stream.Close()
		err = readEntries(stream, parse, emit)
	}

	switch {
	case !q.follow, ctx.Err() != nil, isLogRefusal(err), errdefs.IsNotImplemented(err):
		return err
	case !isOpen:
		return errDaemonAway
	case err != nil, l.HasEnded == nil:
		return errLogInterrupted
	case l.HasEnded(ctx):
		return nil
	default:
		return errLogMayGoOn
	}
}

func (l Log) query(q logQuery) url.Values {
	query := url.Values{
		"stdout": {"1"}, "stderr": {"1"}, "timestamps": {"1"},
		"details": {strconv.FormatBool(!l.OfContainer)},
		"follow":  {strconv.FormatBool(q.follow)},
		"since":   {l.Since},
	}

	if q.lastLine {
		query.Set("tail", "1")
	} else if !q.follow && l.Tail >= 0 {
		query.Set("tail", strconv.Itoa(l.Tail))
	}
	if !q.resume.IsZero() {
		query.Set("since", q.resume.Format(time.RFC3339Nano))
	}
	return query
}

// parseContainerEntry takes "TIME TEXT".
func parseContainerEntry(entry []byte) (line logLine, ok bool) {
	stamp, text, _ := bytes.Cut(entry, []byte(" "))
	line.text = bytes.TrimSuffix(text, []byte("\n"))

	err := line.time.UnmarshalText(stamp)
	return line, err == nil
}
