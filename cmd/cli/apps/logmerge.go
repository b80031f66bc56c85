package apps

import (
	"context"
	"errors"
	"sync"
	"time"
)

const (
	// linesAhead is how many lines of a service wait for their turn.
	linesAhead = 64
	// resumeOverlap is read again when following begins, because a task's clock may be behind that of the newest line.
	resumeOverlap = time.Minute
)

// logQuery is how a read differs from what the user's flags say.
type logQuery struct {
	follow bool
	resume time.Time // if set, all lines from this time on
}

// logReader reads the log of one service. Unless it follows, the lines come in order of time.
type logReader func(ctx context.Context, q logQuery, emit func(logLine) error) error

// serviceLog is a service's place in the merged log.
type serviceLog struct {
	read  logReader
	lines chan logLine
	next  *logLine
	err   error

	// These describe the past lines that were printed.
	oldest, newest time.Time
	newestByTask   map[string]time.Time
}

// mergeLogs prints the past lines of all services in order of time. With follow it then prints new ones as they arrive.
// A service whose log cannot be read hides no other.
func mergeLogs(ctx context.Context, readers []logReader, follow bool, emit func(logLine) error) error {
	var logs []*serviceLog
	for _, read := range readers {
		logs = append(logs, &serviceLog{read: read, lines: make(chan logLine, linesAhead), newestByTask: map[string]time.Time{}})
	}
	if err := printPast(ctx, logs, emit); err != nil {
		return err
	}
	if follow {
		printNew(ctx, logs, emit)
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

func printPast(ctx context.Context, logs []*serviceLog, emit func(logLine) error) error {
	var reading sync.WaitGroup
	defer reading.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, log := range logs {
		reading.Go(func() { log.readPast(ctx) })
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

func (s *serviceLog) readPast(ctx context.Context) {
	defer close(s.lines)
	s.err = s.read(ctx, logQuery{}, func(l logLine) error {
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
	s.newestByTask[l.task] = l.time
	return l
}

// resumeAt is never before the oldest line, which is within the user's --since. It is zero for a service without past lines.
func (s *serviceLog) resumeAt() time.Time {
	if overlap := s.newest.Add(-resumeOverlap); overlap.After(s.oldest) {
		return overlap
	}
	return s.oldest
}

func printNew(ctx context.Context, logs []*serviceLog, emit func(logLine) error) {
	var output sync.Mutex
	var reading sync.WaitGroup
	for _, log := range logs {
		reading.Go(func() {
			log.err = log.read(ctx, logQuery{follow: true, resume: log.resumeAt()}, func(l logLine) error {
				if !l.time.After(log.newestByTask[l.task]) {
					return nil
				}
				output.Lock()
				defer output.Unlock()
				return emit(l)
			})
		})
	}
	reading.Wait()
}
