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
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/feature/webhook"
	"skein/manager/store"
	"skein/manager/volumes"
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

func TestCrashLoopIsAlsoDown(t *testing.T) {
	for _, life := range []time.Duration{1, 8 * time.Second} {
		simulate(t, func(w *world) {
			w.life = life
			w.term(2*time.Minute, "firing crash-loop", "firing service-down")
			w.term(20 * time.Minute)
			w.life = 0
			w.term(10*time.Minute, "resolved crash-loop", "resolved service-down")
		})
	}
}

// job adds or replaces one that is tried twice, in place of the service web.
func (w *world) job(version int, labels string) {
	w.web(0, 1, "")
	w.commit(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: "job", SpecJson: fmt.Appendf(nil,
		`{"Name":"job","Labels":{%s},"Mode":{"ReplicatedJob":{}},"TaskTemplate":{"ContainerSpec":{"Image":"app:%d"},"RestartPolicy":{"MaxAttempts":1}}}`, labels, version)}}})
}

func TestCronJobFailsOrHangs(t *testing.T) {
	for _, life := range []time.Duration{time.Second, 0} {
		simulate(t, func(w *world) {
			w.job(1, `"skein.cron.schedule":"* * * * *"`)
			w.life, w.succeeds = time.Second, true
			w.term(5 * time.Minute)
			w.life, w.succeeds = life, false
			w.term(5*time.Minute, "firing cron")
			w.term(5 * time.Minute)
			w.life, w.succeeds = time.Second, true
			w.term(5*time.Minute, "resolved cron")
		})
	}
}

func TestJobFailsForGood(t *testing.T) {
	simulate(t, func(w *world) {
		w.life = 2 * time.Minute
		w.job(1, `"skein.hook":"before"`)
		w.term(10 * time.Minute)
		w.job(2, "")
		w.term(4 * time.Minute) // it has another attempt
		w.term(20*time.Minute, "firing cron")
		w.succeeds = true
		w.job(3, "")
		w.term(5*time.Minute, "resolved cron")
	})
}

// twoCopies records that the slots of a service have written to a volume on two nodes.
func (w *world) twoCopies(second volume.State) {
	w.node("m", "ready")
	w.commit(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: "db", SpecJson: []byte(
		`{"Name":"db","Mode":{"Replicated":{"Replicas":0}},"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":"data","Target":"/data"}]}}}`)}}})
	for i, cp := range []volumes.Copy{{Node: "n", State: volume.Ready}, {Node: "m", State: second}} {
		cp.Name, cp.Hostname, cp.Users = "data", cp.Node, map[string][]uint64{"db": {uint64(i + 1)}}
		w.commit(store.Collection[volumes.Copy]("volumes").Put("data/"+cp.Node, cp))
	}
}
