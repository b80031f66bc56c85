package upgrade

import (
	"cmp"
	"context"
	"net"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/memberset"
	"skein/manager/api/printable"
)

// state is the cluster at one moment.
type state struct {
	nodes    []node
	services map[string]swarm.ServiceStatus // by name, without jobs
	level    uint32
	sets     []memberset.Set
	risesAt  time.Time
	autolock bool
}

type node struct {
	ID, Name, Address, Arch, Version string
	Manager, Leader                  bool
	// Problem is why it is not healthy, as "down".
	Problem string `json:",omitempty"`

	// level is the highest feature level that it knows. It is 0 for a worker that is not behind the leader.
	level uint32
	// held marks a worker that the managers hold because it is too old. That is no Problem: it serves, and the upgrade is its cure.
	held bool
}

func (n node) role() string {
	if n.Manager {
		return "manager"
	}
	return "worker"
}

// Snapshot is what a manager tells about its cluster.
type Snapshot struct {
	Swarm    swarm.Swarm
	Nodes    []swarm.Node
	Services []swarm.Service // with their status
	Levels   Levels
	Sets     []memberset.Set
}

// Levels is the cluster's feature level, and what its nodes know. It is empty for the first release, which cannot say.
type Levels struct {
	Level uint32
	// Known is the highest level that all managers know, and RisesAt is when the cluster goes there.
	Known   uint32
	RisesAt time.Time
	// Nodes has the managers, and the workers that are behind the leader.
	Nodes []endpoint.NodeBuild
}

func readState(ctx context.Context, cluster Cluster) (state, error) {
	snapshot, err := cluster.Read(ctx)
	if err != nil {
		return state{}, err
	}
	s := state{
		services: map[string]swarm.ServiceStatus{},
		level:    snapshot.Levels.Level,
		risesAt:  snapshot.Levels.RisesAt,
		sets:     snapshot.Sets,
		autolock: snapshot.Swarm.Spec.EncryptionConfig.AutoLockManagers,
	}
	levelOfNode := map[string]uint32{}
	for _, build := range snapshot.Levels.Nodes {
		levelOfNode[build.NodeID] = build.Level
	}
	for _, n := range snapshot.Nodes {
		s.nodes = append(s.nodes, nodeOf(n, levelOfNode[n.ID]))
	}
	for _, v := range snapshot.Services {
		if v.ServiceStatus != nil && v.Spec.Mode.ReplicatedJob == nil && v.Spec.Mode.GlobalJob == nil {
			s.services[v.Spec.Name] = *v.ServiceStatus
		}
	}
	return s, nil
}

// nodeOf makes what a node says of itself safe to print.
func nodeOf(from swarm.Node, level uint32) node {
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

	n.level = level
	n.held = from.Status.State == swarm.NodeStateUnknown && n.isWorkerBelow(api.MinLevel)
	if from.Status.State != swarm.NodeStateReady && !n.held {
		n.Problem = string(from.Status.State)
	}
	return n
}
