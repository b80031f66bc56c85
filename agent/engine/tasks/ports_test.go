package tasks

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"skein/agent/engine/record"
	"skein/manager/api"
	"skein/overlay/diag"
	"skein/runtime/reason"
)

// server is a running container that exposes port 80, and the engine that has it.
type server struct {
	Engine
	health         container.HealthStatus // empty: it has no health check
	first, later   string                 // its listeners
	opens          time.Duration          // when those change
	exposesNothing bool

	started time.Time
	looks   int
}

func (s *server) TaskContainer(string) Container { return s }

func (s *server) Health() *container.Health { return &container.Health{Status: s.health} }

func (s *server) Watch() (r record.Container, _ bool, _ <-chan struct{}) {
	r.State.Status = container.StateRunning
	r.State.StartedAt = s.started
	r.Config = &container.Config{ExposedPorts: network.PortSet{network.MustParsePort("80/tcp"): {}}}
	if s.exposesNothing {
		r.Config.ExposedPorts = nil
	}
	if s.health != "" {
		r.Config.Healthcheck = &container.HealthConfig{Test: []string{"CMD", "true"}}
	}
	return r, false, nil
}

func (s *server) listeners(int) ([]diag.Socket, error) {
	s.looks++
	if time.Since(s.started) < s.opens {
		return sockets(s.first), nil
	}
	return sockets(s.later), nil
}

func (s *server) start(a *api.Assignment) *controller {
	s.started = time.Now()
	a.TaskId = "t"
	routes := &reach{table: &routeTable{}, task: "t", listeners: s.listeners}
	return &controller{Config: Config{Engine: s}, a: a, reach: routes, listeners: &listenerIndex{}}
}

func TestReadyAwaitsPorts(t *testing.T) {
	type ports = []uint32
	const ready, warns, fails = "ready", "warns", "fails"
	slow := server{later: "0.0.0.0:80", opens: 25 * time.Second}
	undeclared := func(first string) server { return server{first: first, later: "0.0.0.0:9000", opens: 20 * time.Second} }
	loopback := server{later: "127.0.0.1:80", health: container.Healthy}
	for _, tt := range []struct {
		name              string
		server            server
		served, published ports
		routed, updating  bool
		anyListener       bool
		want              string
		seconds           int
		advice            string
	}{
		{name: "a worker", want: ready},
		{name: "the first task of a service", server: slow, want: ready},
		{name: "the first task with a published port", server: slow, published: ports{80}, want: warns, seconds: 10},
		{name: "the first task with a health check", server: loopback, published: ports{80}, want: ready},
		{name: "an exposed port", server: slow, served: ports{80}, want: ready, seconds: 25},
		{name: "a published port", server: slow, served: ports{80}, published: ports{80}, want: ready, seconds: 25},
		{name: "an unused published port", server: slow, served: ports{80}, published: ports{80, 443}, want: warns, seconds: 25},
		{name: "a health check that passes early", server: server{health: container.Healthy, later: "[::]:80", opens: 8 * time.Second},
			served: ports{80}, want: ready, seconds: 8},
		{name: "a port that is no longer declared", served: ports{3000}, want: ready},
		{name: "a standby", served: ports{80}, published: ports{80}, updating: true, want: warns, seconds: 60},
		{name: "another port", server: server{later: "0.0.0.0:3000"}, served: ports{80}, want: warns, seconds: 30, advice: "on purpose, remove it"},
		{name: "another published port", server: server{later: "0.0.0.0:3000"}, served: ports{80}, published: ports{3000}, want: ready},
		{name: "another routed port", server: server{later: "0.0.0.0:3000"}, served: ports{80}, routed: true, want: ready},
		{name: "a healthy task closes its debug port", server: server{health: container.Healthy, later: "0.0.0.0:3000"},
			served: ports{80, 3000}, published: ports{3000}, want: ready},
		{name: "the same without a health check", server: server{later: "0.0.0.0:3000"},
			served: ports{80, 3000}, published: ports{3000}, want: warns, seconds: 30},
		{name: "the same without a published port", server: server{health: container.Healthy, later: "0.0.0.0:3000"},
			served: ports{80, 3000}, want: warns, seconds: 30},
		{name: "the same with a published port that is closed", server: server{health: container.Healthy, later: "0.0.0.0:3000"},
			served: ports{80, 3000}, published: ports{3000, 3001}, want: warns, seconds: 30},
		{name: "a published port moves to loopback", server: loopback, served: ports{80}, published: ports{80}, updating: true, want: fails, seconds: 30},
		{name: "loopback outside an update", server: loopback, served: ports{80}, published: ports{80}, want: warns, seconds: 30},
		{name: "an exposed port moves to loopback", server: loopback, served: ports{80}, updating: true, want: fails, seconds: 30},
		{name: "the same without a health check", server: server{later: "127.0.0.1:80"}, served: ports{80}, updating: true, want: fails, seconds: 60},
		{name: "the same outside an update", server: loopback, served: ports{80}, want: warns, seconds: 30},
		{name: "the same once it is no longer exposed", server: server{later: "127.0.0.1:80", exposesNothing: true},
			served: ports{80}, updating: true, want: ready},
		{name: "an undeclared port", server: undeclared(""), anyListener: true, want: ready, seconds: 20},
		{name: "an undeclared port that the leader does not ask for", server: undeclared(""), want: ready},
		{name: "loopback and ephemeral ports come first", server: undeclared("127.0.0.1:9000 0.0.0.0:40000"), anyListener: true, want: ready, seconds: 20},
		{name: "an undeclared port is dropped", anyListener: true, want: warns, seconds: 60, advice: "on purpose, there is nothing to do"},
		{name: "a health check goes before any port", server: loopback, anyListener: true, want: ready},
		{name: "a declared port goes before any port", server: server{first: "0.0.0.0:9000", later: "0.0.0.0:80", opens: 5 * time.Second},
			served: ports{80}, anyListener: true, want: ready, seconds: 5},
		{name: "a temporary server on loopback", server: server{first: "127.0.0.1:80", later: "0.0.0.0:80", opens: 50 * time.Second},
			served: ports{80}, published: ports{80}, updating: true, want: ready, seconds: 50},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				a := &api.Assignment{ServiceListens: tt.served, Updating: tt.updating, AwaitsListener: tt.anyListener, Attachments: []*api.Attachment{{}}}
				for _, target := range tt.published {
					a.Ports = append(a.Ports, &api.PortConfig{Protocol: "tcp", Target: target})
				}
				c := tt.server.start(a)
				if tt.routed {
					c.reach.table.tables.Store(new(routedTo(true, 3000)))
				}

				note, err := c.Ready(t.Context())
				got := ready
				switch {
				case reason.Is(err, reason.NotListening):
					got = fails
				case err != nil:
					t.Fatal(err)
				case note != "":
					got = warns
				}
				if seconds := int(time.Since(tt.server.started).Seconds()); got != tt.want || seconds != tt.seconds {
					t.Errorf("%s after %d s, want %s after %d s", got, seconds, tt.want, tt.seconds)
				}
				if !strings.Contains(note, tt.advice) {
					t.Errorf("the warning is %q, want %q in it", note, tt.advice)
				}
			})
		})
	}
}

