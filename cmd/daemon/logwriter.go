package daemon

import (
	"bytes"
	"io"
	"sync/atomic"
	"time"
)

const (
	// logPatience is how long a caller waits for its line to be written. It is well below the lease of a Raft leader.
	logPatience = 200 * time.Millisecond
	// logBacklog is how many lines are kept while the log takes none.
	logBacklog = 1024
)

// logWriter keeps the daemon working while its log hangs, as a file or the journal does on a stalled disk. Otherwise every goroutine that
// logs would stop, including those that must hand this node's work to others. As long as the log keeps up, Write returns only when the line
// is written, so the last words before an exit are not lost.
type logWriter struct {
	lines   chan logLine
	pending atomic.Int64 // lines that are queued or being written
	dropped atomic.Int64
}

type logLine struct {
	text    []byte
	written chan struct{}
}

// newLogWriter writes to out until lines is closed. When it has caught up after dropping lines, it calls reportDropped.
func newLogWriter(out io.Writer, reportDropped func(lines int64)) *logWriter {
	w := &logWriter{lines: make(chan logLine, logBacklog)}
	go func() {
		for line := range w.lines {
			_, _ = out.Write(line.text) // There is no other place to report a failure.
			caughtUp := w.pending.Add(-1) == 0
			close(line.written)
			if caughtUp && w.dropped.Load() > 0 {
				reportDropped(w.dropped.Swap(0))
			}
		}
	}()
	return w
}

// Write takes one line. Calls must not overlap, which the handlers of slog see to.
func (w *logWriter) Write(text []byte) (int, error) {
	if w.pending.Load() >= logBacklog {
		w.dropped.Add(1)
		return len(text), nil
	}
	line := logLine{text: bytes.Clone(text), written: make(chan struct{})}
	behind := w.pending.Add(1) > 1
	w.lines <- line
	if !behind {
		select {
		case <-line.written:
		case <-time.After(logPatience):
		}
	}
	return len(text), nil
}
