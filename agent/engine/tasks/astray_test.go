package tasks

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"

	"skein/agent/engine/record"
	"skein/manager/api"
	"skein/runtime/reason"
)

// slowServer is a server with a start period, whose health check passes only after some time.
type slowServer struct {
	server
	startPeriod, passes time.Duration
}

func (s *slowServer) TaskContainer(string) Container { return s }

func (s *slowServer) Watch() (r record.Container, _ bool, _ <-chan struct{}) {
	r, _, _ = s.server.Watch()
	if s.startPeriod > 0 && r.Config.Healthcheck == nil {
		r.Config.Healthcheck = &container.HealthConfig{}
	}
	if s.startPeriod > 0 {
		r.Config.Healthcheck.StartPeriod = s.startPeriod
	}
	return r, false, nil
}

// startInUpdate starts a task whose predecessors have all listened on port 80.
func (s *slowServer) startInUpdate(ports []*api.PortConfig) *controller {
	c := s.start(&api.Assignment{Ports: ports, ServiceListens: []uint32{80}, Updating: true, NeedsTarget: true})
	c.Engine = s
	time.Sleep(s.passes) // virtual
	return c
}

func tcpTargets(targets ...uint32) (ports []*api.PortConfig) {
	for i, target := range targets {
		ports = append(ports, &api.PortConfig{Protocol: "tcp", Published: 8080 + uint32(i), Target: target})
	}
	return ports
}

