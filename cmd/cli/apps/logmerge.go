package apps

import (
	"context"
	"errors"
	"sync"
	"time"

	"skein/manager/api/logfollow"
)

// linesAhead is how many lines of a service wait for their turn.
const linesAhead = 64

// logFlags are the user's flags that the merge depends on.
type logFlags struct {
	follow bool
	tail   int // negative for all lines
}

// logQuery is how a read differs from what the user's flags say.
type logQuery struct {
	follow   bool      // without regard to --tail
	resume   time.Time // if set, it replaces --since
	lastLine bool      // only that of each task
	isRepeat bool      // of the past lines, while the log is being followed
}

// logReader reads the log of one service. Unless it follows, the lines come in order of time.
type logReader func(ctx context.Context, q logQuery, emit func(logLine) error) error

// serviceLog is a service's place in the merged log.
type serviceLog struct {
	read   logReader
	isTail bool
	lines  chan logLine
	next   *logLine
	err    error

	// These describe the past lines that were printed.
	oldest, newest time.Time

	positions map[string]*taskPosition // by task
}

// mergeLogs prints the past lines of all services in order of time. With follow it then prints new ones as they arrive.
// A service whose log cannot be read hides no other.
func mergeLogs(ctx context.Context, readers []logReader, flags logFlags, emit func(logLine) error) error {
	var logs []*serviceLog
	for _, read := range readers {
		logs = append(logs, &serviceLog{read: read, lines: make(chan logLine, linesAhead), isTail: flags.tail >= 0, positions: map[string]*taskPosition{}})
	}

	// To follow from the end, each task's last line is read but not printed. It says where the end is, by the node's own clock.
	past := logQuery{lastLine: flags.follow && flags.tail == 0}
	emitPast := emit
	if past.lastLine {
		emitPast = func(logLine) error { return nil }
	}

	began := time.Now()
	if err := printPast(ctx, logs, past, emitPast); err != nil {
		return err
	}
	if flags.follow {
		printNew(ctx, logs, flags, began, emit)
	}

	if ctx.Err() != nil {
		return ctx.Err() // Ctrl-C is no failure of each service.
	}
	var errs []error
	for _, log := range logs {
		errs = append(errs, log.err)
	}
	return errors.Join(errs...)
}

func printPast(ctx context.Context, logs []*serviceLog, q logQuery, emit func(logLine) error) error {
	var reading sync.WaitGroup
	defer reading.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, log := range logs {
		reading.Go(func() { log.readPast(ctx, q) })
	}
	for {
		var first *serviceLog
		for _, log := range logs {
			if log.hasNext() && (first == nil || log.next.time.Before(first.next.time)) {
				first = log
			}
		}
		if first == nil {
			return ctx.Err()
		}
		if err := emit(first.take()); err != nil {
			return err
		}
	}
}

func (s *serviceLog) readPast(ctx context.Context, q logQuery) {
	defer close(s.lines)
	s.err = s.read(ctx, q, func(l logLine) error {
		select {
		case s.lines <- l:
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	})
}

// hasNext waits for the next line, or for the end of the log.
func (s *serviceLog) hasNext() bool {
	if s.next == nil {
		if l, ok := <-s.lines; ok {
			s.next = &l
		}
	}
	return s.next != nil
}

func (s *serviceLog) take() logLine {
	l := *s.next
	s.next = nil
	if s.oldest.IsZero() {
		s.oldest = l.time
	}
	s.newest = l.time

	position := s.positionOf(l.task)
	if s.isTail && position.Time().IsZero() {
		position.Position = logfollow.After(l.time)
	}
	position.Accept(l.time)
	position.noteLast(l)
	return l
}

func (s *serviceLog) positionOf(task string) *taskPosition {
	if s.positions[task] == nil {
		s.positions[task] = &taskPosition{}
	}
	return s.positions[task]
}
