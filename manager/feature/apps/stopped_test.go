package apps

import (
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/metric"
	"skein/manager/store/stopstate"
	"skein/manager/store/storetest"
)

func TestAStoppedStackIsNotDown(t *testing.T) {
	const spec = `{"Name":"web","Labels":{"` + api.StackLabel + `":"shop"},"Mode":{"Replicated":{}},"TaskTemplate":{"ContainerSpec":{}}}`
	web := []string{"web"}

	for _, tt := range []struct {
		name    string
		record  stopstate.Record
		stopped bool
		want    string
	}{
		{name: "stopping", record: stopstate.Record{Stopped: web}, stopped: true, want: "healthy"},
		{name: "stopped", record: stopstate.Record{Stopped: web, Held: web}, stopped: true, want: "healthy"},
		{name: "before its turn to start", record: stopstate.Record{Held: web}, want: "down starting"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			j := &Judge{Store: storetest.NewCluster(t, nil)}
			service := &api.ServiceRecord{Id: "web", Name: "web", SpecJson: []byte(spec)}
			storetest.Commit(t, j.Store, &api.Change{Kind: &api.Change_PutService{PutService: service}}, stopstate.Records.Put("shop", tt.record))

			f := &findings{now: time.Now(), services: map[string]*verdict{}}
			j.judgeTasks(f)

			app := group(f.services, nil)[0]
			if got := f.services["web"].summary(); got != tt.want || (app.Stopped != nil) != tt.stopped {
				t.Errorf("got %q in %+v, want %q", got, app, tt.want)
			}

			set := metric.NewSet()
			addStates(set, group(f.services, nil))
			families, err := set.Gather()
			gauges := map[string]float64{}
			for _, family := range families {
				gauges[family.GetName()] = family.Metric[0].GetGauge().GetValue()
			}
			if got, exists := gauges["skein_stack_stopped"]; !exists || got != metric.Bool(tt.stopped) {
				t.Errorf("the metrics are %v, %v", gauges, err)
			}
		})
	}
}
