package alerts

import (
	"skein/manager/api"
	"skein/manager/api/alert"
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
}

func (f *findings) standbys(list []standbys.Status) {
	for _, s := range list {
		if s.Problem != "" {
			f.raise(alert.Alert{Kind: alert.Standby, ObjectType: "volume", ObjectID: s.Volume, Object: s.Volume, Stack: s.Stack}, "volume %s: %.500s", s.Volume, s.Problem)
		}
	}
}
