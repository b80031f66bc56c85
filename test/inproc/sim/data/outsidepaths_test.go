// This file deploys services that write to paths outside their project.

package data

import (
	"testing"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/rollout"
)

var etcKind = kind{service: "site_etc", replicas: 1, mounts: []mount.Mount{bindAt("/etc/letsencrypt", "/certs")}}

func TestWritersOfAnOutsidePathRunTogether(t *testing.T) {
	uploads := []mount.Mount{bindAt("/mnt/uploads", "/uploads")}
	canary := map[string]string{rollout.LabelCanary: "on", "skein.routes": "app.test:80", "skein.routes.https": "off"}
	type services = []layoutService

	for _, test := range []struct {
		name          string
		before, after services
		wantMachines  int
	}{
		{name: "replicas", after: services{{replicas: 3, mounts: uploads}}, wantMachines: 1},
		{name: "with a canary", after: services{{replicas: 3, mounts: uploads, labels: canary}}, wantMachines: 1},
		{name: "two services", after: services{{replicas: 2, mounts: uploads}, {replicas: 3, mounts: uploads}}, wantMachines: 1},
		{name: "scaled up", before: services{{mounts: uploads}}, after: services{{replicas: 3, mounts: uploads}}, wantMachines: 1},
		{name: "a new path of running replicas", before: services{{replicas: 3}}, after: services{{replicas: 3, mounts: uploads}}, wantMachines: 1},
		{name: "a host port", after: services{{replicas: 3, mounts: uploads, hostPort: true}}, wantMachines: 3},
		{name: "logs", after: services{{replicas: 3, mounts: []mount.Mount{bindAt("/mnt/logs", "/app/logs")}}}, wantMachines: 3},
	} {
		t.Run(test.name, func(t *testing.T) {
			playLayout(t, layout{services: test.before}, func(r layoutRun) {
				plan := r.redeploy(test.after...)
				for _, planned := range plan.Volumes {
					if len(planned.Nodes) > test.wantMachines {
						t.Errorf("the plan has %+v", planned)
					}
				}

				machines := map[*machine]bool{}
				for i, s := range test.after {
					var running uint64
					r.forEachContainer(layoutServiceName(i), func(m *machine, _ []*stored) {
						machines[m] = true
						running++
					})
					if running != s.replicas {
						t.Errorf("%d replicas of %s run, want %d", running, layoutServiceName(i), s.replicas)
					}
				}
				if len(machines) != test.wantMachines {
					t.Errorf("they run on %d machines, want %d", len(machines), test.wantMachines)
				}
			})
		})
	}
}

// The new task does not fit beside the old one, and would fit on any other machine.
func TestUpdateWithAHostPortStaysWithAFolderBelowEtc(t *testing.T) {
	pihole := layoutService{hostPort: true, mounts: []mount.Mount{bindAt("/etc/pihole", "/etc/pihole")}}
	playLayout(t, layout{services: []layoutService{pihole}}, func(r layoutRun) {
		home, _ := r.firstReplica()

		pihole.image = "v2"
		r.redeploy(pihole)

		if now, _ := r.firstReplica(); now != home {
			t.Errorf("it has left %s", home.host)
		}
	})
}
