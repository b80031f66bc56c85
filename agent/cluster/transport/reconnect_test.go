package transport

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
)

func TestAnAbsentNodeIsCalledEverySecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts atomic.Int32
		refuse := func(context.Context, string) (net.Conn, error) {
			attempts.Add(1)
			return nil, net.ErrClosed
		}

		conn, err := DialGRPC("node", &tls.Config{}, grpc.WithContextDialer(refuse))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()

		conn.Connect()
		time.Sleep(5 * time.Minute)

		attempts.Store(0)
		time.Sleep(10 * time.Second)
		if n := attempts.Load(); n < 8 {
			t.Errorf("%d attempts in 10 s", n)
		}
	})
}
