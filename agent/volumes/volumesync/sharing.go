package volumesync

import (
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/volumepb"
)

// forgetUseAfter is how long a service that has no task on this node still counts as a user of its volumes.
const forgetUseAfter = time.Hour

// use says that a service has run with a volume on this node.
type use struct{ serviceID, volume string }

// goOnSharing reports whether a task may start beside a stopping holder of a volume, because their two services have used it before and
// both go on using it. Waiting would protect nothing: the holder's successor will run beside the task anyway. In doubt it says no.
func (s *Syncer) goOnSharing(cluster *Cluster, id, holder, volume string) bool {
	assignments := assignmentsByTask(cluster)
	starting, stopping := assignments[id], assignments[holder]
	if starting == nil || stopping == nil || starting.ServiceId == stopping.ServiceId {
		return false
	}
	if !s.hasUsed(starting.ServiceId, volume) {
		return false // It may be taking the volume over.
	}

	// Only the newest revision tells whether the service still mounts the volume. Older tasks may just await their turn in an update.
	var wanted []*api.Assignment
	var newest uint64
	for _, a := range assignments {
		if a.ServiceId != stopping.ServiceId {
			continue
		}
		if stops, assigned := cluster.Stopping(a.TaskId); assigned && !stops {
			wanted = append(wanted, a)
			newest = max(newest, a.Revision)
		}
	}

	holders := s.disk.Holders(volume) // A stop-first successor is among them as soon as it is prepared.
	return slices.ContainsFunc(wanted, func(a *api.Assignment) bool {
		_, mounts := holders[a.TaskId]
		return mounts && a.Revision == newest
	})
}

func assignmentsByTask(cluster *Cluster) map[string]*api.Assignment {
	if cluster == nil {
		return nil
	}
	byTask := map[string]*api.Assignment{}
	for _, a := range cluster.Assignments() {
		byTask[a.TaskId] = a
	}
	return byTask
}

func (s *Syncer) hasUsed(serviceID, volume string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	_, used := s.uses[use{serviceID, volume}]
	return used
}

// recordUses notes the volumes of a task that is about to start.
func (s *Syncer) recordUses(id string, volumes []string) {
	a := assignmentsByTask(s.currentCluster())[id]
	if a == nil {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, volume := range volumes {
		s.uses[use{a.ServiceId, volume}] = time.Time{}
	}
}

// refreshUses notes the volumes of running tasks, which a former daemon may have started, and forgets services that have left the node.
func (s *Syncer) refreshUses(found []*volumepb.Found) {
	assignments := assignmentsByTask(s.currentCluster())
	hasTask := map[string]bool{}
	for _, a := range assignments {
		hasTask[a.ServiceId] = true
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	for _, f := range found {
		for _, id := range f.Tasks {
			if a := assignments[id]; a != nil {
				s.uses[use{a.ServiceId, f.Name}] = time.Time{}
			}
		}
	}

	// The hour counts from the first report without a task: reports can be days apart, and an update may leave a short gap.
	for u, left := range s.uses {
		switch {
		case hasTask[u.serviceID]:
			s.uses[u] = time.Time{}
		case left.IsZero():
			s.uses[u] = time.Now()
		case time.Since(left) > forgetUseAfter:
			delete(s.uses, u)
		}
	}
}
