package apps

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/health"
	"skein/manager/feature/data/backups"
	"skein/manager/feature/data/csi"
	"skein/manager/feature/data/standbys"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes"
)

// data finds the conditions of volumes and backups. Their ids name stored alerts, so they must stay as they are.
func (f *findings) data(tx store.ReadTx) {
	var users map[string][]string
	f.try(func() { f.waitingVolumes(tx) }, health.Volume)
	f.try(func() { users = f.copies(tx) }, health.VolumeSplit)
	f.try(func() { f.sharedDatabases(tx) }, health.TwoServers)
	f.try(func() { f.failedInits(tx) }, health.FailedInit)
	f.try(func() { f.standbys(standbys.Statuses(tx, f.now), users) }, health.Standby, health.Failover)
	f.try(func() { f.newerSpares(standbys.NewerSpares(tx), users) }, health.Standby)
	f.try(func() { f.backups(backups.Statuses(tx, f.now)) }, health.Backup)
	f.try(func() { f.unsavedFiles(tx) }, health.Backup)
}

// waitingVolumes finds those that keep a task from running. The service's own condition is that it lacks the task, unless it is stopped.
func (f *findings) waitingVolumes(tx store.ReadTx) {
	for _, w := range volumes.Open(tx, placement.Fits).Waiting() {
		c := condition(health.Volume, "volume", api.TaskID(w.Volume, 0, "", 0), w.Volume, w.Service.Spec.Labels[api.StackLabel])
		c.Cause = ofService("", w.Service).Subject()
		c = f.raise(c, "%s", w)
		if w.Stopped {
			f.affect([]string{w.Service.Name}, health.Volume, c)
		}
	}
	for _, v := range csi.Volumes(tx) {
		c := condition(health.Volume, "volume", api.TaskID(v.Name, 1, "", 0), v.Name, v.Stack)
		if v.Waiting != "" {
			f.raise(c, "%s", v.Waiting)
		} else if v.Problem != "" {
			f.raise(c, "cluster volume %s: %s", v.Name, v.Problem)
		}
	}
}

// copies finds data that is split. It returns the names of the services that use each volume.
func (f *findings) copies(tx store.ReadTx) map[string][]string {
	users := map[string][]string{}
	for _, v := range volumes.Open(tx, placement.Fits).List() {
		for _, cp := range v.Copies {
			users[v.Name] = append(users[v.Name], cp.Users...)
		}
		if v.Split {
			c := condition(health.VolumeSplit, "volume", api.TaskID(v.Name, 0, "", 0), v.Name, v.Stack)
			c = f.raise(c, "the data of volume %s is split: tasks on different nodes use copies of their own. See: skein doctor", v.Name)
			f.affect(users[v.Name], health.Volume, c)
		}
	}
	return users
}

// sharedDatabases finds the servers that run on the same files. Only a person can choose the one to stop.
func (f *findings) sharedDatabases(tx store.ReadTx) {
	for _, db := range volumes.Open(tx, nil).SharedDatabases() {
		servers := "the replicas of " + db.Services[0]
		fix := fmt.Sprintf(`Run "skein service scale %s=1"`, db.Services[0])
		if len(db.Services) > 1 {
			servers = strings.Join(db.Services, " and ")
			fix = "Scale all but one of them to 0"
		}

		id := api.TaskID(db.Directory, 0, db.Product+db.NodeID, 0)
		c := condition(health.TwoServers, "volume", id, db.Directory, db.Stack)
		c = f.raise(c, "%s each run %s on %s, and two servers on the same files lose data. %s", servers, db.Product, db.Files, fix)
		f.affect(db.Services, health.Volume, c)
	}
}

// failedInits finds the databases that may lack what their init scripts were to create. They run, and pass their health checks.
func (f *findings) failedInits(tx store.ReadTx) {
	catalog := volumes.Open(tx, nil)
	for _, svc := range tx.Services() {
		for _, failed := range catalog.FailedInits(svc.Spec) {
			id := api.TaskID(failed.Volume, 0, failed.CrashedTask, 0)
			c := condition(health.FailedInit, "volume", id, failed.Volume, svc.Spec.Labels[api.StackLabel])
			c = f.raise(c, "%s. %s", failed.Cause(svc.Name), catalog.WaysOutOf(failed, svc.Spec))
			f.affect([]string{svc.Name}, health.Volume, c)
		}
	}
}

func (f *findings) standbys(list []standbys.Status, users map[string][]string) {
	for _, s := range list {
		if s.Problem != "" {
			c := f.raise(condition(health.Standby, "volume", s.Volume, s.Volume, s.Stack), "volume %s: %s", s.Volume, s.Problem)
			f.affect(users[s.Volume], health.Volume, c)
		}
		for _, text := range append(s.FailedOverBefore, s.FailedOver) { // each is an alert of its own
			if text == "" {
				continue
			}
			c := condition(health.Failover, "volume", api.TaskID(s.Volume, 0, text, 0), s.Volume, s.Stack)
			c.State = health.Healthy // The app works again.
			f.raise(c, "volume %s: %s", s.Volume, text)
		}
	}
}

// newerSpares finds the volumes that have gone back in time. Each spare is an alert of its own.
func (f *findings) newerSpares(list []standbys.NewerSpare, users map[string][]string) {
	for _, spare := range list {
		id := api.TaskID(spare.Name, 0, spare.NodeID, 0)
		c := f.raise(condition(health.Standby, "volume", id, spare.Volume, spare.Stack), "%s", spare)
		f.affect(users[spare.Volume], health.Volume, c)
	}
}

func (f *findings) backups(list []backup.Status) {
	for _, s := range list {
		if v := f.services[s.Service]; v != nil {
			v.backups = append(v.backups, s.Last)
		}
		if s.Problem == "" {
			continue
		}
		c := condition(health.Backup, "volume", s.Name, s.Name, s.Stack)
		what := "volume " + s.Name
		if s.Kind == backup.Cluster {
			c.ObjectType, c.ObjectID = "cluster", s.Target
			what = "the cluster's state in " + s.Target
		}
		c = f.raise(c, "backup of %s: %.300s. See: skein backup status", what, s.Problem)
		f.affect([]string{s.Service}, health.Backup, c)
	}
}

func (f *findings) unsavedFiles(tx store.ReadTx) {
	for service, files := range backups.SingleFiles(tx) {
		if v := f.services[service]; v != nil {
			v.UnsavedFiles = files
		}
	}
}

func oldest(times []time.Time) time.Time {
	if len(times) == 0 {
		return time.Time{}
	}
	return slices.MinFunc(times, time.Time.Compare)
}
