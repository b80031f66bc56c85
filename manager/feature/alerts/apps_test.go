package alerts

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/alert"
	"skein/manager/feature"
	"skein/manager/feature/webhook"
	"skein/manager/store"
)

// web replaces the service. With a constraint it has no node.
func (w *world) web(replicas, version int, constraint string) {
	w.commit(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: "web", SpecJson: fmt.Appendf(nil,
		`{"Name":"web","Mode":{"Replicated":{"Replicas":%d}},"TaskTemplate":{"ContainerSpec":{"Image":"app:%d"},"Placement":{"Constraints":[%s]}}}`, replicas, version, constraint)}}})
}

func TestUpdatesAndScalingRaiseNothing(t *testing.T) {
	simulate(t, func(w *world) {
		for i := range 20 {
			w.web(i%4, i/2, "")
			w.term(3 * time.Minute)
		}
	})
}

func TestServiceDown(t *testing.T) {
	simulate(t, func(w *world) {
		w.web(1, 1, `"node.labels.none==1"`)
		w.term(55 * time.Second)
		w.term(2*time.Minute, "firing service-down")
		w.web(0, 1, `"node.labels.none==1"`)
		w.term(time.Minute, "resolved service-down")
	})
}

func TestSilence(t *testing.T) {
	simulate(t, func(w *world) {
		silence := func(object, kind string) {
			if _, err := w.addSilence(w.t.Context(), feature.Request{}, alert.SilenceRequest{Object: object, Kind: kind, For: 5 * time.Minute}); err != nil {
				w.t.Fatal(err)
			}
		}
		silence("web", "")
		silence("n", alert.NodeDown)
		w.failing.Store(10)
		w.diskPercent.Store(99)
		w.term(4*time.Minute, "firing disk")
		silence("", alert.Disk)
		if list, err := w.list(w.t.Context(), feature.Request{}); len(list) != 0 || err != nil {
			w.t.Errorf("listed: %v, %v", list, err)
		}
		w.term(4*time.Minute, "firing requests")
	})
}

func TestHeartbeatNeedsAQuorum(t *testing.T) {
	simulate(t, func(w *world) {
		var beats atomic.Int64
		w.post = func(context.Context, *store.Store, webhook.Message) error { beats.Add(1); return nil }
		w.Linearize = func(context.Context) error { return nil }
		w.commit(receivers.Put("pulse", alert.Receiver{URL: "https://pulse.test", Heartbeat: time.Minute}))
		w.diskPercent.Store(99)
		w.term(5*time.Minute-10*time.Second, "firing disk")
		w.Linearize = func(context.Context) error { return errors.New("no leader") }
		if w.term(5 * time.Minute); beats.Load() != 5 || w.messages() != 1 {
			w.t.Errorf("%d heartbeats, want 5; %d messages, want the chat's", beats.Load(), w.messages())
		}
	})
}

func TestServiceThatIsNotRestarted(t *testing.T) {
	simulate(t, func(w *world) {
		w.commit(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: "web", SpecJson: []byte(
			`{"Name":"web","Mode":{"Replicated":{"Replicas":1}},"TaskTemplate":{"ContainerSpec":{"Image":"app"},"RestartPolicy":{"Condition":"none"}}}`)}}})
		w.term(time.Minute)
		w.node("n", "down")
		w.term(5*time.Minute, "firing node-down", "firing service-down")
	})
}
