package raft

import (
	"encoding/json"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/cronjob"
	"skein/manager/store"
)

// TestOneRunForEachTick cuts the leader off and ends it just before, at, and just after 50 ticks.
func TestOneRunForEachTick(t *testing.T) {
	const ticks, every = 50, 10 * time.Second
	bubble(t, 3, func(g *group) {
		spec := `{"Name":"job","Labels":{"skein.cron.schedule":"@every 10s","skein.cron.overlap":"allow"},"Mode":{"ReplicatedJob":{}},"TaskTemplate":{"ContainerSpec":{"Image":"app"}}}`
		if _, err := g.waitLeader().mgr.Control().CreateService(g.within(every), &api.CreateRequest{SpecJson: []byte(spec)}); err != nil {
			g.t.Fatal(err)
		}
		first := time.Now().Truncate(every).Add(every)
		for i := range time.Duration(ticks) {
			time.Sleep(time.Until(first.Add(i*every + (i%3-1)*time.Millisecond)))
			l := g.waitLeader()
			g.f.setCut(l.name, true) // it hands nothing over
			time.Sleep(2 * time.Millisecond)
			l.kill()
			g.f.setCut(l.name, false)
			l.start(g.names(l)...)
		}
		time.Sleep(time.Until(first.Add(ticks*every - time.Second)))
		var job cronjob.Job
		reply, err := api.NewFeaturesClient(g.all[0].mgr.Local()).Read(g.within(every), &api.FeatureRequest{Route: "GET /skein/cron/{id}", Ref: "job"})
		if err != nil || json.Unmarshal(reply.Json, &job) != nil || len(job.Runs) < ticks {
			g.t.Fatalf("%d runs, want %d: %v", len(job.Runs), ticks, err)
		}
		for i, r := range job.Runs {
			if want := first.Add(time.Duration(i) * every); !r.Due.Equal(want) || len(r.Tasks) != 1 {
				g.t.Errorf("%+v, want one task for %v", r, want)
			}
		}
		g.leaderView(func(tx store.ReadTx) {
			if tx.CountTasks() != len(job.Runs) {
				g.t.Errorf("%d tasks for %d runs", tx.CountTasks(), len(job.Runs))
			}
		})
		g.t.Logf("%d runs", len(job.Runs))
	})
}
