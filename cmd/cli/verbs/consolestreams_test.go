package verbs

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"
)

func TestWhenASilentStreamIsGivenUp(t *testing.T) {
	for _, tt := range []struct {
		name                 string
		reading, ended, want bool
	}{
		{name: "a quiet command", reading: true},
		{name: "a reader that pauses after the end", ended: true},
		{name: "nothing comes after the end", reading: true, ended: true, want: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				stream, sender := io.Pipe()
				defer sender.Close()
				output := &watchedReader{from: stream}
				if tt.reading {
					go func() { _, _ = io.ReadAll(output) }()
				}

				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				output.awaitSilence(ctx, lastOutput, func() bool { return tt.ended })
				if got := ctx.Err() == nil; got != tt.want {
					t.Errorf("given up: %v, want %v", got, tt.want)
				}
			})
		})
	}
}
