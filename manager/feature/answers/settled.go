package answers

import (
	"slices"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/serving"
	"skein/runtime/instant"
	"skein/runtime/reason"
)

// This file says when a stack's tasks and nodes have settled. Until then, failed requests convict no version.

// A service without a serving task is expected back for maxAbsence, which is enough for a restart, or until maxCrashes in a row.
const (
	maxAbsence = time.Minute
	maxCrashes = 3
)

func isDown(n *store.Node) bool { return n.GetStatus().GetState() == string(swarm.NodeStateDown) }

// SettledAround returns the last time at which a node came or went, or another service of the stack was missing.
func SettledAround(tx store.ReadTx, svc *store.Service, now time.Time) time.Time {
	var last int64
	for _, n := range tx.Nodes() { // any node counts: a proxy that was cut off reports its failures when it is back
		last = max(last, n.Status.GetSince())
	}
	last = max(last, lastEndByNode(tx, svc))
	stack := svc.Spec.Labels[api.StackLabel]
	for _, other := range tx.Services() {
		// Many files declare no dependencies, so each service of the stack is taken for one.
		if stack != "" && other.Spec.Labels[api.StackLabel] == stack && other.Id != svc.Id && !other.Job() {
			last = max(last, lastEndByNode(tx, other), lastMissing(tx, other, now))
		}
	}
	return time.Unix(0, last)
}

func lastEndByNode(tx store.ReadTx, svc *store.Service) (last int64) {
	tx.EachTaskOfService(svc.Id, func(t store.TaskRef) bool {
		if t.State().Terminal() && t.Status().Why().Cause == reason.ByNode {
			last = max(last, t.Task().Updated)
		}
		return true
	})
	return last
}

// lastMissing returns when a service last had no serving task. One that stays away or keeps crashing has settled, or nothing ever would.
func lastMissing(tx store.ReadTx, svc *store.Service, now time.Time) int64 {
	var starts []int64
	var expectedUntil int64
	tx.EachTaskOfService(svc.Id, func(ref store.TaskRef) bool {
		if ref.Desired() > api.TaskRunning {
			return true
		}
		switch t := ref.Task(); {
		case t.Restarts.GetCrashes() >= maxCrashes:
		case serving.NodeNotDown.Ref(tx, ref):
			starts = append(starts, t.Started)
		default:
			awaySince := max(t.Created, tx.Node(t.NodeID).GetStatus().GetSince())
			expectedUntil = max(expectedUntil, awaySince+int64(maxAbsence))
		}
		return true
	})
	if len(starts) > 0 {
		return slices.Min(starts)
	}
	return min(expectedUntil, now.UnixNano())
}

// Version is the serving tasks of one version of a service.
type Version struct {
	Revisions []uint64 // ascending
	Tasks     int
	LastStart time.Time
	oldest    *store.Task
}

// VersionOf collects the serving tasks of a service that belong to a version.
func VersionOf(tx store.ReadTx, serviceID string, belongs func(*store.Task) bool) (v Version) {
	tx.EachTaskOfService(serviceID, func(ref store.TaskRef) bool {
		if !serving.NodeNotDown.Ref(tx, ref) {
			return true
		}
		if t := ref.Task(); belongs(t) {
			v.add(t)
		}
		return true
	})
	slices.Sort(v.Revisions)
	return v
}

func (v *Version) add(t *store.Task) {
	v.Tasks++
	v.LastStart = instant.Latest(v.LastStart, time.Unix(0, t.Started))
	if !slices.Contains(v.Revisions, t.Revision) {
		v.Revisions = append(v.Revisions, t.Revision)
	}
	if v.oldest == nil || t.Started < v.oldest.Started {
		v.oldest = t
	}
}

func anyTask(*store.Task) bool { return true }
