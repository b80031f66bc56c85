package apps

import (
	"context"
	"errors"
	"sync"
	"time"
)

// lateTailsEvery is how often a followed log asks whether missing past lines can be read now.
const lateTailsEvery = 3 * time.Second

// lateTails prints the past lines of tasks that could not be read at first, as when their node was down.
//
// Following does not bring them: it begins at about the time of the request, and a job may have written its last line days before.
// To follow from the very beginning would read all logs in full, and print more than the tail.
type lateTails struct {
	read   logReader
	before time.Time // later lines are followed
	output *followOutput

	hasTail    map[string]bool // by task
	isComplete bool
}

// followWithLateTails is follow for a log whose tail is incomplete.
func (s *serviceLog) followWithLateTails(ctx context.Context, since time.Time, output *followOutput) error {
	late := &lateTails{read: s.read, before: since, output: output, hasTail: map[string]bool{}}
	for task := range s.positions {
		late.hasTail[task] = true
	}

	whileFollowing, stop := context.WithCancel(ctx)
	var trying sync.WaitGroup
	trying.Go(func() { late.keepTrying(whileFollowing) })
	err := s.follow(ctx, since, output)
	stop()
	trying.Wait()

	// The log of an ended task ends as soon as its node is back, which is before the next try.
	if err == nil && !late.isComplete {
		return late.print(ctx)
	}
	return err
}

func (t *lateTails) keepTrying(ctx context.Context) {
	for !t.isComplete {
		select {
		case <-ctx.Done():
			return
		case <-time.After(lateTailsEvery):
		}

		if t.hasNews(ctx) {
			_ = t.print(ctx) // The followed log tells the user which node is away.
		}
	}
}

// hasNews reads only one line of each task, since a node may stay away for days.
func (t *lateTails) hasNews(ctx context.Context) bool {
	hasNewTask := false
	err := t.read(ctx, logQuery{lastLine: true, isRepeat: true}, func(l logLine) error {
		hasNewTask = hasNewTask || !t.hasTail[l.task]
		return nil
	})
	return err == nil || hasNewTask
}

// print reads the tails again, and prints those that are missing.
func (t *lateTails) print(ctx context.Context) error {
	var lines []logLine
	err := t.read(ctx, logQuery{isRepeat: true}, func(l logLine) error {
		if !t.hasTail[l.task] {
			lines = append(lines, l)
		}
		return nil
	})
	if ctx.Err() != nil {
		return ctx.Err() // A tail that was cut off here is read once more.
	}

	for _, l := range lines {
		t.hasTail[l.task] = true
		if !l.time.Before(t.before) {
			continue
		}
		if printErr := t.output.print(l); printErr != nil {
			return errors.Join(err, printErr)
		}
	}
	t.isComplete = err == nil
	return err
}
