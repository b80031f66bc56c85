package deploy

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/service/progress"
	"github.com/docker/cli/cli/streams"
	"github.com/moby/moby/api/types/jsonstream"
	"github.com/moby/moby/client/pkg/jsonmessage"

	"skein/manager/api/printable"
	"skein/manager/api/project"
)

const (
	// The labels and the text of Docker's lines.
	overallLabel = "overall progress"
	verifyLabel  = "verify"
	jobComplete  = "job complete"

	// maxLastFrame bounds the wait for bars that are about to end by themselves. They look every 200 ms.
	maxLastFrame = 500 * time.Millisecond
)

// progressBars draws Docker's progress display in the background. It holds back the closing lines, which claim success.
type progressBars struct {
	ctx       context.Context // of the command
	cancel    func()
	converged string // the text of the closing line

	ended chan struct{}
	err   error // Docker's result, once ended is closed

	display  *io.PipeWriter
	drawn    chan struct{}
	lastWait string

	mu        sync.Mutex
	stopped   bool
	verifying bool // the last line has said that all tasks run
	closing   []jsonstream.Message
}

func startBars(ctx context.Context, docker command.Cli, ref string, quiet bool) *progressBars {
	out := docker.Out()
	if quiet {
		out = streams.NewOut(io.Discard)
	}

	polling, cancel := context.WithCancel(ctx)
	lines, display := io.Pipe()
	b := &progressBars{
		ctx: ctx, cancel: cancel, converged: fmt.Sprintf("Service %s converged", ref),
		ended: make(chan struct{}), display: display, drawn: make(chan struct{}),
	}

	go func() {
		defer close(b.drawn)
		lines.CloseWithError(jsonmessage.DisplayJSONMessagesStream(lines, out, out.FD(), out.IsTerminal(), nil))
	}()

	api := docker.Client()
	go func() {
		defer close(b.ended)
		b.err = progress.ServiceProgress(polling, api, ref, barsInput{b})
	}()
	return b
}

// barsInput takes Docker's lines, one in each write.
type barsInput struct{ *progressBars }

func (barsInput) Close() error { return nil }

func (b barsInput) Write(encoded []byte) (int, error) {
	var line jsonstream.Message
	if err := json.Unmarshal(encoded, &line); err != nil {
		return 0, err
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case b.stopped:
	case len(b.closing) > 0, line.Status == b.converged, line.Status == jobComplete:
		b.closing = append(b.closing, line)
	default:
		b.verifying = line.ID == verifyLabel
		b.draw(line)
	}
	return len(encoded), nil
}

func (b *progressBars) draw(line jsonstream.Message) {
	_ = json.NewEncoder(b.display).Encode(line) // A display that has failed changes no result.
}

// redraw replaces the line with a label on a terminal.
func (b *progressBars) redraw(label, text string) {
	b.draw(jsonstream.Message{ID: label, Status: text, Progress: &jsonstream.Progress{}})
}

// showWait says what the managers wait for. The bars cut that short, and leave it out for many replicas or a paused update.
func (b *progressBars) showWait(text string) {
	if text != "" && text != b.lastWait {
		b.lastWait = text
		b.draw(jsonstream.Message{Status: "waiting: " + printable.Line(text)})
	}
}

// showSuccess ends with Docker's closing line, whether or not the bars have got that far.
func (b *progressBars) showSuccess(verdict project.ServiceVerdict, isJob bool) {
	if isJob {
		b.awaitLastFrame() // A job has no monitor time in which they could catch up.
	}
	b.stop()

	switch {
	case len(b.closing) > 0:
		b.showOwnEnd()
	case isJob && verdict.Wanted == 0: // It has a schedule or no node, so nothing has run.
	case isJob:
		b.draw(jsonstream.Message{Status: jobComplete})
	default:
		if !b.verifying {
			b.redraw(overallLabel, fmt.Sprintf("%d out of %d tasks", verdict.Ready, verdict.Wanted))
		}
		b.redraw(verifyLabel, b.converged)
	}
}

// showOwnEnd draws the lines that were held back. The bars must have ended or been stopped.
func (b *progressBars) showOwnEnd() {
	for _, line := range b.closing {
		b.draw(line)
	}
}

// decide lets the bars run to their end, and returns Docker's result.
func (b *progressBars) decide() error {
	<-b.ended
	b.showOwnEnd()
	return cmp.Or(b.ctx.Err(), b.err)
}

func (b *progressBars) awaitLastFrame() {
	select {
	case <-b.ended:
	case <-time.After(maxLastFrame):
	}
}

// stop drops all further lines of Docker's. Its loop notices only at its next request, which is not worth waiting for.
func (b *progressBars) stop() {
	b.cancel()

	b.mu.Lock()
	defer b.mu.Unlock()
	b.stopped = true
}

// close returns when nothing more is drawn. It may be called again.
func (b *progressBars) close() {
	if b.ctx.Err() != nil {
		b.awaitLastFrame() // After Ctrl-C they say that the operation goes on.
	}
	b.stop()
	b.display.Close()
	<-b.drawn
}
