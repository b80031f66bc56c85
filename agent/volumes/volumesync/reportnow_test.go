package volumesync

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"
)

// reportNow changes the disk as a command does, and returns how long its wait took and whether that was logged.
func (w *world) reportNow(ctx context.Context) (took time.Duration, logged bool) {
	var log strings.Builder
	w.syncer.log = slog.New(slog.NewTextHandler(&log, nil))
	w.generation++

	w.unlocked(func() {
		begun := time.Now()
		w.syncer.ReportNow(ctx, "db")
		took = time.Since(begun)
	})
	return took, strings.Contains(log.String(), "volumes=[db]")
}

// after changes the world later, and tells the Syncer of a new session.
func (w *world) after(delay time.Duration, change func()) {
	time.AfterFunc(delay, func() {
		defer w.lock()()
		change()
		w.syncer.Connected()
	})
}

func TestHowLongACommandWaitsForItsReport(t *testing.T) {
	noSession := errors.New("no session")
	holdTurn := func(w *world, d time.Duration) {
		w.syncer.turn <- struct{}{}
		time.AfterFunc(d, func() { <-w.syncer.turn })
	}

	tests := []struct {
		name     string
		arrange  func(*world)
		patience time.Duration // of the client; 0: it stays
		want     time.Duration
		logged   bool
	}{
		{name: "a quiet node", arrange: func(*world) {}},
		{name: "right after another report", arrange: func(w *world) { w.reportNow(context.Background()) }},
		{name: "right after a failed report", arrange: func(w *world) {
			w.leaderErr = errUnreachable
			w.unlocked(w.syncer.Connected)
			w.leaderErr = nil
		}},
		{name: "during a report that has read the disk already", want: 2 * time.Second, arrange: func(w *world) {
			w.reportTime = time.Second
			w.unlocked(w.syncer.Connected)
		}},
		{name: "behind a claim", arrange: func(w *world) { holdTurn(w, time.Second) }, want: time.Second},
		{name: "behind a claim that hangs", arrange: func(w *world) { holdTurn(w, 2*reportWait) }, want: reportWait, logged: true},
		{name: "the client leaves", arrange: func(w *world) { holdTurn(w, 2*time.Second) }, patience: time.Second, want: time.Second},
		{name: "the leader fails", arrange: func(w *world) { w.leaderErr = errUnreachable }, want: reportWait, logged: true},
		{name: "an election", want: 3 * time.Second, arrange: func(w *world) {
			w.sessionErr = noSession
			w.after(3*time.Second, func() { w.sessionErr = nil })
		}},
		{name: "an outage", arrange: func(w *world) { w.sessionErr = noSession }, want: reportWait, logged: true},
		{name: "later in an outage", logged: true, arrange: func(w *world) {
			w.sessionErr = noSession
			w.reportNow(context.Background())
		}},
		{name: "right after an outage", want: time.Second, arrange: func(w *world) {
			w.sessionErr = noSession
			w.reportNow(context.Background())
			w.sessionErr = nil
			holdTurn(w, time.Second)
		}},
	}
	for _, test := range tests {
		inWorld(t, test.name, func(t *testing.T, w *world) {
			test.arrange(w)
			ctx := t.Context()
			if test.patience > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, test.patience)
				defer cancel()
			}

			took, logged := w.reportNow(ctx)

			if took != test.want || logged != test.logged {
				t.Errorf("it took %v (logged: %v), want %v (%v)", took, logged, test.want, test.logged)
			}
			isKnown := func() bool { return w.lastReport().Found[0].Generation == w.generation }
			if !test.logged && test.patience == 0 && !isKnown() {
				t.Error("the leader does not know when the wait ends")
			}

			if w.sessionErr != nil {
				w.after(0, func() { w.sessionErr = nil })
			}
			w.leaderErr = nil
			w.settle()
			if !isKnown() {
				t.Error("the news is lost")
			}
		})
	}
}

func TestNothingWaitsOutsideACluster(t *testing.T) {
	inWorld(t, "no cluster", func(t *testing.T, w *world) {
		w.syncer = New(w, w, w.syncer.log)

		took, logged := w.reportNow(t.Context())

		if news := w.syncer.FilesAreNews("db", ""); took != 0 || logged || news {
			t.Errorf("it took %v; logged: %v; files are news: %v", took, logged, news)
		}
	})
}

func TestWhenFilesAreNews(t *testing.T) {
	tests := []struct {
		name    string
		arrange func(*world)
		id      string
		want    bool
	}{
		{name: "known with files", arrange: func(*world) {}},
		{name: "known before an outage", arrange: func(w *world) { w.leaderErr = errUnreachable }},
		{name: "a new volume of that name", arrange: func(*world) {}, id: "other", want: true},
		{name: "known as empty", arrange: func(w *world) { w.empty = true }, want: true},
		{name: "perhaps known as empty", want: true, arrange: func(w *world) {
			w.empty = true
			w.leaderErr = errUnreachable
		}},
	}
	for _, test := range tests {
		inWorld(t, test.name, func(t *testing.T, w *world) {
			test.arrange(w)
			w.syncer.Connected()
			w.settle()

			if got := w.syncer.FilesAreNews("db", test.id); got != test.want {
				t.Errorf("got %v, want %v", got, test.want)
			}
		})
	}
}
