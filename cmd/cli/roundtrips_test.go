package cli

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/docker/cli/cli/config"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/whois"
)

// countingDaemon has one stack. It counts requests that arrive together as one.
type countingDaemon struct {
	services []swarm.Service
	tasks    []swarm.Task
	batches  atomic.Int64
	allLogs  sync.WaitGroup
}

func (d *countingDaemon) serve(conn net.Conn) {
	defer conn.Close()
	requests := bufio.NewReaderSize(conn, 1<<20)
	for {
		beginsBatch := requests.Buffered() == 0
		req, err := http.ReadRequest(requests)
		if err != nil {
			return
		}
		_, _ = io.Copy(io.Discard, req.Body)

		// Each log has a connection, and so a ping, of its own.
		route := path.Base(req.URL.Path)
		if beginsBatch && route != "_ping" && route != "logs" {
			d.batches.Add(1)
		}

		w := httptest.NewRecorder()
		d.respond(w, req.URL.Path)
		resp := w.Result()
		resp.Request = req
		resp.ContentLength = int64(w.Body.Len())
		_ = resp.Write(conn)
	}
}

func (d *countingDaemon) respond(w http.ResponseWriter, urlPath string) {
	var body any
	switch path.Base(urlPath) {
	case "_ping":
		w.Header().Set("Swarm", "active/manager")
		whois.Node{ID: "node", ClusterID: "ours"}.Set(w.Header())
	case "services":
		body = d.services
	case "tasks":
		body = d.tasks
	case "nodes":
		body = []swarm.Node{{ID: "node"}}
	case "apply":
		body = map[string]any{"State": project.Succeeded}
	case "logs":
		d.writeLog(w, path.Base(path.Dir(urlPath)))
		return
	}

	if strings.Contains(urlPath, "/containers/") {
		w.WriteHeader(http.StatusNotFound)
	}
	_ = json.NewEncoder(w).Encode(body)
}

// writeLog waits until all logs are requested, so a client that reads them one by one never ends.
func (d *countingDaemon) writeLog(w io.Writer, service string) {
	d.allLogs.Done()
	d.allLogs.Wait()

	line := fmt.Sprintf("2030-01-01T00:00:00Z com.docker.swarm.node.id=node,com.docker.swarm.service.id=%s,com.docker.swarm.task.id=%[1]s hello\n", service)
	stdoutFrame := binary.BigEndian.AppendUint32([]byte{1, 0, 0, 0}, uint32(len(line)))
	_, _ = w.Write(append(stdoutFrame, line...))
}

// newCountingDaemon also writes the stack's compose.yaml, in which each service has an image and a secret of its own.
func newCountingDaemon(t *testing.T, size int) *countingDaemon {
	d := &countingDaemon{}
	d.allLogs.Add(size)
	services, secrets := "services:\n", "secrets:\n"
	for i := range size {
		key := fmt.Sprint("s", i)
		services += fmt.Sprintf("  %s: {image: %[1]s, secrets: [%[1]s]}\n", key)
		secrets += fmt.Sprintf("  %s: {external: true}\n", key)
		d.tasks = append(d.tasks, swarm.Task{ID: key})
		d.services = append(d.services, swarm.Service{ID: key, Spec: swarm.ServiceSpec{
			Annotations:  swarm.Annotations{Name: "shop_" + key, Labels: map[string]string{api.StackLabel: "shop"}},
			TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: key}},
		}})
	}

	if err := os.WriteFile("compose.yaml", []byte(services+secrets), 0o600); err != nil {
		t.Fatal(err)
	}
	return d
}

func countSequentialRequests(t *testing.T, command string, services int) int64 {
	defer config.SetDir(config.Dir())
	config.SetDir(t.TempDir())
	t.Chdir(t.TempDir())

	d := newCountingDaemon(t, services)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			go d.serve(conn)
		}
	}()

	for _, line := range []string{"context create far --docker host=tcp://" + listener.Addr().String(), "--context far " + command} {
		root := New("test")
		root.SetOut(io.Discard)
		if code := Run(t.Context(), root, strings.Fields(line), t.Output()); code != 0 {
			t.Fatalf("%s: exit code %d", line, code)
		}
	}
	return d.batches.Load()
}

func TestSequentialRequestsDoNotGrowWithServices(t *testing.T) {
	for _, c := range []struct {
		name, command string
		most          int64
	}{
		{"status", "status", 4},
		{"logs", "logs --tail 5 shop", 8},
		{"deploy", "deploy shop", 12},
	} {
		t.Run(c.name, func(t *testing.T) {
			few := countSequentialRequests(t, c.command, 2)
			many := countSequentialRequests(t, c.command, 10)
			if many > few || many > c.most {
				t.Errorf("%d sequential requests for 2 services and %d for 10, want no growth and at most %d", few, many, c.most)
			}
		})
	}
}
