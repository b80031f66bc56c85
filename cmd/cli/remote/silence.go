package remote

import (
	"context"
	"io"
	"sync/atomic"
	"time"
)

// maxSilentSeconds is how long a relay may send nothing, not even its heartbeat.
const maxSilentSeconds = 20

// silenceWatch reads from a relay, and notices when the machine is gone.
type silenceWatch struct {
	from          io.Reader
	silentSeconds atomic.Int32
	expired       atomic.Bool
}

func (w *silenceWatch) Read(p []byte) (int, error) {
	n, err := w.from.Read(p)
	w.silentSeconds.Store(0)
	return n, err
}

// run counts ticks and reads no clock, so that the time in which this process was suspended does not count.
func (w *silenceWatch) run(ctx context.Context, giveUp func()) {
	ticks := time.Tick(time.Second)
	for w.silentSeconds.Load() < maxSilentSeconds {
		select {
		case <-ctx.Done():
			return
		case <-ticks:
			w.silentSeconds.Add(1)
		}
	}
	w.expired.Store(true)
	giveUp()
}
