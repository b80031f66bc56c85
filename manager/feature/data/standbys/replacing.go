package standbys

import (
	"slices"

	"skein/manager/store"
	"skein/manager/store/serving"
	"skein/manager/volumes"
)

// mayBeHalfReplaced reports whether a person may be restoring the volumes of a set one by one. A round in between would record data of two
// moments as one snapshot. Nothing tells which restore is the last, except that the person starts the service.
func (s *volumeSet) mayBeHalfReplaced(source primary) bool {
	isUnstarted := func(cp *volumes.Copy) bool { return cp.Unstarted }
	if len(source) < 2 || !slices.ContainsFunc(source, isUnstarted) {
		return false
	}
	// A task that runs on the other volumes makes new writes, which must not go without a copy.
	return !slices.ContainsFunc(s.tx.TasksByNode(source.nodeID()), func(t *store.Task) bool {
		runs := serving.LastHeard.Task(s.tx, t)
		return runs && slices.Contains(s.services, s.tx.Service(t.ServiceID))
	})
}
