package apps

import (
	"fmt"
	"slices"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/api/slots"
	"skein/manager/api/volume"
	"skein/manager/feature/metrics"
	"skein/manager/lineage"
	"skein/manager/orchestrator"
	"skein/manager/store"
)

// The rules here find services whose tasks all run, and that are stuck all the same.

// unfitNodes returns the nodes that have conditions, by id.
func unfitNodes(tx store.ReadTx) map[string]*store.Node {
	unfit := map[string]*store.Node{}
	for _, n := range tx.Nodes() {
		if len(n.Conditions()) > 0 {
			unfit[n.Id] = n
		}
	}
	return unfit
}

// onUnfitNode judges a slot whose task goes on running on a node that has conditions. The alert is that of the node.
func (v *verdict) onUnfitNode(slot []store.TaskRef, unfit map[string]*store.Node) {
	if len(unfit) == 0 {
		return
	}
	for _, t := range slot {
		node, spec := unfit[t.NodeID()], v.svc.Revs[t.Revision()]
		if node == nil || spec == nil || !slots.Runs(t.State(), t.Desired()) {
			continue
		}
		r := health.Reason{State: health.Degraded, Cause: ofNode(health.NodeUnfit, node).Subject()}
		disk := node.Conditions().Find(api.NodeCondition_DISK_STALLED, api.NodeCondition_DISK_FAILED, api.NodeCondition_DISK_FULL)
		if disk != nil && writesToLocalVolume(spec) {
			r.Code = health.BadDisk
			r.Text = fmt.Sprintf("task %s cannot write to its volume on node %s: %s", metrics.SlotName(v.svc, t), node.Hostname, disk.Detail)
			v.addReason(r)
		}
		skipped := v.svc.Spec.Mode.Global != nil && orchestrator.SuspendsGlobalTasks(node.Conditions())
		if skipped && lineage.ReplacesTasks(spec, v.svc.Spec) {
			r.Code = health.Outdated
			r.Text = fmt.Sprintf("node %s still runs an old version, because it cannot start tasks: %s", node.Hostname, node.Conditions())
			v.addReason(r)
		}
	}
}

// writesToLocalVolume reports whether a task keeps data on the disk of its node's state directory.
func writesToLocalVolume(spec *swarm.ServiceSpec) bool {
	return slices.ContainsFunc(containerOf(spec).Mounts, func(m mount.Mount) bool {
		return volume.IsLocal(m) && !m.ReadOnly
	})
}

func containerOf(spec *swarm.ServiceSpec) swarm.ContainerSpec {
	if spec.TaskTemplate.ContainerSpec == nil {
		return swarm.ContainerSpec{}
	}
	return *spec.TaskTemplate.ContainerSpec
}

// memberSets finds updates and drains that wait until somebody repairs another member.
func (f *findings) memberSets(tx store.ReadTx) {
	for _, set := range orchestrator.MemberSets(tx, f.now) {
		for _, hold := range set.Waits() {
			v := f.services[tx.Service(hold.Member.ServiceID).Name]
			if v != nil && hold.Lasts() {
				v.add(health.Degraded, health.MemberWaits, "an update or a drain is stuck: %s", hold)
			}
		}
	}
}

// pausedUpdate is a reason only where no other one says what has paused it.
func (v *verdict) pausedUpdate() {
	state := swarm.UpdateState(v.svc.UpdateStatus.GetState())
	paused := state == swarm.UpdateStatePaused || state == swarm.UpdateStateRollbackPaused
	if paused && len(v.Reasons) == 0 {
		v.add(health.Degraded, health.UpdatePaused, "%s", v.svc.UpdateStatus.Message)
	}
}