func TestExposedPortOnLoopback(t *testing.T) {
	const failure = "earlier tasks served port 80, but the task listens on 127.0.0.1:80 only: have the server listen on 0.0.0.0:80; " +
		"if no other service needs the port, remove it from expose and EXPOSE"
	for _, tt := range []struct {
		name     string
		tcp, udp string
		fails    bool
	}{
		{name: "it listens on nothing else", tcp: "127.0.0.1:80", fails: true},
		{name: "its other ports are on loopback too", tcp: "127.0.0.1:80 [::1]:3000", udp: "127.0.0.1:53", fails: true},
		{name: "it is a client of UDP", tcp: "127.0.0.1:80", udp: "0.0.0.0:40000", fails: true},
		{name: "it is a server's debug port", tcp: "127.0.0.1:80 0.0.0.0:3000"},
		{name: "it is a gRPC server's debug port", tcp: "127.0.0.1:80 [::]:50051"},
		{name: "it is a DNS server's debug port", tcp: "127.0.0.1:80", udp: "0.0.0.0:53"},
		{name: "it is closed, and another is on loopback", tcp: "127.0.0.1:3000"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			c := new(server).start(&api.Assignment{Updating: true})
			closed := []awaitedPort{{protocol: "tcp", number: 80, served: true}}

			note, err := c.giveUpOnPorts(closed, sockets(tt.tcp), sockets(tt.udp), time.Minute)

			switch {
			case tt.fails && (err == nil || err.Error() != failure):
				t.Errorf("got %q, %v; want the error %q", note, err, failure)
			case !tt.fails && (err != nil || note == ""):
				t.Errorf("got %q, %v; want only a warning", note, err)
			}
		})
	}
}

