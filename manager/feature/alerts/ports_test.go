package alerts

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/checkup"
	"skein/manager/api/health"
	"skein/manager/diagnose"
	"skein/manager/dispatcher"
	"skein/manager/store"
	"skein/runtime/reason"
)

const (
	publishedTarget = 80
	otherPort       = 8080 // that of the route, if there is one
)

var (
	refusing = behaviour{listensOn: []uint32{otherPort}}
	serving  = behaviour{listensOn: []uint32{publishedTarget, otherPort}}
)

// publish gives shop_web a published port.
func (s *shop) publish(routed bool) {
	labels := fmt.Sprintf(`%q:"shop"`, api.StackLabel)
	if routed {
		labels += fmt.Sprintf(`,"skein.routes.0.host":"shop.test","skein.routes.0.port":"%d"`, otherPort)
	}
	s.putService("shop_web", fmt.Sprintf(`{"Name":"shop_web","Labels":{%s},"Mode":{"Replicated":{"Replicas":1}},"TaskTemplate":{"ContainerSpec":{"Image":"app"}},
		"EndpointSpec":{"Ports":[{"Protocol":"tcp","PublishedPort":8088,"TargetPort":%d}]}}`, labels, publishedTarget))

	s.judge.ClosedPorts = func(context.Context) (map[string]dispatcher.ClosedPorts, error) {
		is := s.seenIf(true)
		closed := dispatcher.ClosedPorts{Ports: []*api.PortConfig{{Published: 8088, Target: publishedTarget}}, ListensOn: is.listensOn}
		switch {
		case is.portsUnreported:
			closed = dispatcher.ClosedPorts{Unknown: true}
		case slices.Contains(is.listensOn, publishedTarget):
			return nil, nil
		}
		return map[string]dispatcher.ClosedPorts{"shop_web": closed}, nil
	}
}

func TestAlertOfClosedPorts(t *testing.T) {
	unreported := behaviour{listensOn: refusing.listensOn, portsUnreported: true}
	for _, tt := range []struct {
		name   string
		routed bool
		is     behaviour
		want   string
	}{
		{name: "it listens elsewhere", is: refusing, want: "firing service-down, resolved service-down"},
		{name: "a leftover port beside a route", routed: true, is: refusing},
		{name: "it listens nowhere"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			simulate(t, func(w *world) {
				s := newShop(w, 1)
				s.publish(tt.routed)

				s.live(phase{tt.is, 3, w.has(health.PortsClosed)})
				s.live(phase{unreported, 3, nil}, phase{tt.is, 3, nil}, phase{serving, 2, nil}, phase{serving, 1, w.isHealthy})

				if got := kindsAndStates(w.sentTo("chat")); got != tt.want {
					w.t.Errorf("sent %q, want %q", got, tt.want)
				}
			})
		})
	}
}

// defect edits what status or why says, to show that a disagreement would be noticed.
type defect func(status *health.App, why *checkup.Answer)

// disagreement returns "" if status and why give the shop the same state, and why fails just if status does not call it healthy.
func (s *shop) disagreement(planted defect) string {
	report, err := s.judge.ReportWithAdvice(s.t.Context(), time.Now())
	if err != nil {
		s.t.Fatal(err)
	}
	why, err := diagnose.Why(s.t.Context(), s.withSockets(s.apiWith(report)), nil, "stack/shop")
	if err != nil {
		s.t.Fatal(err)
	}

	status := report.Apps[slices.IndexFunc(report.Apps, func(a health.App) bool { return a.Stack == "shop" })]
	if planted != nil {
		planted(&status, &why)
	}

	isStarting := slices.ContainsFunc(why.Findings, func(f checkup.Finding) bool { return f.Check == string(health.Starting) })
	findsTrouble := checkup.HasProblem(why.Findings) || isStarting
	if why.State == string(status.State) && findsTrouble == (status.State != health.Healthy) {
		return ""
	}
	return fmt.Sprintf("status says %s, and why %+v", status.State, why)
}

// withSockets lets why see a task of shop_web and its sockets, so that it does not only repeat the leader.
func (s *shop) withSockets(source diagnose.Source) diagnose.Source {
	var web swarm.Service
	s.Store.View(func(tx store.ReadTx) { web = swarm.Service{ID: "shop_web", Spec: *tx.Service("shop_web").Spec} })
	web.Endpoint.Ports = web.Spec.EndpointSpec.Ports

	task := swarm.Task{ID: "t", ServiceID: web.ID, NodeID: "n", Slot: 1, DesiredState: "running", Status: swarm.TaskStatus{State: "running"}}
	sockets := []string{}
	for _, port := range s.seenIf(true).listensOn {
		sockets = append(sockets, fmt.Sprint("0.0.0.0:", port))
	}

	return func(ctx context.Context, address string) (io.ReadCloser, error) {
		switch path, query, _ := strings.Cut(address, "?"); {
		case path == "/services/"+web.ID:
			return asJSON(web)
		case path == "/tasks" && strings.Contains(query, web.ID):
			return asJSON([]api.Task{{Task: task}})
		case path == checkup.Path+"/n" && query != "":
			return asJSON(sockets)
		}
		return source(ctx, address)
	}
}

// disagreementsIn lives through random faults under several leaders.
func disagreementsIn(t *testing.T, seed uint64, planted defect) (found []string) {
	simulate(t, func(w *world) {
		random := rand.New(rand.NewPCG(seed, 1))
		s := newShop(w, seed)
		routed := seed%2 == 1
		s.publish(routed)

		sockets := [][]uint32{serving.listensOn, refusing.listensOn}
		if !routed { // With a route, the node would report such a task as unreachable.
			sockets = append(sockets, nil)
		}
		exited := reason.Reason{Code: reason.Exited}
		faults := []behaviour{well, well, well, answering(500, ""), crashing("shop_web", exited, ""), crashing("shop_db", exited, "")}
		check := func() {
			if text := s.disagreement(planted); text != "" {
				found = append(found, text)
			}
		}

		for range 3 {
			var phases []phase
			for range 3 {
				next := faults[random.IntN(len(faults))]
				next.listensOn = sockets[random.IntN(len(sockets))]
				next.portsUnreported = random.IntN(3) == 0
				phases = append(phases, phase{next, 1, check})
			}
			s.live(phases...)
		}
	})
	return found
}

const agreementSeeds = 12

func TestStatusAndWhyAgreeInRandomHistories(t *testing.T) {
	for seed := range uint64(agreementSeeds) {
		if found := disagreementsIn(t, seed, nil); len(found) > 0 {
			t.Errorf("seed %d: %s", seed, found[0])
		}
	}
}

func TestPlantedDisagreements(t *testing.T) {
	for _, tt := range []struct {
		name    string
		planted defect
	}{
		{name: "status overlooks closed ports", planted: func(status *health.App, _ *checkup.Answer) {
			if len(status.Conditions) == 1 && status.Conditions[0].Code == health.PortsClosed {
				status.State = health.Healthy
			}
		}},
		{name: "why judges by the sockets of one task", planted: func(_ *health.App, why *checkup.Answer) {
			for i, f := range why.Findings {
				if f.Check == "target-port" && len(f.Conditions) == 0 {
					why.Findings[i].Severity = checkup.Problem
				}
			}
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			for seed := range uint64(agreementSeeds) {
				if len(disagreementsIn(t, seed, tt.planted)) > 0 {
					return
				}
			}
			t.Error("no history shows the defect")
		})
	}
}
