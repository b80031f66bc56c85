package gateway

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"skein/agent/api/dockerapi"
	"skein/manager/api/account"
)

func TestExitCodeOfABrokenStreamIsRefused(t *testing.T) {
	for broken, want := range map[bool]int{false: http.StatusOK, true: http.StatusInternalServerError} {
		socket := relayTo(t, func(w http.ResponseWriter, r *http.Request) {
			if r.Method == http.MethodGet {
				return
			}
			conn, in, _ := http.NewResponseController(w).Hijack()
			defer conn.Close()
			io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n")
			_, _ = in.ReadByte() // the stream stands
			if broken {
				tcp := dockerapi.Conn(r).(tlsConn).NetConn().(*net.TCPConn)
				_ = tcp.SetLinger(0)
				tcp.Close()
			}
		})
		conn, err := net.Dial("tcp", serve(t, func(l net.Listener) (net.Listener, http.Handler) { return l, socket }))
		if err != nil {
			t.Fatal(err)
		}
		fmt.Fprintf(conn, "POST /exec/%s/start HTTP/1.1\r\nHost: x\r\n%s: good\r\n\r\n", execID, account.TokenHeader)
		in := bufio.NewReader(conn)
		if resp, err := http.ReadResponse(in, nil); err != nil || resp.StatusCode != http.StatusOK {
			t.Fatal(resp, err)
		}
		io.WriteString(conn, "x")
		_, _ = io.Copy(io.Discard, in)
		conn.Close()

		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/exec/"+execID+"/json", nil)
		r.Header.Set(account.TokenHeader, "good")
		socket.ServeHTTP(w, r)
		if w.Code != want {
			t.Errorf("broken: %v: got %d %s", broken, w.Code, w.Body)
		}
	}
}
