package alerts

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes"
)

func TestListHasTheCurrentCountOfTimeouts(t *testing.T) {
	simulate(t, func(w *world) {
		w.term(time.Minute) // The task of web goes to node n.
		w.node("m", "ready")
		spec := `{"Name":"db","Labels":{"` + volume.LabelStandby + `.data.every":"10s"},"Mode":{"Replicated":{"Replicas":0}},
			"TaskTemplate":{"ContainerSpec":{"Mounts":[{"Type":"volume","Source":"data","Target":"/data"}]}}}`
		w.commit(&api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: "db", SpecJson: []byte(spec)}}})
		live := volumes.Copy{Name: "data", Kind: volume.Named, Node: "n", State: volume.Ready, Users: map[string][]uint64{"db": {1}}}
		w.commit(store.Collection[volumes.Copy]("volumes").Put("data/n", live))
		timeOut := func(count int, events ...string) {
			timeouts := map[string]any{"Count": count, "Last": time.Now(), "Freeze": volume.DefaultStandby("data").Freeze}
			w.commit(store.Collection[map[string]any]("standbys").Put("data", map[string]any{"Timeouts": timeouts}))
			w.term(time.Minute, events...)
			list, err := w.list(w.t.Context(), feature.Request{})
			if err != nil || len(list) != 1 || !strings.Contains(list[0].Message, fmt.Sprint(count, " times")) {
				w.t.Errorf("after %d timeouts: %+v, %v", count, list, err)
			}
		}
		timeOut(2, "firing standby")
		timeOut(3)
	})
}
