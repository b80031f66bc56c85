package remote

import (
	"context"
	"io"
	"net"
	"os"
	"path/filepath"
	"time"
)

// terminalTurn is full while a login asks the person something.
var terminalTurn = make(chan struct{}, 1)

// WithTimeout is like context.WithTimeout, but its time starts again while ssh asks the person something.
// When the time is up, the context is canceled with the cause context.DeadlineExceeded.
func WithTimeout(parent context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(parent)
	go func() {
		timeout := time.NewTimer(limit)
		check := time.Tick(50 * time.Millisecond)
		for {
			select {
			case <-ctx.Done():
				return
			case <-timeout.C:
				cancel(context.DeadlineExceeded)
			case <-check:
				if len(terminalTurn) > 0 || pendingApprovals.Load() > 0 {
					timeout.Reset(limit)
				}
			}
		}
	}()
	return ctx, func() { cancel(nil) }
}

// servePrompts returns the environment in which ssh asks its questions through Askpass, and gives those their turns on the terminal.
// If that cannot be set up, or the user has chosen how ssh asks, the environment is empty and ssh asks in its own way.
func servePrompts(ctx context.Context, setPrompting func(bool)) (env []string, stop func()) {
	self, err := os.Executable()
	if err != nil || os.Getenv("SSH_ASKPASS_REQUIRE") != "" || !hasTerminal() {
		return nil, func() {}
	}
	dir, err := os.MkdirTemp("", "skein-ssh")
	if err != nil {
		return nil, func() {}
	}
	socket := filepath.Join(dir, "turn")
	listener, err := net.ListenUnix("unix", &net.UnixAddr{Name: socket})
	if err != nil {
		_ = os.Remove(dir)
		return nil, func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			asker, err := listener.AcceptUnix()
			if err != nil {
				return
			}
			setPrompting(true)
			giveTurn(ctx, asker)
			setPrompting(false)
		}
	}()
	return []string{"SSH_ASKPASS=" + self, "SSH_ASKPASS_REQUIRE=force", turnSocketVariable + "=" + socket}, func() {
		cancel()
		_ = listener.Close()
		<-done
		_ = os.RemoveAll(dir)
	}
}

// giveTurn lets one Askpass use the terminal, and returns when that has left the terminal as it found it.
func giveTurn(ctx context.Context, asker *net.UnixConn) {
	defer asker.Close()
	select {
	case terminalTurn <- struct{}{}:
		defer func() { <-terminalTurn }()
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		return
	}
	stop := context.AfterFunc(ctx, func() { _ = asker.CloseWrite() })
	defer stop()
	_, _ = asker.Write([]byte{1}) // If the asker is gone, reading ends too.
	_, _ = io.Copy(io.Discard, asker)
}

func hasTerminal() bool {
	terminal, err := os.OpenFile(terminalInput, os.O_RDWR, 0)
	if err != nil {
		return false
	}
	_ = terminal.Close()
	return true
}