func TestWatchListeners(t *testing.T) {
	for _, tt := range []struct {
		name       string
		server     server
		age, after time.Duration // when the watch begins, and how much later its result is read
		want       []uint32
		mostLooks  int
	}{
		{name: "listens at once", server: server{later: "0.0.0.0:80 0.0.0.0:9"}, after: time.Hour, want: []uint32{80}, mostLooks: 1},
		{name: "listens later", server: server{later: "0.0.0.0:80", opens: 5100 * time.Millisecond}, after: 6 * time.Second, want: []uint32{80}, mostLooks: 7},
		{name: "on loopback only", server: server{later: "127.0.0.1:80"}, after: 24 * time.Hour, mostLooks: 23},
		{name: "an adopted server", server: server{later: "0.0.0.0:80"}, age: time.Hour, want: []uint32{80}, mostLooks: 1},
		{name: "an adopted worker", age: time.Hour, after: 24 * time.Hour, mostLooks: 1},
		{name: "not healthy yet", server: server{later: "0.0.0.0:80", health: container.Starting}, want: []uint32{80}, mostLooks: 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := tt.server.start(&api.Assignment{})
				time.Sleep(tt.age)
				go func() {
					if _, err := c.Ready(t.Context()); err == nil {
						_, _ = c.Wait(t.Context()) // until the test ends
					}
				}()

				synctest.Sleep(tt.after)
				if got := c.listeners.of("t").GetPorts(); !slices.Equal(got, tt.want) || tt.server.looks > tt.mostLooks {
					t.Errorf("found %v in %d looks, want %v in at most %d", got, tt.server.looks, tt.want, tt.mostLooks)
				}
			})
		})
	}
}

func TestWatchListenersBesideTargets(t *testing.T) {
	for _, tt := range []struct {
		name       string
		server     server
		wantOthers []uint32
		watchesOn  bool
	}{
		{name: "a health check", server: server{later: "0.0.0.0:9000 127.0.0.1:9001", health: container.Healthy}, wantOthers: []uint32{9000}, watchesOn: true},
		{name: "no health check", server: server{later: "0.0.0.0:9000"}, watchesOn: true},
		{name: "one target is open", server: server{later: "0.0.0.0:80 0.0.0.0:9000", health: container.Healthy}, wantOthers: []uint32{9000}},
		{name: "a standby", server: server{health: container.Healthy}},
		{name: "a target on loopback", server: server{later: "127.0.0.1:80"}, wantOthers: []uint32{80}, watchesOn: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tt.server.exposesNothing = true
				published := []*api.PortConfig{{Protocol: "tcp", Target: 80}, {Protocol: "tcp", Target: 443}}
				c := tt.server.start(&api.Assignment{Ports: published, Attachments: []*api.Attachment{{}}})
				stop := c.watchListeners(t.Context(), &tt.server)
				defer stop()

				time.Sleep(time.Hour)

				if got := c.listeners.of("t").GetOtherPorts(); !slices.Equal(got, tt.wantOthers) {
					t.Errorf("the other ports are %v, want %v", got, tt.wantOthers)
				}
				if watchesOn := c.listeners.watched.Load() > 0; watchesOn != tt.watchesOn {
					t.Errorf("still watched after an hour: %t, want %t", watchesOn, tt.watchesOn)
				}
			})
		})
	}
}

func TestWatchUndeclaredListeners(t *testing.T) {
	for _, tt := range []struct {
		name      string
		server    server
		published []*api.PortConfig
		reported  bool
		want      []uint32
		mostLooks int
	}{
		{name: "a server", server: server{later: "0.0.0.0:9000 127.0.0.1:9001 0.0.0.0:40000"}, reported: true, want: []uint32{9000}, mostLooks: 1},
		{name: "a worker", mostLooks: 23},
		{name: "a health check", server: server{later: "0.0.0.0:9000", health: container.Healthy}},
		{name: "a wrong target", published: []*api.PortConfig{{Protocol: "tcp", Target: 80}}, reported: true, mostLooks: 23},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tt.server.exposesNothing = true
				c := tt.server.start(&api.Assignment{Ports: tt.published, Attachments: []*api.Attachment{{}}})
				stop := c.watchListeners(t.Context(), &tt.server)
				time.Sleep(24 * time.Hour)
				stop()

				got := c.listeners.of("t")
				if (got != nil) != tt.reported || len(got.GetPorts()) > 0 || !slices.Equal(got.GetUndeclaredPorts(), tt.want) {
					t.Errorf("the report is %v, want one: %v, with the undeclared ports %v", got, tt.reported, tt.want)
				}
				if tt.server.looks > tt.mostLooks {
					t.Errorf("%d looks, want at most %d", tt.server.looks, tt.mostLooks)
				}
			})
		})
	}
}
