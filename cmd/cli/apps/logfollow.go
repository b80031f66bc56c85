package apps

import (
	"context"
	"errors"
	"sync"
	"time"

	"skein/manager/api/logfollow"
)

const (
	// resumeOverlap is read again when following begins, because a task's clock may be behind that of the newest line.
	resumeOverlap  = time.Minute
	reconnectEvery = time.Second
)

// A logReader that follows returns one of these if it should be called again.
var (
	errLogInterrupted = errors.New("the connection to the daemon was lost")
	errDaemonAway     = errors.New("the daemon does not serve logs")
	// errLogMayGoOn is the end of the stream of a task or container that is not known to have ended. That is no news for the user.
	errLogMayGoOn = errors.New("the log may go on")
)

// printNew follows all services. Their past lines were requested at the time began.
func printNew(ctx context.Context, logs []*serviceLog, flags logFlags, began time.Time, emit func(logLine) error) {
	output := &followOutput{emit: emit}
	var reading sync.WaitGroup
	for _, log := range logs {
		follow := log.follow
		if log.err != nil && flags.tail > 0 {
			follow = log.followWithLateTails
		}
		reading.Go(func() { log.err = follow(ctx, log.resumeAt(began), output) })
	}
	reading.Wait()
}

// resumeAt is the time from which the service is followed. Zero stands for the user's --since.
func (s *serviceLog) resumeAt(began time.Time) time.Time {
	if s.err != nil && !s.isTail {
		return time.Time{} // Some past lines are still to come.
	}
	if s.err != nil && s.oldest.IsZero() {
		return began
	}

	// The oldest line is within the user's --since.
	if overlap := s.newest.Add(-resumeOverlap - time.Since(began)); overlap.After(s.oldest) {
		return overlap
	}
	return s.oldest
}

// follow prints new lines through any number of connections. Each reads from the same time, since a task that has shown no line yet may
// have some from any moment after it.
func (s *serviceLog) follow(ctx context.Context, since time.Time, output *followOutput) error {
	for connection := 1; ; {
		for _, position := range s.positions {
			position.resume(since)
		}

		var printErr error
		err := s.read(ctx, logQuery{follow: true, resume: since}, func(l logLine) error {
			printErr = s.printIfNew(l, output)
			return printErr
		})
		if printErr != nil {
			return printErr
		}
		if !errors.Is(err, errLogInterrupted) && !errors.Is(err, errDaemonAway) && !errors.Is(err, errLogMayGoOn) {
			return err
		}

		if errors.Is(err, errLogInterrupted) || errors.Is(err, errDaemonAway) && connection == 1 {
			if err := output.reportLoss(connection); err != nil {
				return err
			}
			connection++
		}

		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(reconnectEvery):
		}
	}
}

func (s *serviceLog) printIfNew(l logLine, output *followOutput) error {
	if l.isNotice {
		return output.print(l)
	}

	text, isNew, gap := s.positionOf(l.task).accept(l)
	if !isNew {
		return nil
	}
	if gap {
		if err := output.print(noticeLine("task " + shortTaskID(l.task) + ": " + logfollow.GapNotice)); err != nil {
			return err
		}
	}

	l.text = text
	return output.print(l)
}

func noticeLine(text string) logLine {
	return logLine{time: time.Now(), isNotice: true, stderr: true, text: []byte("skein: " + text)}
}

// followOutput is where the lines of all services meet.
type followOutput struct {
	mu     sync.Mutex
	emit   func(logLine) error
	losses int
}

func (o *followOutput) print(l logLine) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.emit(l)
}

// reportLoss reports the end of a service's nth connection, unless another service has done so for its own.
func (o *followOutput) reportLoss(nth int) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if nth <= o.losses {
		return nil
	}

	o.losses = nth
	return o.emit(noticeLine(errLogInterrupted.Error() + ": the logs continue when it is back"))
}
