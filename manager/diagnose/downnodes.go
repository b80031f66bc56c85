package diagnose

import (
	"slices"
	"strings"
	"time"

	"skein/manager/api/health"
	"skein/manager/api/volume"
)

// A dead machine gives a finding for each service and volume that waits for it. Programs get them all, and people one summary.

// heldUntil returns until when a node keeps its tasks because it fell silent together with many others, and zero if it did not.
func (c *cluster) heldUntil(nodeID string) time.Time {
	for _, h := range c.conditions() {
		if h.Code == health.NodeDown && h.ObjectID == nodeID {
			return h.HeldUntil
		}
	}
	return time.Time{}
}

// awaitsUpgrade reports whether a node is held back because its version is too old. Its tasks run, and it reports on them.
func (c *cluster) awaitsUpgrade(nodeID string) bool {
	return slices.ContainsFunc(c.conditions(), func(h health.Condition) bool { return h.Code == health.NodeTooOld && h.ObjectID == nodeID })
}

// traceVolumesToNodes sets DownNode in the findings of volumes that only wait for their node.
func (c *cluster) traceVolumesToNodes(found []Finding) {
	for i, f := range found {
		if f.Check != string(health.Volume) {
			continue
		}

		for _, v := range c.volumes() {
			if f.Object == "volume "+v.Name {
				found[i].DownNode = c.downNodeOf(v)
			}
		}
	}
}

// downNodeOf returns the id of the node whose fix says all about a volume that tasks wait for, or "" if there is none.
func (c *cluster) downNodeOf(v volume.Volume) string {
	unusable := where(v.Copies, func(cp volume.Copy) bool { return !cp.State.Usable() && cp.State != volume.Spare })
	onlyWaitsForNode := len(unusable) == 1 && unusable[0].State == volume.Away && unusable[0].Bound

	// Each path outside a project has commands of its own, and the node's fix names only those of the first.
	if !onlyWaitsForNode || isOutsidePath(v) {
		return ""
	}

	// The fix for a node has restores and failovers only if the machine may be lost.
	id := unusable[0].NodeID
	if _, isVisible := c.byID[id]; !isVisible || c.report("").hasLostAddress() || c.report(id).err == nil {
		return ""
	}
	return id
}

// summarizeDownNodes returns a finding for each node that is the cause of several.
func (c *cluster) summarizeDownNodes(found []Finding) (summaries []Finding) {
	for _, n := range c.nodes {
		effects := where(found, func(f Finding) bool { return f.DownNode == n.ID })
		if len(effects) < 2 {
			continue
		}

		services := c.waitingServices(effects)
		summary := c.unavailable(n, services...)
		summary.Object = "node " + hostname(n)

		if len(services) > 0 {
			summary = summary.With("Services that wait for it: " + strings.Join(services, ", "))
		}
		if data := c.dataOn(n.ID, services); len(data) > 0 {
			summary = summary.With("Their data on it: " + strings.Join(data, ", "))
		}
		summaries = append(summaries, summary)
	}
	return summaries
}

// waitingServices returns the services that findings are about, and those that wait for the volumes that they are about.
func (c *cluster) waitingServices(found []Finding) (names []string) {
	for _, f := range found {
		if name, isService := strings.CutPrefix(f.Object, "service "); isService {
			names = append(names, name)
		}
		for _, v := range c.volumes() {
			if f.Object == "volume "+v.Name {
				names = append(names, v.Waiters...)
			}
		}
	}

	slices.Sort(names)
	return slices.Compact(names)
}

// dataOn returns the volumes and folders that some services use on a node.
func (c *cluster) dataOn(nodeID string, services []string) (names []string) {
	isOneOfThem := func(user string) bool { return slices.Contains(services, user) }
	for _, v := range c.volumes() {
		for _, cp := range v.Copies {
			if cp.NodeID == nodeID && !cp.Unwritten && slices.ContainsFunc(cp.Users, isOneOfThem) {
				names = append(names, v.Name)
			}
		}
	}
	return names
}
