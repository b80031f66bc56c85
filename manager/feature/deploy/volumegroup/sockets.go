package volumegroup

import (
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// This file is about reverse proxies that find containers through docker.sock. The socket lists those of one node only.

const DockerSocket = "/var/run/docker.sock"

func ReadsSocket(spec *swarm.ServiceSpec) bool {
	return slices.ContainsFunc(ledger.BindsOf(spec), func(m mount.Mount) bool { return path.Base(m.Source) == path.Base(DockerSocket) })
}

// AnnouncesItself reports whether the containers of a service ask Traefik, caddy-docker-proxy or nginx-proxy for requests.
func AnnouncesItself(spec *swarm.ServiceSpec) bool {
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
	users := slices.DeleteFunc(slices.Clone(specs), func(s *swarm.ServiceSpec) bool { return !mayJoin(s) || !ReadsSocket(s) && !AnnouncesItself(s) })
	if len(users) < 2 || !slices.ContainsFunc(users, ReadsSocket) || !slices.ContainsFunc(users, AnnouncesItself) {
		return
	}
	hasAll := func(g Group) bool {
		return !slices.ContainsFunc(users, func(s *swarm.ServiceSpec) bool { return !slices.Contains(g.Members, s) })
	}
	if slices.ContainsFunc(Find(maps.Clone(shared)), hasAll) {
		return
	}
	withSocket := maps.Clone(shared)
	withSocket[DockerSocket] = users
	groups := Find(withSocket)
	joined := groups[slices.IndexFunc(groups, hasAll)]
	deployedGroups := map[string]bool{}
	for _, s := range joined.Members {
		if have := tx.ServiceByName(s.Name); have != nil {
			deployedGroups[have.Spec.Labels[store.LabelVolumeGroup]] = true
		}
	}
	nodes, _ := joined.deployed(tx)
	runsApart := len(deployedGroups) > 1 || deployedGroups[""] || len(nodes) > 1
	if !runsApart && joined.WantedApart() == "" && joined.chosenName() == "" {
		shared[DockerSocket] = users
	}
}
