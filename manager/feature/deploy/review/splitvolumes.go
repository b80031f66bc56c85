package review

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/forecast"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/volumegroup"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes"
)

// This file refuses a placement that gives services different files under the name of one volume. It goes by the nodes of the forecast,
// because constraints that differ may well lead to the same node.

// splitVolumeRisks looks at the services of the stack that share a volume or a folder of the project.
func (c *Change) splitVolumeRisks() (risks []project.Risk) {
	specs := c.targetSpecs()
	users := volumegroup.SharedVolumes(c.Cluster, specs)
	for path, binders := range volumegroup.SharedBinds(specs) {
		if c.OfProject[path] {
			users[path] = binders
		}
	}

	for _, g := range volumegroup.Find(maps.Clone(users)) {
		why := g.WantedApart()
		if why == "" {
			continue
		}

		for _, name := range g.Volumes {
			hosts := hostsOf(c.Cluster, users[name]...)
			if len(users[name]) < 2 || len(hosts) < 2 || keptApart(c.Former, g, name) {
				continue
			}

			var services []string
			for _, spec := range users[name] {
				services = append(services, spec.Name)
			}
			cause := fmt.Sprintf("services %s would not see the same files in volume %s, because each of the nodes %s has its own",
				shortList(services), name, shortList(hosts))
			risks = append(risks, project.Risk{Name: name, Cause: cause, Fix: strings.ToUpper(why[:1]) + why[1:]})
		}
	}
	return risks
}

// keptApart reports whether several services of a revision share a volume of a group, with a placement that asks for several nodes.
func keptApart(r ledger.Revision, g volumegroup.Group, name string) bool {
	var was volumegroup.Group
	sharers := 0
	for _, spec := range r.AllSpecs() {
		sharesIt := slices.Contains(store.LocalVolumes(spec), name) || ledger.IsPath(name) && volumegroup.Sees(spec, name)
		if sharesIt {
			sharers++
		}

		isMember := slices.ContainsFunc(g.Members, func(member *swarm.ServiceSpec) bool { return member.Name == spec.Name })
		if sharesIt || isMember {
			was.Members = append(was.Members, spec)
		}
	}

	// Of constraints that are equally long, the first member's count.
	slices.SortFunc(was.Members, func(a, b *swarm.ServiceSpec) int { return strings.Compare(a.Name, b.Name) })
	return sharers > 1 && was.WantedApart() != ""
}

func (c *Change) distantReaderRisks() (risks []project.Risk) {
	for _, spec := range c.targetSpecs() {
		risks = append(risks, c.readerRisks(c.Former.Services[spec.Name].Spec, spec)...)
	}
	return risks
}

// readerRisks looks at the external volumes that a service begins to read, and that another stack writes. old is nil for a new service.
func (c *Change) readerRisks(old, spec *swarm.ServiceSpec) (risks []project.Risk) {
	if spec.Labels[store.LabelVolumeHome] != "" {
		return nil // The file asks for a copy on each node.
	}

	for _, name := range ledger.ExternalVolumesOf(spec) {
		wasMounted := old != nil && slices.Contains(store.LocalVolumes(old), name)
		if wasMounted || volumegroup.WritesVolume(spec, name) || !volumegroup.IsWrittenByOtherStack(c.Cluster, c.Stack, name) {
			continue
		}

		catalog := volumes.Open(c.Cluster, nil)
		copies := catalog.Data(name)
		if len(copies) != 1 || len(catalog.Shared(name)) != 1 {
			continue
		}
		home := c.Cluster.Node(copies[0].Node)
		if home == nil {
			continue
		}

		// A cron job has no task yet, so only its constraints tell.
		runsElsewhere := slices.ContainsFunc(hostsOf(c.Cluster, spec), func(host string) bool { return host != home.Hostname })
		if runsElsewhere || !placement.Fits(spec, home) {
			risks = append(risks, project.Risk{
				Name:  name,
				Cause: fmt.Sprintf("volume %s is only on node %s, and tasks of %s on other nodes would get an empty one", name, home.Hostname, spec.Name),
				Fix:   "Let them all run on that node, or use NFS",
			})
		}
	}
	return risks
}

// hostsOf returns the host names of the nodes that have tasks of some services.
func hostsOf(tx store.ReadTx, specs ...*swarm.ServiceSpec) (hosts []string) {
	for _, spec := range specs {
		svc := tx.ServiceByName(spec.Name)
		if svc == nil {
			continue
		}
		for _, t := range forecast.TasksOf(tx, svc.Id) {
			if node := tx.Node(t.NodeID); node != nil {
				hosts = append(hosts, node.Hostname)
			}
		}
	}

	slices.Sort(hosts)
	return slices.Compact(hosts)
}
