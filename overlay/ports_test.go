package overlay

import (
	"net"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestBackendWithItsOwnTarget(t *testing.T) {
	l := newLab(t, 2)
	set := func(own ...PublishedPort) {
		var mesh Mesh
		mesh.Publish("svcweb", PublishedPort{Protocol: "tcp", Published: 8080, Target: 3000})
		backend := webBackend(1, Ready)
		backend.OwnTargets = own
		mesh.PutBackend(backend)
		l.setAll([]Network{webNetwork(Ready)}, mesh)
	}
	set()
	l.serve(l.sandbox(l.hosts[0], webSandbox(1)), "task1", 80)

	for _, tt := range []struct {
		name     string
		own      PublishedPort
		connects bool
	}{
		{"of this port", PublishedPort{Protocol: "tcp", Published: 8080, Target: 80}, true},
		{"of another port", PublishedPort{Protocol: "tcp", Published: 8081, Target: 80}, false},
		{"of another protocol", PublishedPort{Protocol: "udp", Published: 8080, Target: 80}, false},
	} {
		t.Run(tt.name, func(t *testing.T) {
			set(tt.own)
			err := l.cl.Do(func() error {
				conn, err := net.DialTimeout("tcp", "192.0.2.2:8080", time.Minute)
				if err != nil {
					return err
				}
				return conn.Close()
			})
			if (err == nil) != tt.connects {
				t.Errorf("through the other node: got %v, want a connection: %v", err, tt.connects)
			}

			admitted := l.hosts[0].mesh.ports.targets
			if !admitted.has(target{webBackend(1, Ready).Addr4, unix.IPPROTO_TCP, 3000}) {
				t.Error("the task's node does not admit the service's target, to which older nodes send")
			}
		})
	}
}
