package upgrade

import (
	"cmp"
	"context"
	"net"
	"slices"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/manager/api/endpoint"
	"skein/manager/api/memberset"
	"skein/manager/api/printable"
)

// readTimeout is needed since the socket of a daemon that restarts stays open, and nobody answers there.
const readTimeout = 20 * time.Second

// state is the cluster at one moment.
type state struct {
	nodes    []node
	services map[string]swarm.ServiceStatus // by name, without jobs
	level    uint32                         // 0: the managers are too old to say
	sets     []memberset.Set
	risesAt  time.Time
	autolock bool
}

type node struct {
	ID, Name, Address, Arch, Version string
	Manager, Leader                  bool
	// Problem is why it is not healthy, as "down".
	Problem string `json:",omitempty"`
}

func (n node) role() string {
	if n.Manager {
		return "manager"
	}
	return "worker"
}

func readState(c daemon.Client, cmd *cobra.Command) (state, error) {
	defer cmd.SetContext(cmd.Context())
	ctx, cancel := context.WithTimeout(cmd.Context(), readTimeout)
	defer cancel()
	cmd.SetContext(ctx)

	var (
		nodes    []swarm.Node
		services []swarm.Service
		cluster  swarm.Swarm
		levels   struct {
			Level   uint32
			RisesAt time.Time
		}
	)
	for path, into := range map[string]any{"/nodes": &nodes, "/services?status=true": &services, "/swarm": &cluster} {
		if err := c.Get(cmd, path, into); err != nil {
			return state{}, err
		}
	}
	if err := c.Get(cmd, "/skein/upgrade", &levels); err != nil && !errdefs.IsNotFound(err) && !errdefs.IsNotImplemented(err) {
		return state{}, err
	}
	s := state{services: map[string]swarm.ServiceStatus{}, level: levels.Level, risesAt: levels.RisesAt, autolock: cluster.Spec.EncryptionConfig.AutoLockManagers}
	for _, n := range nodes {
		s.nodes = append(s.nodes, nodeOf(n))
	}
	for _, v := range services {
		if v.ServiceStatus != nil && v.Spec.Mode.ReplicatedJob == nil && v.Spec.Mode.GlobalJob == nil {
			s.services[v.Spec.Name] = *v.ServiceStatus
		}
	}
	if slices.ContainsFunc(services, func(v swarm.Service) bool { return v.Spec.Labels[memberset.Label] != "" }) {
		if err := c.Get(cmd, endpoint.ListMemberSets.Path, &s.sets); err != nil {
			return state{}, err
		}
	}
	return s, nil
}

// nodeOf makes what a node says of itself safe to print.
func nodeOf(from swarm.Node) node {
	d := from.Description
	arch := cmp.Or(map[string]string{"x86_64": "amd64", "aarch64": "arm64"}[d.Platform.Architecture], d.Platform.Architecture)
	n := node{ID: from.ID, Name: printable.Line(d.Hostname), Address: from.Status.Addr, Arch: printable.Line(arch), Version: printable.Line(d.Engine.EngineVersion)}
	if m := from.ManagerStatus; m != nil {
		n.Manager, n.Leader = true, m.Leader
		if host, _, err := net.SplitHostPort(m.Addr); err == nil && net.ParseIP(host) != nil {
			n.Address = host
		}
		if m.Reachability != swarm.ReachabilityReachable {
			n.Problem = "unreachable"
		}
	}
	if n.Manager != (from.Spec.Role == swarm.NodeRoleManager) {
		n.Problem = "changing its role"
	}
	if from.Status.State != swarm.NodeStateReady {
		n.Problem = string(from.Status.State)
	}
	return n
}
