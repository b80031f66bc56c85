package overload

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"time"
)

// Upload announces a body of a size, and has write send it. Like curl, it reads the response even if the server stops taking the body.
func (s Site) Upload(ctx context.Context, turn int, size int64, write func(body io.Writer)) Visit {
	conn, err := net.DialTimeout("tcp", s.Entries[turn%len(s.Entries)], Patience)
	if err != nil {
		return Visit{Err: err}
	}
	defer conn.Close()

	ctx, cancel := context.WithTimeout(ctx, LongPatience)
	defer cancel()
	context.AfterFunc(ctx, func() { _ = conn.SetDeadline(time.Now()) })

	if _, err := fmt.Fprintf(conn, "POST /upload HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n", s.Host(), size); err != nil {
		return Visit{Err: err}
	}
	go write(conn)
	return visitOf(http.ReadResponse(bufio.NewReader(conn), nil))
}
