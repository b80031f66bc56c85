package apps

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// awayTask has written a line at each of some times, which count from the request. Its node is away until back.
type awayTask struct {
	id    string
	lines map[time.Duration]string
	back  time.Duration
}

func TestTailOfANodeThatReturns(t *testing.T) {
	const never = 24 * time.Hour
	job := func(id string, back time.Duration) awayTask {
		return awayTask{id, map[time.Duration]string{-3 * time.Hour: id + "1", -2 * time.Hour: id + "2", -time.Hour: id + "3"}, back}
	}
	running := awayTask{"r", map[time.Duration]string{-time.Hour: "r1", time.Second: "r2"}, 10 * time.Second}
	recent := awayTask{"n", map[time.Duration]string{-time.Second: "n1"}, 0}

	for _, test := range []struct {
		name   string
		tail   int
		tasks  []awayTask
		isTask bool // the log ends when the node is back
		want   string
	}{
		{name: "the log of a job's task", tail: 2, tasks: []awayTask{job("a", 10*time.Second)}, isTask: true, want: "a2 a3"},
		{name: "the node is back at once", tail: 2, tasks: []awayTask{job("a", time.Second)}, isTask: true, want: "a2 a3"},
		{name: "the log of its service", tail: 2, tasks: []awayTask{job("a", 10*time.Second)}, want: "a2 a3"},
		{name: "beside a task that was read", tail: 2, tasks: []awayTask{recent, job("a", 10*time.Second)}, want: "a2 a3 n1"},
		{name: "beside a node that stays away", tail: 2, tasks: []awayTask{job("a", 10*time.Second), job("b", never)}, want: "a2 a3"},
		{name: "a task that has gone on writing", tail: 2, tasks: []awayTask{running}, want: "r1 r2"},
		{name: "no past lines are wanted", tasks: []awayTask{running}, want: "r2"},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				reader := readerOf(test.tasks, test.tail, test.isTask)

				var got []string
				err := mergeLogs(t.Context(), []logReader{reader}, logFlags{follow: true, tail: test.tail}, func(l logLine) error {
					got = append(got, string(l.text))
					return nil
				})

				slices.Sort(got)
				if strings.Join(got, " ") != test.want || (err == nil) != test.isTask {
					t.Errorf("got %q and the error %v, want %q", got, err, test.want)
				}
			})
		})
	}
}

// readerOf responds as a daemon does. The log of a service is followed for a minute, and then fails with io.EOF.
func readerOf(tasks []awayTask, tail int, isTask bool) logReader {
	began := time.Now()
	linesOf := func(task awayTask) (lines []logLine) {
		for at, text := range task.lines {
			lines = append(lines, logLine{time: began.Add(at), task: task.id, text: []byte(text)})
		}
		slices.SortFunc(lines, func(a, b logLine) int { return a.time.Compare(b.time) })
		return lines
	}

	follow := func(since time.Time, emit func(logLine) error) (err error) {
		for _, task := range tasks {
			if task.back > time.Minute {
				continue
			}
			time.Sleep(time.Until(began.Add(task.back)))
			for _, l := range linesOf(task) {
				if !l.time.Before(since) {
					err = errors.Join(err, emit(l))
				}
			}
		}
		if isTask {
			return err
		}
		time.Sleep(time.Minute)
		return io.EOF
	}

	return func(_ context.Context, q logQuery, emit func(logLine) error) (err error) {
		if q.follow {
			return follow(q.resume, emit)
		}

		count := tail
		if q.lastLine {
			count = 1
		}
		for _, task := range tasks {
			if time.Since(began) < task.back {
				err = errors.New("incomplete log stream")
				continue
			}
			lines := linesOf(task)
			for _, l := range lines[max(0, len(lines)-count):] {
				err = errors.Join(err, emit(l))
			}
		}
		return err
	}
}
