package daemon

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestDialTCPGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		began := time.Now()
		_, err := dialTCP(t.Context(), func(context.Context) (net.Conn, error) {
			time.Sleep(2 * time.Minute)
			return ours, nil
		})
		if waited := time.Since(began); err == nil || waited != tcpWait {
			t.Errorf("after %s: %v", waited, err)
		}
		if _, err := theirs.Read(make([]byte, 1)); err != io.EOF {
			t.Errorf("the connection that came too late is not closed: %v", err)
		}
	})
}
