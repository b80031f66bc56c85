package deploy

import (
	"context"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/feature/deploy/forecast"
	"skein/manager/store"
	"skein/scheduler"
)

// This file is about reverse proxies that find containers through docker.sock. The socket lists those of one node only.

const dockerSocket = "/var/run/docker.sock"

func readsSocket(spec *swarm.ServiceSpec) bool {
	return slices.ContainsFunc(bindsOf(spec), func(m mount.Mount) bool { return path.Base(m.Source) == path.Base(dockerSocket) })
}

// announcesItself reports whether the containers of a service ask Traefik, caddy-docker-proxy or nginx-proxy for requests.
func announcesItself(spec *swarm.ServiceSpec) bool {
	c := spec.TaskTemplate.ContainerSpec
	for key := range c.Labels {
		if strings.HasPrefix(key, "traefik.") && c.Labels["traefik.enable"] != "false" || key == "caddy" || strings.HasPrefix(key, "caddy_") {
			return true
		}
	}
	return slices.ContainsFunc(c.Env, func(v string) bool { return strings.HasPrefix(v, "VIRTUAL_HOST=") })
}

// shareSocket adds the socket to what services share, so that a proxy and its apps become one group. It leaves them alone where that
// would move a running service, or break up a group that shares data.
func shareSocket(tx store.ReadTx, specs []*swarm.ServiceSpec, shared map[string][]*swarm.ServiceSpec) {
	users := slices.DeleteFunc(slices.Clone(specs), func(s *swarm.ServiceSpec) bool { return !mayJoin(s) || !readsSocket(s) && !announcesItself(s) })
	if len(users) < 2 || !slices.ContainsFunc(users, readsSocket) || !slices.ContainsFunc(users, announcesItself) {
		return
	}
	hasAll := func(g group) bool {
		return !slices.ContainsFunc(users, func(s *swarm.ServiceSpec) bool { return !slices.Contains(g.members, s) })
	}
	if slices.ContainsFunc(find(maps.Clone(shared)), hasAll) {
		return
	}
	withSocket := maps.Clone(shared)
	withSocket[dockerSocket] = users
	groups := find(withSocket)
	joined := groups[slices.IndexFunc(groups, hasAll)]
	deployedGroups := map[string]bool{}
	for _, s := range joined.members {
		if have := tx.ServiceByName(s.Name); have != nil {
			deployedGroups[have.Spec.Labels[store.LabelVolumeGroup]] = true
		}
	}
	nodes, _ := joined.deployed(tx)
	runsApart := len(deployedGroups) > 1 || deployedGroups[""] || len(nodes) > 1
	if !runsApart && joined.wantedApart() == "" && joined.chosenName() == "" {
		shared[dockerSocket] = users
	}
}

// warnOfSockets says which containers a service cannot find through docker.sock. The copy has all tasks by now.
func (p *planner) warnOfSockets(context.Context) error {
	p.view(func(tx store.ReadTx) {
		if len(tx.Nodes()) < 2 {
			return
		}
		own := servicesOf(tx, p.stack)
		slices.SortFunc(own, func(a, b *store.Service) int { return strings.Compare(a.Name, b.Name) })
		hasApps := slices.ContainsFunc(own, func(svc *store.Service) bool { return announcesItself(svc.Spec) })
		for _, svc := range own {
			isNew := p.before.Services[svc.Name].Spec == nil
			watches := readsSocket(svc.Spec) || slices.ContainsFunc(bindsOf(svc.Spec), sourceIs(path.Dir(dockerSocket)))
			switch {
			case !project.ReadAsCompose(svc.Spec.Labels):
			case announcesItself(svc.Spec) && !readsSocket(svc.Spec):
				p.warnIfHidden(tx, svc, isNew)
			case watches && svc.Spec.Mode.Global == nil && isNew && !hasApps && !runsOnlyOnManagers(svc.Spec):
				p.noticeAbout(project.Warns, svc.Name, `docker.sock lists only the containers of one node, named SERVICE.SLOT.TASK. To watch all nodes, set "deploy: {mode: global}"`)
			}
		}
	})
	return nil
}

// runsOnlyOnManagers reports whether the role in a service's constraints keeps it off workers. Its socket then has the API of the
// whole cluster, which is what such a service reads.
func runsOnlyOnManagers(spec *swarm.ServiceSpec) bool {
	return slices.ContainsFunc(sortedConstraints(spec), func(text string) bool {
		constraint, err := scheduler.ParseConstraint(text)
		return err == nil && constraint.Attribute == "node.role" && !constraint.Matches(&scheduler.Node{Role: string(swarm.NodeRoleWorker)})
	})
}

// warnIfHidden looks for the proxy of an app: a service with the socket on one of its networks, of whichever stack.
func (p *planner) warnIfHidden(tx store.ReadTx, app *store.Service, isNew bool) {
	watched, grouped := map[string]bool{}, false
	for _, n := range app.Spec.TaskTemplate.Networks {
		for _, proxy := range tx.ServicesUsing(n.Target) {
			if !readsSocket(proxy.Spec) {
				continue
			}
			for _, t := range forecast.TasksOf(tx, proxy.Id) {
				watched[t.NodeID] = true
			}
			group := proxy.Spec.Labels[store.LabelVolumeGroup]
			grouped = grouped || group != "" && group == app.Spec.Labels[store.LabelVolumeGroup] && p.target.Services[proxy.Name].Spec != nil
		}
	}
	hidden := false
	for _, t := range forecast.TasksOf(tx, app.Id) {
		hidden = hidden || !watched[t.NodeID]
	}
	const fix = `Constrain both to one node, or use "x-skein: {routes: ...}" instead`
	switch {
	case len(watched) == 0, grouped:
	case hidden:
		const cause = "not on the node of the proxy, which finds only the containers there through docker.sock"
		p.noticeAbout(project.Warns, app.Name, cause+". "+fix)

		// Labels may be left over from another proxy, if the app has a way of its own to get requests.
		needsProxy := !route.IsRouted(app.Spec) && len(publishedPorts(app.Spec)) == 0
		old := p.former(tx).Services[app.Name].Spec
		if needsProxy && (old == nil || !announcesItself(old)) {
			p.addRisk(project.Risk{Name: app.Name, Cause: "service " + app.Name + " would have a task that is " + cause, Fix: fix})
		}
	case isNew:
		p.noticeAbout(project.Warns, app.Name, "found by the proxy through docker.sock only while they share a node. "+fix)
	}
}
