package apps

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/pkg/stdcopy"

	"skein/manager/api/logfollow"
)

// logLine is an entry of a service's log, or a notice of this client.
type logLine struct {
	time       time.Time
	task, node string   // IDs
	label      string   // names the task for the user; empty in a notice of this client
	details    []string // as KEY=VALUE, sorted, without the IDs
	isNotice   bool     // Skein has written it, not the task
	stderr     bool
	text       []byte // without the end of the line
}

// readLogStream reads the response to GET /services/ID/logs with timestamps and details.
func readLogStream(body io.Reader, emit func(logLine) error) error {
	return readEntries(body, parseLogEntry, emit)
}

// entryParser reads one entry of a log. It returns false for a text that is none.
type entryParser func(entry []byte) (line logLine, ok bool)

func readEntries(body io.Reader, parse entryParser, emit func(logLine) error) error {
	stream := bufio.NewReader(body)
	first, err := stream.Peek(1)
	if errors.Is(err, io.EOF) {
		return nil
	}
	if err != nil {
		return err
	}

	// A frame begins with the number of its stream, and a terminal's line with a date.
	// The spec would not tell which to expect: a deploy may change "tty" between two connections.
	if stdcopy.StdType(first[0]) > stdcopy.Systemerr {
		return readTerminalLog(stream, parse, emit)
	}
	_, err = stdcopy.StdCopy(logFrames{parse: parse, emit: emit}, logFrames{parse: parse, emit: emit, stderr: true}, stream)
	return err
}

// logFrames takes the frames of one stream. Each has one entry.
type logFrames struct {
	parse  entryParser
	emit   func(logLine) error
	stderr bool
}

func (f logFrames) Write(frame []byte) (int, error) {
	line, ok := f.parse(bytes.Clone(frame))
	if !ok {
		return 0, fmt.Errorf("the daemon sent an invalid log entry: %.100q", frame)
	}

	line.stderr = f.stderr
	return len(frame), f.emit(line)
}

// readTerminalLog reads the log of a service with "tty: true", which has no frames and only one stream.
func readTerminalLog(stream *bufio.Reader, parse entryParser, emit func(logLine) error) error {
	for {
		entry, err := stream.ReadBytes('\n')
		if errors.Is(err, io.EOF) {
			return nil // The daemon ends each entry, so any rest was cut off.
		}
		if err != nil {
			return err
		}

		// The daemon's own error, which is last, is the only text without a time and a task.
		line, ok := parse(entry)
		if !ok {
			return fmt.Errorf("error from daemon in stream: %s", entry)
		}

		line.text = bytes.TrimSuffix(line.text, []byte("\r")) // A terminal turns LF into CR LF.
		line.stderr = line.isNotice
		if err := emit(line); err != nil {
			return err
		}
	}
}

// parseLogEntry takes "TIME KEY=VALUE,KEY=VALUE TEXT". The line's text is a part of entry.
func parseLogEntry(entry []byte) (line logLine, ok bool) {
	stamp, rest, _ := bytes.Cut(entry, []byte(" "))
	details, text, _ := bytes.Cut(rest, []byte(" "))
	line.text = bytes.TrimSuffix(text, []byte("\n"))

	if line.time.UnmarshalText(stamp) != nil {
		return line, false
	}

	for escaped := range strings.SplitSeq(string(details), ",") {
		detail, err := url.QueryUnescape(escaped)
		if err != nil {
			return line, false
		}

		switch key, value, _ := strings.Cut(detail, "="); key {
		case "com.docker.swarm.task.id":
			line.task = value
		case "com.docker.swarm.node.id":
			line.node = value
		case "com.docker.swarm.service.id":
			// It is the one that was requested.
		default:
			line.details = append(line.details, detail)
		}
	}

	slices.Sort(line.details)
	line.isNotice = slices.Contains(line.details, logfollow.NoticeDetail)
	return line, line.task != ""
}
