package proxy

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"

	"golang.org/x/sys/unix"

	"skein/agent"
	"skein/manager/api"
	"skein/manager/api/route"
)

// BenchmarkPost compares the default with streaming. The processor time includes that of the client and the task.
func BenchmarkPost(b *testing.B) {
	for _, size := range []int{200, 2000, 20_000} {
		for _, isBuffered := range []bool{false, true} {
			b.Run(fmt.Sprintf("bytes=%d/buffered=%v", size, isBuffered), func(b *testing.B) {
				conn := connectToSink(b, isBuffered)
				responses := bufio.NewReader(conn)
				request := fmt.Appendf(nil, "POST / HTTP/1.1\r\nHost: shop.test\r\nContent-Length: %d\r\n\r\n%s", size, make([]byte, size))

				b.ReportAllocs()
				before := processorTime()
				for b.Loop() {
					_, _ = conn.Write(request) // The read fails too.
					if response, err := http.ReadResponse(responses, nil); err != nil || response.StatusCode != http.StatusOK {
						b.Fatal(response, err)
					}
				}
				b.ReportMetric(float64(processorTime()-before)/float64(b.N), "cpu-ns/op")
			})
		}
	}
}

func processorTime() (nanos int64) {
	var usage unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &usage) // It fails only for wrong arguments.
	return usage.Utime.Nano() + usage.Stime.Nano()
}

// connectToSink returns a connection to a proxy whose task discards all bodies.
func connectToSink(b *testing.B, isBuffered bool) net.Conn {
	task := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }))
	b.Cleanup(task.Close)
	port := uint32(task.Listener.Addr().(*net.TCPAddr).Port)

	routes := route.Of(map[string]string{route.Label: "shop.test"})
	routes[0].StreamUploads = !isBuffered
	record, _ := json.Marshal(route.Service{Routes: routes})
	var mesh agent.Table
	mesh.Services = mesh.Services.With("web", &api.ServiceEndpoint{ServiceId: "web", Name: "web", RoutesJson: record})
	mesh.Endpoints = mesh.Endpoints.With("a", &api.TaskEndpoint{TaskId: "a", ServiceId: "web", Addr4: "127.0.0.1", State: stateReady, RoutePorts: []uint32{port}})

	p := New(Config{Network: noNetwork{}, Store: &rig{fds: map[string]int{}}, UploadDir: b.TempDir(), Logger: slog.New(slog.DiscardHandler),
		HostInfo: func(context.Context) (*api.NodeFacts, error) { return &api.NodeFacts{}, nil }})
	p.ports.listen = func(int) (*net.TCPListener, error) {
		return net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	}
	p.SetTables(b.Context(), agent.Tables{Mesh: mesh})
	b.Cleanup(func() { p.Leave(context.Background()) })

	server := httptest.NewServer(p)
	b.Cleanup(server.Close)
	conn, err := net.Dial("tcp", server.Listener.Addr().String())
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { conn.Close() })
	return conn
}
