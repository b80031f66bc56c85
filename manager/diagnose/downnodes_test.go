package diagnose

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/backup"
	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/health"
	"skein/manager/api/volume"
)

func TestWhySummarizesADeadMachine(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(w *world, pg *volume.Volume)
		want   string // in the summary; empty: the volume keeps its own finding
	}{
		{"all services and data", func(*world, *volume.Volume) {}, "wait for it: web Their data on it: pg, uploads"},
		{"one restore", func(*world, *volume.Volume) {}, "skein backup restore pg uploads"},
		{"the restore before the replacement", func(*world, *volume.Volume) {}, "restore pg uploads. If it is lost for good"},
		{"a standby copy", func(_ *world, pg *volume.Volume) { pg.Standby = &volume.Standby{Node: "c"} }, "skein volume failover pg"},
		{"a standby copy that is down too", func(w *world, pg *volume.Volume) {
			pg.Standby = &volume.Standby{Node: "c"}
			w.nodes[2].Status.State = swarm.NodeStateDown
		}, "skein backup restore pg uploads"},
		{"a conflict", func(_ *world, pg *volume.Volume) { pg.Copies[0].State = volume.Conflict }, ""},
		{"a path outside the project", func(_ *world, pg *volume.Volume) { pg.Kind = volume.Bind }, ""},
		{"its daemon still runs", func(w *world, _ *volume.Volume) { w.paths[checkup.Path+"/id-b"] = w.reports["b"] }, ""},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := newWorld()
			w.tasks[0].NodeID = "id-b"
			w.nodes[1].Status.State = swarm.NodeStateDown
			w.paths[checkup.Path+"/id-b"] = errdefs.ErrUnavailable

			away := volume.Copy{NodeID: "id-b", State: volume.Away, Users: []string{"web"}, Bound: true}
			volumes := []volume.Volume{
				{Name: "pg", Kind: volume.Named, Copies: []volume.Copy{away}, Waiters: []string{"web"}},
				{Name: "uploads", Kind: volume.Named, Copies: []volume.Copy{away}},
			}
			waits := health.Condition{Reason: health.Reason{Code: health.Volume, State: health.Degraded}, ObjectType: "volume", Object: "pg"}
			w.paths[volume.Path] = volumes
			w.paths[endpoint.GetBackupStatus.Path] = []backup.Status{{Name: "pg", Last: time.Now()}, {Name: "uploads", Last: time.Now()}}
			w.paths[endpoint.ListApps.Path] = []health.App{
				{Stack: "shop", Services: []health.Service{{ID: "web", Name: "web"}}, Conditions: []health.Condition{waits}},
			}
			c.change(w, &volumes[0])

			answer, err := Why(t.Context(), w.get, nil, "shop")
			if err != nil || len(answer.Findings) != 2 {
				t.Fatalf("want a finding each for the service and the volume, got %v, %v", answer.Findings, err)
			}

			got := fmt.Sprint(answer.DownNodes)
			if !strings.Contains(got, c.want) || c.want == "" && len(answer.DownNodes) > 0 {
				t.Errorf("got %s, want %q", got, c.want)
			}
		})
	}
}
