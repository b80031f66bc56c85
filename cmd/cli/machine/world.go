package machine

import (
	"context"
	"net/netip"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/remote"
	"skein/manager/api/backup"
	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/api/volume"
)

// world is everything outside the planner: the machines, their daemons, the context and the user.
// It decides nothing and checks no identity, so tests can put a simulation in its place.
// Methods may be called side by side.
type world interface {
	// shell returns whichever machine answers at a login.
	shell(login remote.Machine) shell
	// daemon returns whichever daemon answers at a login. The zero login stands for the daemon
	// that the command line names without SSH, such as a local socket.
	daemon(login remote.Machine) daemonAPI

	loadContext() (contextRecord, error)
	saveContext(contextRecord) error

	// findPackage returns the package of the release that new machines get.
	findPackage(ctx context.Context, arch, format string) (packageFile, error)
	// caller tells colleagues who runs which command.
	caller() (owner, command string)
	// ask returns the line that the user types after a prompt.
	ask(prompt string) (string, error)
}

// contextRecord is what this computer knows of the cluster that the command line selects.
type contextRecord struct {
	// name is empty if -H or the environment names a daemon. Such a record is not saved.
	name string
	// clusterID is empty in a new context, and in an older one before its first use.
	clusterID string
	// recovered tells a restored or forced copy of that cluster from the original. Empty matches any.
	recovered string
	// managers are tried in turn. A context that does not exist yet has none.
	managers []remote.Machine
	// logins are this person's own, by node ID. They win over the label machine.ssh.
	logins map[string]remote.Machine
	// nodes are set for saving: the stored context has the managers' names and IDs too.
	nodes []swarm.Node
}

// packageFile is a package on this computer.
type packageFile struct{ path, sum, format, version string }

// identity says who answers at a login.
type identity struct {
	// machineID tells installed systems apart, also outside any cluster. Only a shell knows it.
	machineID string
	// nodeID is empty if the machine is in no cluster.
	nodeID string

	// Only a running daemon knows the rest, and only a manager knows the cluster's ID.
	clusterID string
	recovered string
	manages   bool
	address   netip.Addr
}

// shell is root's access to a machine. Each action can be repeated.
type shell interface {
	// keepLogin returns a context whose calls to this machine and its daemon share one SSH login, and fail if that is lost.
	keepLogin(ctx context.Context) (context.Context, error)
	// identify finds the node's ID also while its daemon is stopped, or else fails with errDaemonSilent.
	identify(ctx context.Context) (identity, error)
	facts(ctx context.Context) (facts, error)
	// resolve returns the address under which this computer knows the machine, if there is one.
	resolve(ctx context.Context) netip.Addr
	// probe tries a TCP connection from the machine to each target, side by side.
	probe(ctx context.Context, targets ...netip.AddrPort) (probeResults, error)
	// silentWebPorts returns those of the ports 80 and 443 that drop this computer's packets.
	silentWebPorts(ctx context.Context, at netip.Addr) []string

	install(ctx context.Context, file packageFile) error
	installRestic(ctx context.Context) error
	start(ctx context.Context) error
	// setFirewall opens the cluster's ports to exactly these sources: addresses, or "any".
	setFirewall(ctx context.Context, sources []string) error
	// beginTrial opens the cluster's TCP ports to more sources, until endTrial or setFirewall.
	beginTrial(ctx context.Context, sources []string) error
	endTrial(ctx context.Context) error
	// advertise sets the address in the daemon's configuration, and restarts the daemon.
	advertise(ctx context.Context, address netip.Addr) error
	// reboot returns before the machine goes down.
	reboot(ctx context.Context) error
	uninstall(ctx context.Context) error
}

// daemonAPI is a machine's daemon. All but the first five methods need a manager with a quorum.
type daemonAPI interface {
	identify(ctx context.Context) (identity, error)
	// lostAddress returns nil unless the machine has lost the address that its node advertises.
	lostAddress(ctx context.Context) (*checkup.LostAddress, error)
	// found begins a cluster with these labels.
	found(ctx context.Context, address netip.Addr, labels map[string]string) error
	// join makes the machine a worker with the availability "pause".
	join(ctx context.Context, address, manager netip.Addr, token string) error
	leave(ctx context.Context) error

	// inspect returns the cluster's ID, labels and join tokens.
	inspect(ctx context.Context) (swarm.Swarm, error)
	// updateCluster stores the cluster's Spec, unless its Version is outdated.
	updateCluster(ctx context.Context, cluster swarm.Swarm) error
	// clock returns the manager's time.
	clock(ctx context.Context) (time.Time, error)
	nodes(ctx context.Context) ([]swarm.Node, error)
	// updateNode stores the node's Spec, unless its Version is outdated.
	updateNode(ctx context.Context, node swarm.Node) error
	removeNode(ctx context.Context, nodeID string, force bool) error

	// network returns the mesh's row of each node, which says how it encrypts.
	network(ctx context.Context) ([]endpoint.NetStatusRow, error)
	// tryTunnels has these nodes probe their tunnels, and fails unless all pass.
	tryTunnels(ctx context.Context, nodeIDs []string) error
	paths(ctx context.Context, nodeIDs ...string) ([]endpoint.NetPath, error)

	// services returns each service with its ServiceStatus.
	services(ctx context.Context) ([]swarm.Service, error)
	runningTasks(ctx context.Context, nodeID string) (int, error)
	// drainObstacles says which missing members of sets a drain would wait for.
	drainObstacles(ctx context.Context, nodeID string) ([]string, error)
	// dependents returns what needs a node, or the roles of the others.
	dependents(ctx context.Context, nodeID string) (endpoint.Removal, error)
	// volumes returns the volumes that have a copy on a node, or all of them if nodeID is empty.
	volumes(ctx context.Context, nodeID string) ([]volume.Volume, error)
	// volumeHistory returns the recovery points of a volume, the newest first.
	volumeHistory(ctx context.Context, name string) (volume.History, error)
	// backupTargets names the nodes of each target by host name, and removed ones by ID.
	backupTargets(ctx context.Context) ([]backup.Target, error)
	// moveObstacle returns why a volume cannot move off a node, "" if the managers know no reason.
	moveObstacle(ctx context.Context, name, nodeID string) (string, error)
	// evacuate moves the data that holds tasks off a node, and the tasks with it. See volumes.Evacuation.
	evacuate(ctx context.Context, nodeID string, force bool, destination func(volume.Volume) string, warn func(text string)) error
	drain(ctx context.Context, nodeID string) error
	moveVolume(ctx context.Context, name, fromNodeID, toNodeID string) error
}
