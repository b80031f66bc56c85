package diagnose

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"

	"skein/manager/api/route"
)

func TestTestRequestNoticesABrokenPage(t *testing.T) {
	const page, chunks = "Content-Type: text/html\r\n", "Transfer-Encoding: chunked\r\n\r\n3\r\ntop\r\n"
	tests := []struct {
		name, response string
		want           bool
	}{
		{"whole", page + chunks + "0\r\n\r\n", false},
		{"ended by its connection", page + "\r\ntop", false},
		{"no last chunk", page + chunks, true},
		{"shorter than its length", page + "Content-Length: 9\r\n\r\ntop", true},
		{"broken after its scripts", page + "Content-Length: 9999\r\n\r\n" + strings.Repeat("<script src=/a.js></script>", 9), true},
		{"events", "Content-Type: text/event-stream\r\n" + chunks, false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			dial := func(context.Context, string, string) (net.Conn, error) {
				client, node := net.Pipe()
				go func() {
					defer node.Close()
					_, _ = http.ReadRequest(bufio.NewReader(node))
					_, _ = io.WriteString(node, "HTTP/1.1 200 OK\r\n"+test.response)
				}()
				return client, nil
			}

			got := SendTestRequest(t.Context(), dial, "192.0.2.1", route.Route{Host: "shop.test", Path: "/"}, nil)
			if got.Status != http.StatusOK || got.BrokeOff != test.want {
				t.Errorf("got %+v, want BrokeOff %v", got, test.want)
			}
		})
	}
}
