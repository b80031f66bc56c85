package overlay

import (
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"skein/overlay/link"
)

func TestConnectionsToDelayedPortsWait(t *testing.T) {
	l := newLab(t, 2)
	set := func(state EndpointState, delayed ...uint16) {
		nw := webNetwork(state, Ready)
		web := *nw.Services.Get("svcweb")
		web.SingleReplica = true
		web.DelayedPorts = delayed
		nw.PutServices(web)
		client := *nw.Endpoints.Get("task2")
		client.ServiceID = "svcrr"
		nw.PutEndpoints(client)

		var mesh Mesh
		mesh.Publish("svcweb",
			PublishedPort{Protocol: "tcp", Published: 8080, Target: 80, Delayed: len(delayed) > 0},
			PublishedPort{Protocol: "tcp", Published: 8081, Target: 81})
		mesh.PutBackend(webBackend(1, state))
		l.setAll([]Network{nw}, mesh)
	}
	set(Starting, 80)
	server := l.sandbox(l.hosts[0], webSandbox(1))
	client := l.sandbox(l.hosts[1], webSandbox(2))

	tests := []struct {
		name string
		from *link.NS
		to   string
		want error
	}{
		{"the VIP", client, "10.10.0.2:80", nil},
		{"the IPv6 VIP", client, "[fd12:3456:789a:1::2]:80", nil},
		{"the published port", l.cl, "192.0.2.2:8080", nil},
		{"the published port from its node", l.hosts[1].host.NS, "127.0.0.1:8080", nil},
		{"another port of the VIP", client, "10.10.0.2:81", syscall.ECONNREFUSED},
		{"another published port", l.cl, "192.0.2.2:8081", syscall.ECONNREFUSED},
		{"the task's own address", client, "10.10.0.11:80", syscall.ECONNREFUSED},
		{"the VIP from the new task", server, "10.10.0.2:80", syscall.ECONNREFUSED},
	}
	dial := func(from *link.NS, to string, limit time.Duration) error {
		return from.Do(func() error {
			conn, err := net.DialTimeout("tcp", to, limit)
			if err != nil {
				return err
			}
			return conn.Close()
		})
	}

	results := make([]chan error, len(tests))
	for i, tt := range tests {
		results[i] = make(chan error, 1)
		connect := func() { results[i] <- dial(tt.from, tt.to, time.Minute) }
		if tt.want != nil {
			connect()
			continue
		}

		// One connection is to outlast the delay. A second shows that nothing answers meanwhile.
		go connect()
		err := dial(tt.from, tt.to, 200*time.Millisecond)
		if failure, ok := errors.AsType[net.Error](err); !ok || !failure.Timeout() {
			t.Errorf("%s: got %v during the delay, want a timeout", tt.name, err)
		}
	}

	l.serve(server, "task1", 80)
	set(Ready)
	for i, tt := range tests {
		t.Run(tt.name, func(t *testing.T) {
			if err := <-results[i]; !errors.Is(err, tt.want) {
				t.Errorf("got %v, want %v", err, tt.want)
			}
		})
	}
}
