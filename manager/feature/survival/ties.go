// This file finds out whether a service leaves the node that has all its tasks, given that the cluster still has a leader.

package survival

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"skein/manager/api/health"
	"skein/manager/api/volume"
	"skein/manager/feature/data/leases"
	"skein/manager/feature/data/standbys"
	"skein/manager/orchestrator"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/store/adjusted"
	"skein/manager/volumes"
	"skein/manager/volumes/disks"
)

// tie returns why no task of the service would start on another node, nil if one would or runs there already.
func (s service) tie() (risk *health.Risk, contested bool) {
	if len(s.nodeIDs) > 1 {
		return nil, false
	}
	host := hostname(s.tx.Node(s.nodeIDs[0]))
	if s.machines == 1 {
		return onlyMachine(host), false
	}

	for t := range s.runningTasks {
		ofTask, contested := s.tieOf(t, host)
		if ofTask == nil {
			return nil, contested
		}
		risk = cmp.Or(risk, ofTask)
	}
	return risk, false
}

func (s service) tieOf(t *store.Task, host string) (_ *health.Risk, contested bool) {
	if t.Slot == 0 {
		return noOtherNode(host, "it is a global service, and runs on no other node"), false
	}
	if !orchestrator.ReplacesLost(s.Service, t) {
		return notRestarted(host), false
	}

	prospect := s.prospectOf(t)
	if prospect.Tied {
		return s.dataRisk(t, host, prospect.Volume), false
	}
	if why := s.whyDiskStays(t); why != "" {
		return clusterVolumeStays(host, why), false
	}
	if prospect.Refusal != "" {
		return noOtherNode(host, prospect.Refusal), false
	}
	return nil, prospect.Contested
}

// prospectOf asks placement about the successor of a task, after the standby copies have taken over where they would.
func (c *cluster) prospectOf(t *store.Task) placement.Prospect {
	if c.successors == nil {
		c.successors = placement.NewSuccessors(c.tx)
	}
	prospect := c.successors.Of(afterLoss(c.tx, t.NodeID, nil), t)
	if !prospect.Tied {
		return prospect
	}

	failovers, known := c.failovers[t.NodeID]
	if !known {
		failovers = standbys.ForecastLoss(c.tx, t.NodeID, c.now)
		c.failovers[t.NodeID] = failovers
	}
	if len(failovers.Handovers) == 0 {
		return prospect
	}
	return c.successors.Of(afterLoss(c.tx, t.NodeID, failovers.Handovers), t)
}

// dataRisk explains why a volume keeps a task on its node. Without a name, its volume group does.
func (s service) dataRisk(t *store.Task, host, name string) *health.Risk {
	catalog := volumes.Open(s.tx, placement.Fits)
	held := catalog.HeldBy(s.Service, t)
	isDeclared := slices.ContainsFunc(volumes.NeedsIn(s.tx, s.Service, s.Spec, t.Slot), func(n volumes.Need) bool { return n.Name == name })
	group := catalog.GroupOf(s.Service)

	switch obstacle := s.failovers[t.NodeID].Obstacles[name]; {
	case obstacle.Bind != "":
		// The volumes have their standby copy.
		folders := slices.DeleteFunc(held, func(name string) bool { return !path.IsAbs(name) })
		return s.unprotectedRisk(catalog, t, append(folders, obstacle.Bind))
	case obstacle.Manual:
		return manualFailover(host, name)
	case obstacle.NoPlace:
		return noOtherNode(host, "none can have the standby copy of "+name)
	case obstacle.NotReady != "":
		return standbyNotReady(host, name, obstacle.NotReady)
	case group.Exists() && !isDeclared && !slices.Contains(held, name):
		return groupStays(host, group.Name())
	}
	return s.unprotectedRisk(catalog, t, append(held, name))
}

// whyDiskStays returns why no other node would get the cluster volumes of a task, "" if one would.
func (s service) whyDiskStays(t *store.Task) string {
	after := afterLoss(s.tx, t.NodeID, nil)
	for _, d := range disksOf(s.tx, t) {
		hasLease := leases.InForce(s.tx, t.NodeID, volume.LocalName(d.ID)) > 0
		if len(d.Nodes(after)) == 0 {
			return "no other node reaches cluster volume " + d.Name
		}
		if d.BeforeTakeover(after, d.On(t.NodeID), hasLease) == disks.NodeRemoved {
			return "cluster volume " + d.Name + " has no lease yet, so it cannot be taken from a silent node"
		}
	}
	return ""
}

// disksOf returns the cluster volumes that are attached for a task.
func disksOf(tx store.ReadTx, t *store.Task) (attached []*disks.Disk) {
	wants := disks.Wants(tx, t)
	if len(wants) == 0 {
		return nil
	}
	for _, doc := range disks.Disks.List(tx, "") {
		if d := &doc.Value; slices.ContainsFunc(wants, d.Serves) && d.On(t.NodeID) != nil {
			attached = append(attached, d)
		}
	}
	return attached
}

// whyColocated returns health.Survival.Colocated.
func (s service) whyColocated(tie *health.Risk) string {
	hasReplicas := s.Spec.Mode.Replicated != nil && adjusted.Replicas(s.tx, s.Service) > 1
	if !hasReplicas || s.machines == 1 || len(s.nodeIDs) > 1 {
		return ""
	}

	const fix = "To spread them, keep shared files in S3 or on NFS"
	if group := volumes.Open(s.tx, placement.Fits).GroupOf(s.Service); group.Exists() {
		return fmt.Sprintf("they share %s. %s", s.sharedData(group), fix)
	}

	another := &store.Task{ServiceID: s.Id, Revision: s.Revision, Slot: 2}
	if place := placement.DiskPlace(s.tx, another); slices.Equal(place.Nodes, s.nodeIDs) {
		return place.Limit + ". " + fix
	}
	if tie != nil && tie.Cause == health.RiskNoOtherNode {
		return tie.Text + ". To spread them, " + tie.Fix
	}
	return ""
}

// sharedData names what the replicas in a volume group share, preferably something that they write to.
func (s service) sharedData(group volumes.Group) string {
	needs := volumes.NeedsIn(s.tx, s.Service, s.Spec, 1)
	if len(needs) == 0 {
		return "volume group " + group.Name()
	}
	written := slices.IndexFunc(needs, func(n volumes.Need) bool { return n.Writes })
	return describeData(needs[max(written, 0)].Name)
}
