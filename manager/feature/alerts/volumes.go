package alerts

import (
	"time"

	"skein/manager/api"
	"skein/manager/api/alert"
	"skein/manager/feature/data/backups"
	"skein/manager/feature/data/csi"
	"skein/manager/feature/data/standbys"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes"
)

// volumes finds those that keep a task from running.
func (f *findings) volumes(tx store.ReadTx) {
	for _, w := range volumes.Open(tx, placement.Fits).Waiting() {
		a := alert.Alert{Kind: alert.Volume, ObjectType: "volume", ObjectID: api.TaskID(w.Volume, 0, "", 0), Object: w.Volume, Stack: w.Service.Spec.Labels[api.StackLabel]}
		f.raise(a, "%s", w)
	}
	for _, v := range csi.Volumes(tx) {
		a := alert.Alert{Kind: alert.Volume, ObjectType: "volume", ObjectID: api.TaskID(v.Name, 1, "", 0), Object: v.Name, Stack: v.Stack}
		if v.Waiting != "" {
			f.raise(a, "%.500s", v.Waiting)
		} else if v.Problem != "" {
			f.raise(a, "cluster volume %s: %.500s", v.Name, v.Problem)
		}
	}
}

func (f *findings) standbys(list []standbys.Status) {
	for _, s := range list {
		if s.Problem != "" {
			f.raise(alert.Alert{Kind: alert.Standby, ObjectType: "volume", ObjectID: s.Volume, Object: s.Volume, Stack: s.Stack}, "volume %s: %.500s", s.Volume, s.Problem)
		}
	}
}

// currentDataAlerts returns the alerts of backups and standby copies as they would fire now, by name. Their cause and the time of the next
// try change while they fire. The stored alert stays as it was sent, since each write of it would be an event.
func currentDataAlerts(tx store.ReadTx, now time.Time) map[string]alert.Alert {
	f := &findings{now: now, raised: map[string]alert.Alert{}, kept: map[string]bool{}}
	if len(firing.Names(tx, alert.Backup+"/")) > 0 {
		f.try(tx, alert.Backup, func() { f.backups(backups.Statuses(tx, now)) })
	}
	if len(firing.Names(tx, alert.Standby+"/")) > 0 {
		f.try(tx, alert.Standby, func() { f.standbys(standbys.Statuses(tx, now)) })
	}
	return f.raised
}

func (f *findings) failovers(list []standbys.Status) {
	for _, s := range list {
		for _, text := range append(s.FailedOverBefore, s.FailedOver) { // each is an alert of its own
			if text == "" {
				continue
			}
			id := api.TaskID(s.Volume, 0, text, 0)
			f.raise(alert.Alert{Kind: alert.Failover, ObjectType: "volume", ObjectID: id, Object: s.Volume, Stack: s.Stack}, "volume %s: %s", s.Volume, text)
		}
	}
}

func (f *findings) splits(tx store.ReadTx) {
	for _, v := range volumes.Open(tx, placement.Fits).List() {
		if v.Split {
			f.raise(alert.Alert{Kind: alert.VolumeSplit, ObjectType: "volume", ObjectID: api.TaskID(v.Name, 0, "", 0), Object: v.Name, Stack: v.Stack},
				"the data of volume %s is split: tasks on different nodes write to copies of their own. See: skein doctor", v.Name)
		}
	}
}
