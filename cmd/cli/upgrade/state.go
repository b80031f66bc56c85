package upgrade

import (
	"cmp"
	"context"
	"net"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/memberset"
	"skein/manager/api/printable"
)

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

// Snapshot is what a manager tells about its cluster.
type Snapshot struct {
	Swarm    swarm.Swarm
	Nodes    []swarm.Node
	Services []swarm.Service // with their status
	Levels   Levels
	Sets     []memberset.Set
}

// Levels has the cluster's feature level, and when it rises. It is empty if the managers are too old to say.
type Levels struct {
	Level   uint32
	RisesAt time.Time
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
	for _, n := range snapshot.Nodes {
		s.nodes = append(s.nodes, nodeOf(n))
	}
	for _, v := range snapshot.Services {
		if v.ServiceStatus != nil && v.Spec.Mode.ReplicatedJob == nil && v.Spec.Mode.GlobalJob == nil {
			s.services[v.Spec.Name] = *v.ServiceStatus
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
