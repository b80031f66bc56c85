package proxy

import (
	"bufio"
	"compress/gzip"
	"crypto/tls"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api/route"
)

// editWebRecord changes the record of the service "web".
func (r *rig) editWebRecord(edit func(*route.Service)) {
	record := proto.CloneOf(r.mesh.Services.Get("web"))

	var s route.Service
	r.must(json.Unmarshal(record.RoutesJson, &s))
	edit(&s)
	record.RoutesJson, _ = json.Marshal(s)

	r.mesh.Services = r.mesh.Services.With("web", record)
	r.apply()
}

// oldClient is a way in which a client of HTTP/1.0 reaches the proxy.
type oldClient struct {
	name                         string
	usesTLS, usesGzip, usesProxy bool
}

// download returns the body of a response whose header has arrived.
func (c oldClient) download(r *rig) io.Reader {
	port := ":80"
	if c.usesTLS {
		port = ":443"
	}
	conn, err := r.dial(r.t.Context(), "", port)
	r.must(err)
	r.t.Cleanup(func() { conn.Close() })
	r.must(conn.SetDeadline(time.Now().Add(patience)))

	if c.usesProxy {
		_, err = io.WriteString(conn, proxyLine("192.0.2.1"))
		r.must(err)
	}
	if c.usesTLS {
		conn = tls.Client(conn, &tls.Config{ServerName: "shop.test", InsecureSkipVerify: true})
	}

	request := "GET / HTTP/1.0\r\nHost: shop.test\r\n"
	if c.usesGzip {
		request += "Accept-Encoding: gzip\r\n"
	}
	_, err = io.WriteString(conn, request+"\r\n")
	r.must(err)

	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	r.must(err)
	if response.StatusCode != http.StatusOK {
		r.t.Fatal(response.Status)
	}
	return response.Body
}

func TestHTTP10ClientCanTellAMissingEnd(t *testing.T) {
	// More than the sockets hold, so a reset at the end would lose some of it.
	rest := strings.Repeat("row\n", 2<<20)

	clients := []oldClient{
		{name: "plain"},
		{name: "TLS", usesTLS: true},
		{name: "compressed", usesGzip: true},
		{name: "PROXY protocol", usesProxy: true},
		{name: "all together", usesTLS: true, usesGzip: true, usesProxy: true},
	}
	endings := []struct {
		name    string
		end     func(r *rig, taskFinishes chan<- bool, socket *net.TCPConn)
		isWhole bool
	}{
		{name: "the task finishes", isWhole: true, end: func(_ *rig, taskFinishes chan<- bool, _ *net.TCPConn) { taskFinishes <- true }},
		{name: "the task crashes", end: func(_ *rig, taskFinishes chan<- bool, _ *net.TCPConn) { taskFinishes <- false }},
		{name: "a drain cuts it", end: func(r *rig, _ chan<- bool, _ *net.TCPConn) {
			r.state("old", stateDraining)
			r.hurryDrainsOf([]string{"web"})
		}},
		{name: "the daemon stops", end: func(r *rig, _ chan<- bool, _ *net.TCPConn) { r.Close() }},
		{name: "the kernel closes for a killed daemon", end: func(_ *rig, _ chan<- bool, socket *net.TCPConn) { socket.Close() }},
	}

	for _, ending := range endings {
		for _, client := range clients {
			t.Run(ending.name+"/"+client.name, func(t *testing.T) {
				r := newRig(t)
				sockets := make(chan *net.TCPConn, 1)
				r.ports.handler = http.HandlerFunc(func(w http.ResponseWriter, req *http.Request) {
					sockets <- reflect.ValueOf(connOf(req).unwrap()).Elem().FieldByName("TCPConn").Interface().(*net.TCPConn)
					r.ServeHTTP(w, req)
				})

				r.service("web", "shop.test compress=true https=optional", nil)
				r.certificate(route.CertificateCollection, "shop", "shop.test", time.Hour)
				r.editWebRecord(func(s *route.Service) {
					s.StreamGrace = time.Hour
					s.ClusterProxies, _ = route.ParseProxies("127.0.0.1")
				})

				taskFinishes := make(chan bool, 1)
				r.task("web", "old", 1, func(w http.ResponseWriter, req *http.Request) {
					w.Header().Set("Content-Type", "text/csv")
					_, _ = flushed{w}.Write([]byte("first\n"))

					select {
					case finishes := <-taskFinishes:
						if !finishes {
							panic(http.ErrAbortHandler)
						}
						_, _ = io.WriteString(w, rest)
					case <-req.Context().Done():
					case <-t.Context().Done():
					}
				})

				body := client.download(r)
				ending.end(r, taskFinishes, <-sockets)
				got, err := io.ReadAll(body)

				if !ending.isWhole {
					if !errors.Is(err, syscall.ECONNRESET) {
						t.Errorf("the body has ended with %v, want a reset", err)
					}
					return
				}

				r.must(err)
				if client.usesGzip {
					unpacked, err := gzip.NewReader(strings.NewReader(string(got)))
					r.must(err)
					got, err = io.ReadAll(unpacked)
					r.must(err)
				}
				if want := "first\n" + rest; string(got) != want {
					t.Errorf("got %d bytes, want %d", len(got), len(want))
				}
			})
		}
	}
}

func TestCutOfATaskThatEndsByClosing(t *testing.T) {
	for _, c := range []struct{ name, url string }{
		{name: "HTTP/1.1", url: "http://shop.test/"},
		{name: "HTTP/2.0", url: "https://shop.test/"},
	} {
		t.Run(c.name, func(t *testing.T) {
			r := newRig(t)
			r.service("web", "shop.test https=optional", nil)
			r.certificate(route.CertificateCollection, "shop", "shop.test", time.Hour)
			r.setStreamGrace(time.Hour)
			r.task("web", "old", 1, func(w http.ResponseWriter, _ *http.Request) {
				conn, _, _ := http.NewResponseController(w).Hijack()
				defer conn.Close()

				_, _ = io.WriteString(conn, "HTTP/1.0 200 OK\r\n\r\nfirst\n")
				_, _ = io.Copy(io.Discard, conn)
			})

			response, err := r.client.Get(c.url)
			r.must(err)
			defer response.Body.Close()
			r.want(response.Proto, c.name)

			r.state("old", stateDraining)
			r.hurryDrainsOf([]string{"web"})
			if _, err := io.ReadAll(response.Body); err == nil || os.IsTimeout(err) {
				t.Errorf("the body has ended with %v, want a cut", err)
			}
		})
	}
}
