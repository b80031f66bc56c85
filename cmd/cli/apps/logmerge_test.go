package apps

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"
)

// Whatever the logs are, the past comes in order of time, and following neither repeats nor loses a line.
func TestMergeLogs(t *testing.T) {
	away := errors.New("the node is away")
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		readers := []logReader{func(context.Context, logQuery, func(logLine) error) error { return away }}
		var past, all int
		for service := range 3 {
			lines := make([]logLine, random.IntN(200))
			at := time.Unix(1e9, 0)
			for i := range lines {
				at = at.Add(time.Duration(1+random.IntN(9)) * time.Second)
				lines[i] = logLine{time: at, task: fmt.Sprint(service, random.IntN(2)), text: fmt.Append(nil, service, i)}
			}
			written := random.IntN(len(lines) + 1)
			past += written
			all += len(lines)
			readers = append(readers, func(_ context.Context, q logQuery, emit func(logLine) error) (err error) {
				for i, l := range lines {
					if (q.follow || i < written) && !l.time.Before(q.resume) {
						err = errors.Join(err, emit(l))
					}
				}
				return err
			})
		}
		for follow, want := range map[bool]int{false: past, true: all} {
			var times []time.Time
			distinct := map[string]bool{}
			err := mergeLogs(t.Context(), readers, logFlags{follow: follow, tail: -1}, func(l logLine) error {
				times = append(times, l.time)
				distinct[string(l.text)] = true
				return nil
			})
			if !errors.Is(err, away) || len(times) != want || len(distinct) != want || !slices.IsSortedFunc(times[:past], time.Time.Compare) {
				t.Fatalf("seed %d, follow %v: %d lines, %d distinct, want %d in order; error %v", seed, follow, len(times), len(distinct), want, err)
			}
		}
	}
}
