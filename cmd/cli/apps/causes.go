// This file traces what is wrong back to machines. A service's reason does not name the dead node that has its data, but the list of
// volumes does.

package apps

import (
	"cmp"
	"slices"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/endpoint"
	"skein/manager/api/health"
	"skein/manager/api/volume"
)

// causes has what the user may see of the cluster's trouble. Its methods name a node as health.Condition.Subject does, and return "" if
// no node is to blame.
type causes struct {
	conditions []health.Condition
	bySubject  map[string][]health.Condition
	volumes    map[string]volume.Volume // by name
	awaited    map[string]string        // the dead node that has a service's data, by the service's name
}

func readCauses(d daemon.Client, cmd *cobra.Command) (causes, error) {
	var conditions []health.Condition
	err := d.Get(cmd, endpoint.ListConditions.Path, &conditions)

	var volumes []volume.Volume
	if slices.ContainsFunc(conditions, func(c health.Condition) bool { return c.ObjectType == "volume" || c.Code == health.NodeDown }) {
		_ = d.Get(cmd, endpoint.ListVolumes.Path, &volumes) // Without them, the report is only longer.
	}
	return newCauses(conditions, volumes), err
}

func newCauses(conditions []health.Condition, volumes []volume.Volume) causes {
	all := causes{bySubject: map[string][]health.Condition{}, volumes: map[string]volume.Volume{}, awaited: map[string]string{}}
	for _, c := range conditions {
		if c.State != health.Healthy {
			all.add(c)
		}
	}

	for _, v := range volumes {
		all.volumes[v.Name] = v
		host := deadHostOf(v)
		if host == "" || len(v.Waiters) == 0 {
			continue
		}

		// A user who is limited to some stacks sees their volumes, but no conditions of nodes.
		if all.downNode(host) == "" {
			down := health.Reason{Code: health.NodeDown, State: health.Down, Text: "node " + host + " is down"}
			all.add(health.Condition{Reason: down, ObjectType: "node", Object: host})
		}
		for _, name := range v.Waiters {
			all.awaited[name] = all.downNode(host)
		}
	}
	return all
}

func (all *causes) add(c health.Condition) {
	all.conditions = append(all.conditions, c)
	all.bySubject[c.Subject()] = append(all.bySubject[c.Subject()], c)
}

// deadHostOf returns the host name of a node that is down and has a copy in use.
func deadHostOf(v volume.Volume) string {
	for _, cp := range v.Copies {
		if cp.State == volume.Away && len(cp.Users) > 0 {
			return cp.Node
		}
	}
	return ""
}

// dataOn returns the volumes and folders that dead nodes have, and those whose standby copy they have. The conditions do not tell: a task
// that needs several volumes waits for only one of them, and no task waits for a volume that is not in use.
func (all causes) dataOn(nodes []string) (volumes, standbys []string) {
	for name, v := range all.volumes {
		for _, cp := range v.Copies {
			hasData := !cp.Empty && !cp.Unwritten || cp.Bound
			isAway := cp.State == volume.Away || cp.State.Usable() && all.isHeld(cp.NodeID)
			if isAway && hasData && slices.Contains(nodes, all.downNode(cp.Node)) {
				volumes = append(volumes, name)
			}
		}
		if v.Standby != nil && slices.Contains(nodes, all.downNode(v.Standby.Node)) {
			standbys = append(standbys, name)
		}
	}
	return volumes, standbys
}

// isHeld reports whether a node fell silent together with many others. Its copies of volumes keep their state then.
func (all causes) isHeld(nodeID string) bool {
	return slices.ContainsFunc(all.conditions, func(c health.Condition) bool { return c.ObjectID == nodeID && !c.HeldUntil.IsZero() })
}

func (all causes) downNode(host string) string {
	node := health.Condition{ObjectType: "node", Object: host}.Subject()
	if slices.ContainsFunc(all.bySubject[node], func(c health.Condition) bool { return c.Code == health.NodeDown }) {
		return node
	}
	return ""
}

// nodeBehind returns the node that explains a condition of a service or a volume.
func (all causes) nodeBehind(c health.Condition) string {
	switch c.ObjectType {
	case "service":
		return all.nodeBehindReason(c.Object, c.Reason)
	case "volume":
		return all.nodeBehindVolume(c)
	}
	return ""
}

func (all causes) nodeBehindVolume(c health.Condition) string {
	v := all.volumes[c.Object]
	home := all.downNode(deadHostOf(v))

	// A spare with newer data has the same code under another id. It needs a decision, whichever node is down.
	isOfStandbyCopy := c.Code == health.Standby && c.ObjectID == v.Name && v.Standby != nil
	switch {
	case isOfStandbyCopy:
		return cmp.Or(home, all.downNode(v.Standby.Node))
	case c.Code == health.Volume, c.Code == health.Backup:
		return home
	}
	return ""
}

func (all causes) nodeBehindReason(service string, r health.Reason) string {
	if node := all.awaited[service]; node != "" && lacksTasks(r) {
		return node
	}

	for _, cause := range all.bySubject[r.Cause] {
		switch {
		case cause.ObjectType == "node":
			return r.Cause
		case cause.ObjectType == "service":
			return all.awaited[cause.Object]
		case repeats(r, cause):
			return all.nodeBehind(cause)
		}
	}
	return ""
}

func lacksTasks(r health.Reason) bool { return r.Code == health.NoTask || r.Code == health.FewTasks }

// repeats reports whether a service's reason is the leader's copy of another object's condition.
func repeats(r health.Reason, c health.Condition) bool {
	return r.Cause == c.Subject() && r.Text == c.Text
}