func TestTaskNeedsAPublishedTarget(t *testing.T) {
	const ready, warns, fails = "ready", "warns", "fails"
	plain := func(listeners string) server { return server{later: listeners, exposesNothing: true} }
	healthy := func(listeners string) server {
		return server{later: listeners, exposesNothing: true, health: container.Healthy}
	}
	late := func(s server, first string, opens time.Duration) server {
		s.first = first
		s.opens = opens
		return s
	}

	for _, tt := range []struct {
		name                string
		server              server
		startPeriod, passes time.Duration
		ports               []*api.PortConfig
		notAsked, onHost    bool
		want                string
		seconds             int
		text                string
	}{
		{name: "a good update", server: healthy("0.0.0.0:80"), ports: tcpTargets(80), want: ready},
		{name: "target and server move together", server: healthy("0.0.0.0:3000"), ports: tcpTargets(3000), want: ready},
		{name: "the same with a slow server", server: late(plain("0.0.0.0:3000"), "", 20*time.Second), ports: tcpTargets(3000), want: ready, seconds: 20},

		{name: "a mistyped target", server: healthy("0.0.0.0:80 [::]:80 127.0.0.1:9"), ports: tcpTargets(8000), want: fails, seconds: 30,
			text: "port 8080:8000 is published, but the task listens on 80: publish 8080:80, or have the server listen on 0.0.0.0:8000; a slower server needs a start_period"},
		{name: "the same without a health check", server: plain("0.0.0.0:80"), ports: tcpTargets(8000), want: fails, seconds: 300},
		{name: "the same with a server that listens late", server: late(plain("0.0.0.0:80"), "", 20*time.Second), ports: tcpTargets(8000), want: fails, seconds: 300},
		{name: "the same with a check that passes late", server: healthy("0.0.0.0:80"), passes: 10 * time.Minute, ports: tcpTargets(8000), want: fails, seconds: 630},
		{name: "the server has moved", server: healthy("0.0.0.0:9090 0.0.0.0:3000"), ports: tcpTargets(443, 80), want: fails, seconds: 30,
			text: "port 8081:80 is published, but the task listens on 3000, 9090: publish 8081:3000,"},
		{name: "a host port without a number", server: healthy("0.0.0.0:3000"), ports: []*api.PortConfig{{Protocol: "tcp", Mode: "host", Target: 80}},
			want: fails, seconds: 30, text: "port 80 is published, but the task listens on 3000: publish 3000,"},
		{name: "the target is on loopback beside another port", server: healthy("127.0.0.1:80 0.0.0.0:9090"), ports: tcpTargets(80),
			want: fails, seconds: 30, text: "listens on 127.0.0.1:80 only"},

		{name: "a debug port opens first", server: late(plain("0.0.0.0:80"), "0.0.0.0:5005", 45*time.Second), ports: tcpTargets(80), want: ready, seconds: 45},
		{name: "a start period without a test", server: late(plain("0.0.0.0:80"), "0.0.0.0:5005", 400*time.Second), startPeriod: 10 * time.Minute,
			ports: tcpTargets(80), want: ready, seconds: 400},
		{name: "a start period with a check that passes early", server: late(healthy("0.0.0.0:80"), "0.0.0.0:5005", 100*time.Second), startPeriod: 2 * time.Minute,
			ports: tcpTargets(80), want: ready, seconds: 100},
		{name: "a start period counts from the start", server: healthy("0.0.0.0:3000"), startPeriod: 2 * time.Minute, passes: time.Minute,
			ports: tcpTargets(80), want: fails, seconds: 120},
		{name: "a short start period", server: plain("0.0.0.0:3000"), startPeriod: time.Second, ports: tcpTargets(80), want: fails, seconds: 300},

		{name: "a port on which nothing ever listened", server: healthy("0.0.0.0:80"), ports: tcpTargets(443, 80), want: ready},
		{name: "the same without a health check", server: plain("0.0.0.0:80"), ports: tcpTargets(443, 80), want: warns, seconds: 10},
		{name: "one of two published ports closes", server: healthy("0.0.0.0:3000"), ports: tcpTargets(80, 3000), want: warns, seconds: 30},
		{name: "no listener", server: plain(""), ports: tcpTargets(80), want: warns, seconds: 60, text: "nothing listens on port 80/tcp after 1m0s"},
		{name: "no listener, and a health check", server: healthy(""), ports: tcpTargets(80), want: warns, seconds: 30},
		{name: "no listener, and a new target", server: plain("127.0.0.1:9"), ports: tcpTargets(3000), want: warns, seconds: 60},
		{name: "a standby with a metrics port", server: plain("0.0.0.0:9090"), ports: tcpTargets(80), notAsked: true, want: warns, seconds: 30},
		{name: "only UDP is published", server: healthy("0.0.0.0:9090"), ports: []*api.PortConfig{{Protocol: "udp", Target: 53}}, want: ready},
		{name: "nothing is published any more", server: plain("0.0.0.0:9090"), want: ready},
		{name: "the network of the host", server: healthy("0.0.0.0:22"), ports: tcpTargets(80), onHost: true, want: ready},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := &slowServer{server: tt.server, startPeriod: tt.startPeriod, passes: tt.passes}
				c := s.startInUpdate(tt.ports)
				c.a.NeedsTarget = !tt.notAsked
				if tt.onHost {
					c.spec.Networks = []swarm.NetworkAttachmentConfig{{Target: network.NetworkHost}}
				}

				text, err := c.Ready(t.Context())
				got := ready
				switch {
				case reason.Is(err, reason.NotListening):
					got = fails
					text = err.Error()
				case err != nil:
					t.Fatal(err)
				case text != "":
					got = warns
				}

				if seconds := int(time.Since(s.started).Seconds()); got != tt.want || seconds != tt.seconds {
					t.Errorf("%s after %d s, want %s after %d s", got, seconds, tt.want, tt.seconds)
				}
				if !strings.Contains(text, tt.text) {
					t.Errorf("it says %q, want %q in it", text, tt.text)
				}
			})
		})
	}
}

func TestTaskThatIsAstraySaysWhatItWaitsFor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &slowServer{server: server{later: "0.0.0.0:80"}}
		c := s.startInUpdate(tcpTargets(8000))
		go func() { _, _ = c.Ready(t.Context()) }() // until the test ends
		synctest.Wait()

		if got, want := c.Activity(), "waiting for port 8000 (the task listens on 80)"; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	})
}
