package consensus

import (
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestADeadlineMovesWithTheBytes(t *testing.T) {
	const timeout, tenMegabits = 5 * time.Second, 1_250_000

	for _, tt := range []struct {
		name      string
		deadline  time.Duration
		readFor   int // seconds
		want      error
		wantAfter time.Duration
	}{
		{name: "a slow link", deadline: timeout, readFor: 20, wantAfter: 20 * time.Second},
		{name: "it dies", deadline: timeout, readFor: 3, want: os.ErrDeadlineExceeded, wantAfter: 8 * time.Second},
		{name: "a longer deadline stays", deadline: time.Minute, readFor: 3, want: os.ErrDeadlineExceeded, wantAfter: time.Minute},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				leader, follower := net.Pipe()
				go func() {
					for range tt.readFor {
						time.Sleep(time.Second)
						_, _ = io.CopyN(io.Discard, follower, tenMegabits)
					}
				}()

				began := time.Now()
				conn := &patientConn{Conn: leader, timeout: timeout}
				if err := conn.SetDeadline(began.Add(tt.deadline)); err != nil {
					t.Fatal(err)
				}

				_, err := conn.Write(make([]byte, 20*tenMegabits))
				if !errors.Is(err, tt.want) || time.Since(began) != tt.wantAfter {
					t.Errorf("got %v after %v, want %v after %v", err, time.Since(began), tt.want, tt.wantAfter)
				}
			})
		})
	}
}
