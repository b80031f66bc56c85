package proxy

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"testing"
	"time"
)

func gatheringPipe(t *testing.T) (*gatheringConn, net.Conn) {
	server, client := net.Pipe()
	t.Cleanup(func() { client.Close() })
	c := &gatheringConn{halfCloser: upgradedConn{Conn: server}}
	c.gathers.Store(true)
	return c, client
}

// The last write is small, and nothing follows that would push it out.
func TestGatheredWritesArriveInOrder(t *testing.T) {
	c, client := gatheringPipe(t)
	source := rand.NewChaCha8([32]byte{})
	sent := make([]byte, 4<<20)
	_, _ = source.Read(sent)
	go func() {
		for rest := sent; len(rest) > 0; {
			n, _ := c.Write(rest[:min(1+len(rest)/2, 1<<(source.Uint64()%17))])
			rest = rest[n:]
		}
	}()
	got := make([]byte, len(sent))
	if _, err := io.ReadFull(client, got); err != nil || !bytes.Equal(got, sent) {
		t.Fatalf("the client read other bytes: %v", err)
	}
}

func TestGatheringEndsAtAClientThatDoesNotRead(t *testing.T) {
	c, _ := gatheringPipe(t)
	if _, err := c.Write([]byte("frame")); err != nil {
		t.Fatal(err)
	}
	_ = c.SetWriteDeadline(time.Now())
	if _, err := c.Write([]byte("goodbye")); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("a write behind one that was lost: %v", err)
	}
	c.gathers.Store(true)
	if _, err := c.Write([]byte("frame")); err == nil {
		t.Fatal("the stream goes on with a gap")
	}
}
