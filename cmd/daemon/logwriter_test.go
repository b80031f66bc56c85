package daemon

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// frozenLog takes no line before thawed is closed.
type frozenLog struct {
	thawed chan struct{}
	lines  []string
}

func (l *frozenLog) Write(text []byte) (int, error) {
	<-l.thawed
	l.lines = append(l.lines, string(text))
	return len(text), nil
}

func TestHungLogHoldsNobodyUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := &frozenLog{thawed: make(chan struct{})}
		var dropped int64
		w := newLogWriter(log, func(lines int64) { dropped += lines })
		defer close(w.lines)

		began := time.Now()
		var sent []string
		for i := range logBacklog + 7 {
			fmt.Fprint(w, i)
			sent = append(sent, fmt.Sprint(i))
		}
		if took := time.Since(began); took != logPatience {
			t.Errorf("callers waited %v in all, want %v", took, logPatience)
		}

		close(log.thawed)
		synctest.Wait()
		if !slices.Equal(log.lines, sent[:logBacklog]) || dropped != 7 {
			t.Errorf("%d lines were written and %d dropped, want the first %d in order and 7", len(log.lines), dropped, logBacklog)
		}
		fmt.Fprint(w, "last words")
		if !slices.Contains(log.lines, "last words") {
			t.Error("Write returned before a working log had the line")
		}
	})
}
