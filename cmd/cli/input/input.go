// Package input lets Ctrl-C end a wait for standard input.
//
// The command line turns a signal into the end of a context. That does not wake a blocked read, and there is no portable way to cancel
// one. So the read runs in a goroutine, which is left behind until the process exits.
package input

import (
	"context"
	"io"
	"os"

	"golang.org/x/term"
)

// Await returns the result of read, or the context's error as soon as the context ends.
func Await[T any](ctx context.Context, read func() (T, error)) (T, error) {
	var nothing T
	if err := ctx.Err(); err != nil {
		return nothing, err
	}

	var value T
	var readErr error
	done := make(chan struct{})
	go func() {
		defer close(done)
		value, readErr = read()
	}()
	select {
	case <-done:
	case <-ctx.Done():
	}

	// If both have happened, the signal counts: Ctrl-C also ends the writer of a pipe, which looks like the end of the input.
	if err := ctx.Err(); err != nil {
		return nothing, err
	}
	return value, readErr
}

// AwaitPrompt is Await for a function that turns the terminal's echo off, and cannot turn it on again once it is left behind.
func AwaitPrompt[T any](ctx context.Context, prompt func() (T, error)) (T, error) {
	terminal := int(os.Stdin.Fd())
	if state, err := term.GetState(terminal); err == nil {
		defer func() { _ = term.Restore(terminal, state) }() // It fails only if the terminal is gone.
	}
	return Await(ctx, prompt)
}

// Password reads a line from the terminal without showing it.
func Password(ctx context.Context) ([]byte, error) {
	return AwaitPrompt(ctx, func() ([]byte, error) { return term.ReadPassword(int(os.Stdin.Fd())) })
}

// Interruptible returns a reader that fails with the context's error once the context has ended, even during a read.
func Interruptible(ctx context.Context, source io.Reader) io.Reader {
	return &reader{ctx: ctx, source: source}
}

// IsTerminal reports whether a reader, which may be a result of Interruptible, reads from a terminal.
func IsTerminal(r io.Reader) bool {
	switch r := r.(type) {
	case *os.File:
		return term.IsTerminal(int(r.Fd()))
	case *reader:
		return IsTerminal(r.source)
	}
	return false
}

type reader struct {
	ctx    context.Context
	source io.Reader
	// buffer keeps a read that was left behind from writing into the caller's memory.
	buffer []byte
}

func (r *reader) Read(p []byte) (int, error) {
	if len(r.buffer) < len(p) {
		r.buffer = make([]byte, len(p))
	}
	buffer := r.buffer[:len(p)]

	n, err := Await(r.ctx, func() (int, error) { return r.source.Read(buffer) })
	return copy(p, buffer[:n]), err
}
