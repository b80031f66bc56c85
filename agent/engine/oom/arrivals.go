package oom

import (
	"time"

	"skein/manager/api"
)

// This file tells scaling too far from a leak, for an only replica without data. Its size alone cannot: either way it is the largest. But
// what it had before further replicas came is not the cause of a shortage that follows.

// arrivalLasts is counted from the last start of an extra replica. Those that do not fit restart again and again.
const arrivalLasts = 5 * time.Minute

// replica is the same for a task and its restarts.
type replica struct {
	service        string
	slot, revision uint64
}

// arrivals follows the extra replicas that come to a node by scaling, an update or a failover.
type arrivals struct {
	replicaOf map[string]replica // by task id
	tasks     map[replica]int

	unmeasured bool // one has come since the last measurement
	until      time.Time
	resident   int64 // the bytes of the largest only replica when the last one came
}

func newArrivals() arrivals {
	return arrivals{replicaOf: map[string]replica{}, tasks: map[replica]int{}}
}

// add takes a task that was not known before.
func (r *arrivals) add(a *api.Assignment, now time.Time) {
	key := replica{service: a.ServiceId, slot: a.Slot, revision: a.Revision}
	r.replicaOf[a.TaskId] = key
	r.tasks[key]++

	if !a.ExtraReplica || api.TaskState(a.State) >= api.TaskRunning {
		return
	}

	// A restart must not measure again, or a leak that has killed one replica would raise the score of all.
	isRestart := r.tasks[key] > 1
	if !isRestart {
		r.unmeasured = true
	}
	if !isRestart || r.areRecent(now) {
		r.until = now.Add(arrivalLasts)
	}
}

func (r *arrivals) forget(taskID string) {
	key, isKnown := r.replicaOf[taskID]
	if !isKnown {
		return
	}

	delete(r.replicaOf, taskID)
	r.tasks[key]--
	if r.tasks[key] == 0 {
		delete(r.tasks, key)
	}
}

func (r *arrivals) areRecent(now time.Time) bool { return now.Before(r.until) }

// protect takes the present size of the largest only replica, and returns how much of it counts for the score.
func (r *arrivals) protect(largest int64, now time.Time) int64 {
	if r.unmeasured {
		r.unmeasured = false
		r.resident = largest
	}

	if !r.areRecent(now) {
		return 0
	}
	return min(r.resident, largest)
}
