package gateway

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"
)

func dialSocket(t *testing.T, socket http.Handler) *net.TCPConn {
	conn, err := net.Dial("tcp", serve(t, func(l net.Listener) (net.Listener, http.Handler) { return l, socket }))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetDeadline(time.Now().Add(time.Minute))
	return conn.(*net.TCPConn)
}

func TestHalfCloseBeforeTheAnswer(t *testing.T) {
	closed := make(chan struct{})
	conn := dialSocket(t, relayTo(t, func(w http.ResponseWriter, _ *http.Request) {
		<-closed
		conn, in, _ := http.NewResponseController(w).Hijack()
		defer conn.Close()
		io.WriteString(conn, "HTTP/1.1 101 UPGRADED\r\n\r\n")
		all, _ := io.ReadAll(in)
		fmt.Fprintf(conn, "got %s", all)
	}))
	fmt.Fprintf(conn, "POST /containers/%s/attach HTTP/1.1\r\nHost: x\r\nUpgrade: tcp\r\n\r\nearly", taskName)
	conn.CloseWrite()
	close(closed)
	if got, err := io.ReadAll(conn); !strings.HasSuffix(string(got), "\r\n\r\ngot early") {
		t.Errorf("got %q, %v", got, err)
	}
}

// The client reads nothing before it has sent all, as Python's does.
func TestRefusedUpload(t *testing.T) {
	refuse := func(w http.ResponseWriter, _ *http.Request) { http.Error(w, "read-only", http.StatusForbidden) }
	for name, socket := range map[string]http.Handler{"local": http.HandlerFunc(refuse), "relayed": relayTo(t, refuse)} {
		conn, body := dialSocket(t, socket), make([]byte, 64<<20)
		fmt.Fprintf(conn, "PUT /containers/%s/archive HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n", taskName, len(body))
		if _, err := conn.Write(body); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if got, err := io.ReadAll(conn); !strings.Contains(string(got), "read-only") {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
	}
}
