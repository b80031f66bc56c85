// This file says which containers a proxy cannot find through docker.sock, which lists only those of one node.

package review

import (
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/feature/deploy/forecast"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/volumegroup"
	"skein/manager/store"
	"skein/scheduler"
)

const (
	awayFromProxy   = "not on the node of the proxy, which finds only the containers there through docker.sock"
	fixForHiddenApp = `Constrain both to one node, or use "x-skein: {routes: ...}" instead`
)

// visibility is whether a proxy finds the tasks of an app.
type visibility int

const (
	alwaysVisible visibility = iota // or no proxy looks for it
	visibleByChance
	hiddenFromProxy
)

// hiddenAppRisks finds a new app that would get no requests.
func (c *Change) hiddenAppRisks() (risks []project.Risk) {
	for _, app := range c.composeServicesOnSeveralNodes() {
		if !waitsForProxy(app.Spec) || c.visibilityOf(app) != hiddenFromProxy {
			continue
		}

		// Labels may be left over from another proxy, if the app has a way of its own to get requests.
		needsProxy := !route.IsRouted(app.Spec) && len(ledger.PublishedPorts(app.Spec)) == 0
		old := c.Former.Services[app.Name].Spec
		if needsProxy && (old == nil || !volumegroup.AnnouncesItself(old)) {
			risks = append(risks, project.Risk{Name: app.Name, Cause: "service " + app.Name + " would have a task that is " + awayFromProxy, Fix: fixForHiddenApp})
		}
	}
	return risks
}

// Sockets names the apps that a proxy may miss, and the services that watch only one node.
func Sockets(c *Change, to Reader) {
	hasApps := slices.ContainsFunc(ledger.ServicesOf(c.Cluster, c.Stack), func(svc *store.Service) bool { return volumegroup.AnnouncesItself(svc.Spec) })

	for _, svc := range c.composeServicesOnSeveralNodes() {
		isNew := c.Before.Services[svc.Name].Spec == nil
		if waitsForProxy(svc.Spec) {
			switch seen := c.visibilityOf(svc); {
			case seen == hiddenFromProxy:
				to.NoticeAbout(project.Warns, svc.Name, awayFromProxy+". "+fixForHiddenApp)
			case seen == visibleByChance && isNew:
				to.NoticeAbout(project.Warns, svc.Name, "found by the proxy through docker.sock only while they share a node. "+fixForHiddenApp)
			}
			continue
		}

		watches := volumegroup.ReadsSocket(svc.Spec) || slices.ContainsFunc(ledger.BindsOf(svc.Spec), ledger.SourceIs(path.Dir(volumegroup.DockerSocket)))
		seesAllNodes := svc.Spec.Mode.Global != nil || runsOnlyOnManagers(svc.Spec)
		if watches && isNew && !hasApps && !seesAllNodes {
			to.NoticeAbout(project.Warns, svc.Name, `docker.sock lists only the containers of one node, named SERVICE.SLOT.TASK. To watch all nodes, set "deploy: {mode: global}"`)
		}
	}
}

// composeServicesOnSeveralNodes returns nothing in a cluster of one node, where the socket lists all containers.
func (c *Change) composeServicesOnSeveralNodes() []*store.Service {
	if len(c.Cluster.Nodes()) < 2 {
		return nil
	}

	own := slices.DeleteFunc(ledger.ServicesOf(c.Cluster, c.Stack), func(svc *store.Service) bool { return !project.ReadAsCompose(svc.Spec.Labels) })
	slices.SortFunc(own, func(a, b *store.Service) int { return strings.Compare(a.Name, b.Name) })
	return own
}

func waitsForProxy(spec *swarm.ServiceSpec) bool {
	return volumegroup.AnnouncesItself(spec) && !volumegroup.ReadsSocket(spec)
}

// visibilityOf looks for the proxy of an app: a service with the socket on one of its networks, of whichever stack.
func (c *Change) visibilityOf(app *store.Service) visibility {
	watched := map[string]bool{} // nodes
	for _, n := range app.Spec.TaskTemplate.Networks {
		for _, proxy := range c.Cluster.ServicesUsing(n.Target) {
			if !volumegroup.ReadsSocket(proxy.Spec) {
				continue
			}

			group := proxy.Spec.Labels[store.LabelVolumeGroup]
			if group != "" && group == app.Spec.Labels[store.LabelVolumeGroup] && c.Target.Services[proxy.Name].Spec != nil {
				return alwaysVisible
			}
			for _, t := range forecast.TasksOf(c.Cluster, proxy.Id) {
				watched[t.NodeID] = true
			}
		}
	}
	if len(watched) == 0 {
		return alwaysVisible
	}

	for _, t := range forecast.TasksOf(c.Cluster, app.Id) {
		if !watched[t.NodeID] {
			return hiddenFromProxy
		}
	}
	return visibleByChance
}

// runsOnlyOnManagers reports whether the role in a service's constraints keeps it off workers. Its socket then has the API of the
// whole cluster, which is what such a service reads.
func runsOnlyOnManagers(spec *swarm.ServiceSpec) bool {
	return slices.ContainsFunc(sortedConstraints(spec), func(text string) bool {
		constraint, err := scheduler.ParseConstraint(text)
		return err == nil && constraint.Attribute == "node.role" && !constraint.Matches(&scheduler.Node{Role: string(swarm.NodeRoleWorker)})
	})
}
