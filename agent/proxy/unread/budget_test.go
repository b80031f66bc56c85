package unread

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

const unknownLength = -1

func unknownMemory() (available, total int64) { return 0, 0 }

// open returns a body that can yield so many bytes.
func open(c *Conn, length int64, yields int) *Body {
	return c.Open(io.NopCloser(bytes.NewReader(make([]byte, yields))), length, func() {})
}

// openIdle opens a body whose reader waits for data.
func openIdle(t *testing.T, c *Conn) {
	stream, _ := io.Pipe()
	body := c.Open(stream, unknownLength, func() {})
	t.Cleanup(func() { body.Close() })

	go read(body, 1)
	synctest.Wait()
}

// busyStream has data, but a server that is slow to hand it over.
type busyStream struct{ io.ReadCloser }

func (s busyStream) Read(p []byte) (int, error) {
	if len(p) == 0 {
		return 0, nil
	}
	return s.ReadCloser.Read(p)
}

func read(body *Body, size int) { _, _ = body.Read(make([]byte, size)) }

func TestCharge(t *testing.T) {
	tests := []struct {
		name string
		play func(t *testing.T, c *Conn)
		want int64
	}{
		{"no body", func(_ *testing.T, c *Conn) { c.Receive(5000) }, 0},
		{"an announced length", func(_ *testing.T, c *Conn) { open(c, 1<<30, 0) }, 0},
		{"data counts once, however long it waits", func(_ *testing.T, c *Conn) {
			open(c, unknownLength, 0)
			body := open(c, unknownLength, 5000)
			c.Receive(5000)
			time.Sleep(time.Minute)
			read(body, 1000)
		}, 4000},
		{"data before its handlers", func(_ *testing.T, c *Conn) {
			c.Receive(5000)
			open(c, 2000, 0)
			time.Sleep(handoverTime)
			open(c, 3000, 0)
		}, 5000},
		{"at most the window", func(_ *testing.T, c *Conn) {
			open(c, unknownLength, 0)
			c.Receive(3 * StreamWindow)
		}, StreamWindow},
		{"at most the remaining length", func(_ *testing.T, c *Conn) {
			read(open(c, 300, 300), 100)
			c.Receive(5000)
		}, 200},
		{"a body that has ended", func(_ *testing.T, c *Conn) {
			read(open(c, unknownLength, 0), 1)
			c.Receive(5000)
		}, 0},
		{"a closed body", func(_ *testing.T, c *Conn) {
			c.Receive(5000)
			open(c, unknownLength, 0).Close()
		}, 0},
		{"a reader that waits", func(t *testing.T, c *Conn) {
			c.Receive(5000)
			openIdle(t, c)
		}, 0},
		{"a reader that the server holds up", func(t *testing.T, c *Conn) {
			stream, _ := io.Pipe()
			t.Cleanup(func() { stream.Close() })
			go read(c.Open(busyStream{stream}, unknownLength, func() {}), 1)
			synctest.Wait()
			c.Receive(5000)
		}, 5000},
		{"old framing beside an idle stream", func(t *testing.T, c *Conn) {
			openIdle(t, c)
			c.Receive(StreamWindow)
			time.Sleep(time.Minute)
			open(c, unknownLength, 0)
			open(c, unknownLength, 0)
			c.Receive(100)
		}, 100},
		{"old framing of a stream of messages", func(_ *testing.T, c *Conn) {
			body := open(c, unknownLength, 10)
			c.Receive(5000)
			time.Sleep(time.Minute)
			read(body, 100)
		}, 0},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				budget := NewBudget(1<<30, unknownMemory)
				test.play(t, &Conn{Budget: budget})
				if got := budget.held.Load(); got != test.want {
					t.Errorf("charged %d bytes, want %d", got, test.want)
				}
			})
		})
	}
}

// net/http does not promise this. Without it, idle streams would be charged for their connection's framing.
func TestAnEmptyReadWaitsForData(t *testing.T) {
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_ = http.NewResponseController(w).SetReadDeadline(time.Now().Add(10 * time.Millisecond))
		if _, err := r.Body.Read(nil); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("it returned before its deadline, with %v", err)
		}
	}))
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()

	silent, _ := io.Pipe()
	response, err := server.Client().Post(server.URL, "", silent)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
}

func TestTheLargestHolderLosesItsNewestBody(t *testing.T) {
	budget := NewBudget(4*StreamWindow, unknownMemory)
	heavy := &Conn{Budget: budget}
	light := &Conn{Budget: budget}

	var bodies []*Body
	var dropped []int
	for i, c := range []*Conn{light, heavy, heavy, heavy, light} {
		stream, _ := io.Pipe()
		bodies = append(bodies, c.Open(stream, unknownLength, func() { dropped = append(dropped, i) }))
		c.Receive(StreamWindow)
	}
	if !slices.Equal(dropped, []int{3}) || !bodies[3].isClosed.Load() {
		t.Errorf("dropped %v, want only body 3, and closed", dropped)
	}

	for _, body := range bodies {
		body.Close()
	}
	if budget.held.Load() != 0 || len(budget.conns) != 0 {
		t.Errorf("%d bytes and %d connections are left", budget.held.Load(), len(budget.conns))
	}
}
