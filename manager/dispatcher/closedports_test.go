package dispatcher_test

import (
	"cmp"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
)

func TestWhenPublishedPortsAreClosed(t *testing.T) {
	type (
		ports   = []uint32
		reports = []*api.TaskListeners
	)
	web := swarm.PortConfig{PublishedPort: 8080, TargetPort: 8000}
	tls := swarm.PortConfig{PublishedPort: 8443, TargetPort: 443}
	udp := swarm.PortConfig{Protocol: "udp", PublishedPort: 8080, TargetPort: 8000}

	nowhere := &api.TaskListeners{}
	elsewhere := &api.TaskListeners{UndeclaredPorts: ports{80}}
	onTarget := &api.TaskListeners{Ports: ports{8000}}
	full := &api.TaskListeners{}
	for port := range uint32(api.MaxListenerPorts) {
		full.Ports = append(full.Ports, port+1)
	}

	for _, tt := range []struct {
		name      string
		published []swarm.PortConfig // nil: web
		reports   reports            // of one task each; nil: its node has sent none
		seconds   int                // for which they have run; 0: 30
		then      func(*rollout)

		closed    ports // the targets
		listensOn ports
		open      bool // neither closed nor unknown
	}{
		{name: "a mistyped target", reports: reports{elsewhere, elsewhere}, closed: ports{8000}, listensOn: ports{80}},
		{name: "mistyped long ago", reports: reports{elsewhere}, seconds: 300, closed: ports{8000}, listensOn: ports{80}},
		{name: "with a health check", reports: reports{{OtherPorts: ports{80}}}, seconds: 300, closed: ports{8000}, listensOn: ports{80}},
		{name: "an exposed port is open", reports: reports{{Ports: ports{80}}}, closed: ports{8000}, listensOn: ports{80}},
		{name: "no other port is reported", reports: reports{nowhere}, closed: ports{8000}},
		{name: "both targets are closed", published: []swarm.PortConfig{web, tls}, reports: reports{elsewhere}, closed: ports{8000, 443}, listensOn: ports{80}},
		{name: "a mistyped target beside UDP", published: []swarm.PortConfig{web, udp}, reports: reports{elsewhere}, closed: ports{8000}, listensOn: ports{80}},

		{name: "it listens", open: true, reports: reports{onTarget}},
		{name: "it listens later", open: true, reports: reports{elsewhere}, then: func(r *rollout) { r.tell(&api.TaskListeners{TaskId: r.next, Ports: ports{8000}}) }},
		{name: "a standby", open: true, reports: reports{elsewhere, onTarget}},
		{name: "a standby may have taken over unseen", reports: reports{nowhere}, seconds: 300},
		{name: "one unused target", open: true, published: []swarm.PortConfig{tls, web}, reports: reports{onTarget}},
		{name: "UDP", open: true, published: []swarm.PortConfig{udp}, reports: reports{elsewhere}},
		{name: "an unused target beside UDP", published: []swarm.PortConfig{web, udp}, reports: reports{nowhere}},
		{name: "no task"},
		{name: "just started", reports: reports{elsewhere}, seconds: 20},
		{name: "another task is starting", reports: reports{elsewhere}, then: func(r *rollout) { r.create(r.revision()) }},
		{name: "a new leader", reports: reports{nil}},
		{name: "only the first task is reported", reports: reports{elsewhere, nil}},
		{name: "only the last task is reported", reports: reports{nil, elsewhere}},
		{name: "the node has gone", reports: reports{elsewhere}, then: func(r *rollout) { r.cancel() }},
		{name: "the report is full", reports: reports{full}},
		{name: "the target is being corrected", reports: reports{nowhere}, then: func(r *rollout) { r.publish(swarm.PortConfig{PublishedPort: 8080, TargetPort: 80}) }},
	} {
		t.Run(tt.name, func(t *testing.T) {
			bubble(t, func(l *lab) {
				r := newRollout(l, 1)
				defer r.cancel()

				// The first task is older than the ports.
				r.report(&api.TaskReport{TaskId: r.tasks[0], State: uint32(api.TaskFailed)})
				r.changeSpec(func(s *swarm.ServiceSpec) {
					s.EndpointSpec = &swarm.EndpointSpec{Ports: tt.published}
					if tt.published == nil {
						s.EndpointSpec.Ports = []swarm.PortConfig{web}
					}
				})

				for _, report := range tt.reports {
					r.create(r.revision())
					r.report(running(r.next))
					if report != nil {
						r.tell(&api.TaskListeners{TaskId: r.next, Ports: report.Ports, UndeclaredPorts: report.UndeclaredPorts, OtherPorts: report.OtherPorts})
					}
				}

				for range cmp.Or(tt.seconds, 30) {
					r.passSecond()
				}
				if tt.then != nil {
					tt.then(r)
				}
				synctest.Wait()

				byService, err := l.front.ClosedPorts(l.ctx)
				got, isListed := byService[id("web")]
				found := isListed && !got.Unknown
				if wantsDoubt := tt.closed == nil && !tt.open; err != nil || got.Unknown != wantsDoubt {
					l.t.Errorf("got %+v, %v; want doubt: %v", got, err, wantsDoubt)
				}

				var targets ports
				for _, p := range got.Ports {
					targets = append(targets, p.Target)
				}
				if found != (tt.closed != nil) || !slices.Equal(targets, tt.closed) || !slices.Equal(got.ListensOn, tt.listensOn) {
					l.t.Errorf("targets %v are closed, and %v open; want %v and %v", targets, got.ListensOn, tt.closed, tt.listensOn)
				}
			})
		})
	}
}
