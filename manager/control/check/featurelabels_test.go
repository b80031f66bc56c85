package check

import (
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/backup"
	"skein/manager/api/cronjob"
	"skein/manager/api/load"
	"skein/manager/api/protection"
	"skein/manager/api/rollout"
	"skein/manager/api/route"
	"skein/manager/api/setting"
	"skein/manager/api/volume"
)

// The table's owners must be those by which deploys and rollbacks keep labels.
func TestOwnersAreThoseThatDeploysRespect(t *testing.T) {
	for _, s := range setting.All(setting.Service) {
		spec := &swarm.ServiceSpec{Annotations: swarm.Annotations{Labels: map[string]string{s.Name: "x"}}}
		want := setting.Revision
		switch {
		case len(protection.Labels(spec)) > 0:
			want = setting.Data
		case route.IsGate(s.Name), s == setting.RouteMaintenance.Setting:
			want = setting.Operator
		}
		if s.Owner != want {
			t.Errorf("%s has the owner %s, but is treated as one of %s", s.Name, s.Owner, want)
		}
	}
}

// Rights are checked on labels as they were written, and nodes read them as they are stored. Both must mean the same.
func FuzzServiceLabels(f *testing.F) {
	f.Add("routes=a.test\nroutes.1=b.test/x\nroutes.1.timeout=1d\nroutes.https=no\ncanary=yes\ncanary.steps=5,50")
	f.Add("cron.schedule=@every 1d\ncron.timezone=Asia/Tokyo\nsecrets.on-change=signal\nsecrets.signal=HUP")
	f.Add("autoscale.max=3\nautoscale.schedule.0.cron=0 8 * * *\nautoscale.schedule.0.for=1d\nresources.mode=auto\nresources.cpu.max=1")
	f.Add("backup.db.to=t\nbackup.db.keep=1.5d\nbackup.db.dump=[\"a\"]\nstandby.db.failover=false\nstandby.b.enabled=no")
	f.Fuzz(func(t *testing.T, lines string) {
		labels := map[string]string{}
		for line := range strings.SplitSeq(lines, "\n") {
			key, value, _ := strings.Cut(line, "=")
			labels[setting.Prefix+key] = value
		}
		written := meaningOf(labels)
		setting.Normalize(setting.Service, labels)
		err := Labels(setting.Service, labels)
		if _, namesLabel := errors.AsType[*setting.Error](err); err != nil && !namesLabel {
			t.Errorf("%v has no label", err)
		}
		if stored := meaningOf(labels); err == nil && !reflect.DeepEqual(written, stored) {
			t.Errorf("written: %+v\nstored: %+v", written, stored)
		}
	})
}

func meaningOf(labels map[string]string) []any {
	value := func(parsed any, _ error) any { return parsed }
	return []any{
		route.Of(labels), value(rollout.Parse(labels)), value(cronjob.Parse(labels)), value(load.ParseAutoscale(labels)),
		value(load.ParseResources(labels)), value(backup.Policies(labels)), value(volume.StandbyPolicies(labels)),
	}
}
