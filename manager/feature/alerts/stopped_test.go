package alerts

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/store/stopstate"
	"skein/manager/volumes"
)

func TestTheDataOfAStoppedStack(t *testing.T) {
	const spec = `{"Name":"db","Labels":{"` + api.StackLabel + `":"shop","` + store.LabelVolumeHome + `":%q},"Mode":{"Replicated":{"Replicas":%d}},
		"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":"data","Target":"/data"}]}}}`

	for _, tt := range []struct {
		name, node, home string
		replicas, slot   uint64
		reported         bool
	}{
		{name: "on a live node", node: "n", replicas: 1, slot: 1},
		{name: "on a dead node", node: "dead", replicas: 1, slot: 1, reported: true},
		{name: "on a removed node", node: "removed", replicas: 1, slot: 1, reported: true},
		{name: "of the second replica", node: "dead", replicas: 2, slot: 2, reported: true},
		{name: "of a replica that was scaled away", node: "dead", replicas: 1, slot: 2},
		{name: "scaled to 0", node: "dead", slot: 1},
		{name: "free to start empty", node: "dead", home: "off", replicas: 1, slot: 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			simulate(t, func(w *world) {
				db := []string{"db"}
				data := volumes.Copy{Name: "data", Kind: volume.Named, Node: tt.node, State: volume.Ready, Users: map[string][]uint64{"db": {tt.slot}}}
				w.node("dead", "down")
				w.commit(
					&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: "db", SpecJson: fmt.Appendf(nil, spec, tt.home, tt.replicas)}}},
					stopstate.Records.Put("shop", stopstate.Record{Stopped: db, Held: db}),
					store.Collection[volumes.Copy]("volumes").Put("data/"+tt.node, data),
				)

				if events := w.work(3 * time.Minute); slices.Contains(events, "firing volume") != tt.reported {
					w.t.Errorf("the events are %q", events)
				}

				report, err := w.judge.Report(w.t.Context(), time.Now())
				if shop := report.Apps[0]; err != nil || shop.Stopped == nil || (shop.State == health.Degraded) != tt.reported {
					w.t.Errorf("got %+v, %v", shop, err)
				}

				w.node(tt.node, "ready")
				if events := w.work(10 * time.Minute); slices.Contains(events, "resolved volume") != tt.reported {
					w.t.Errorf("after the node's return, the events are %q", events)
				}
			})
		})
	}
}
