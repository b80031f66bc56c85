package daemon

import (
	"context"
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"google.golang.org/grpc"

	"skein/agent"
	"skein/agent/api/dockerapi"
	"skein/agent/api/gateway"
	"skein/agent/conditions"
	"skein/agent/engine"
	"skein/agent/engine/machine"
	"skein/agent/engine/tasks"
	"skein/agent/engine/taskusage"
	"skein/agent/images/share"
	"skein/agent/proxy"
	"skein/cmd/daemon/member"
	"skein/manager/api"
	"skein/manager/api/backuppb"
	"skein/manager/api/logspb"
	"skein/manager/api/requestspb"
	"skein/manager/api/usagepb"
	"skein/manager/api/volumepb"
	"skein/runtime"
)

// newMember gives the membership what it needs of the node's parts.
func (d *daemon) newMember() *member.Member {
	cfg := member.Config{
		Hostname: d.cfg.Hostname, ListenAddr: d.cfg.ListenAddr, AdvertiseAddr: d.cfg.AdvertiseAddr, DataPathAddr: d.cfg.DataPathAddr,
		Reserve: d.cfg.reserve, ResticDir: d.cfg.resticDir(), ACME: d.cfg.acme(), Events: d.engine.Bus.ClusterEvent, Logger: d.log,
		AskRegistry: d.login().Has, OpenPacked: d.openPacked,
	}
	return member.New(cfg, d.cluster, member.Node{
		Tasks:      d.tasks,
		Containers: taskContainers{d.supervisor, d.engine},
		Network:    clusterNetworks{d.network, d.engine, d.tasks, d.proxy},
		Host:       d.network,
		Proxy:      d.proxy,
		Services:   d,
		Conditions: d.conditions,
		LeaseStuck: d.engine.Leases.Stuck,
	})
}

// taskContainers implements member.Containers.
type taskContainers struct {
	runtime.Supervisor
	engine *engine.Engine
}

func (t taskContainers) Started(task string) bool {
	c := t.engine.TaskContainer(task)
	if c == nil {
		return false
	}
	r, _, _ := c.Watch()
	return r.State.Active()
}

func (t taskContainers) HasVolume(ctx context.Context, id string) (bool, error) {
	c, err := t.engine.API().ContainerInspect(ctx, id, false)
	return slices.ContainsFunc(c.Mounts, func(p container.MountPoint) bool { return p.Type == mount.TypeVolume }), err
}

// clusterNetworks implements member.Network.
type clusterNetworks struct {
	machine.Network
	engine *engine.Engine
	tasks  *tasks.Executor
	proxy  *proxy.Proxy
}

func (n clusterNetworks) Tables() agent.Network { return n.tasks.Following(n.proxy) }

func (n clusterNetworks) Surviving() (agent.Network, bool) {
	return n.engine.Networks, n.Driver.HasMesh()
}

func (n clusterNetworks) Detach(ctx context.Context) error {
	return n.engine.Networks.LeaveNetworks(ctx)
}

func (n clusterNetworks) Remove(ctx context.Context) error {
	if err := n.Driver.Leave(ctx); err != nil {
		return err
	}
	n.engine.Attachments.NoteTables(agent.Tables{}) // or the cluster's networks stay in this node's list
	return nil
}

// Register implements member.Services.
func (d *daemon) Register(s grpc.ServiceRegistrar, called func(*api.ManagersCall) error, ended func(context.Context, []string) error) {
	srv := agent.NewServer(logSource{d.tasks}, d.network)
	srv.Called, srv.Volumes, srv.Pull = called, d.engine.Volumes, d.images.PullAhead
	srv.Ended = ended
	api.RegisterAgentServer(s, srv)
	volumepb.RegisterNodeVolumesServer(s, d.engine.Volumes.Sync)
	backuppb.RegisterNodeBackupsServer(s, d.backups)
	volumepb.RegisterNodeStandbysServer(s, d.standbys)
	volumepb.RegisterNodeLeasesServer(s, d.leases)
	volumepb.RegisterNodeDriversServer(s, d.csi)
	logspb.RegisterLogsServer(s, d.logs)
	requestspb.RegisterRequestsServer(s, d.proxy.Requests())

	usage := taskusage.New(d.engine, d.cfg.StateDir, d.network.Driver.FailedLookups)
	usage.Memory = func() (int64, int64) { return conditions.AvailableMemory(d.cfg.CgroupParent) }
	usagepb.RegisterUsageServer(s, usage)
}

// Parts implements member.Services.
func (d *daemon) Parts(l member.Links) map[string]func(context.Context) error {
	copies := share.Copies{Store: d.images, Host: d.registry.Host(), Off: d.cfg.NoCopies, Log: d.log}
	d.csi.Join(l.CSI)
	d.standbys.Join(member.Client(l.DialNode, volumepb.NewNodeStandbysClient))
	return map[string]func(context.Context) error{
		"leases of volumes":       func(ctx context.Context) error { return d.engine.Leases.Run(ctx, l.Leases) },
		"images":                  func(ctx context.Context) error { return d.share.Serve(ctx, l.Images) },
		"reports of images":       d.share.Run,
		"copies of pushed images": func(ctx context.Context) error { return copies.Run(ctx, l.ImageNames) },
		"registry":                func(ctx context.Context) error { return d.registry.ServeCluster(ctx, l.Registry) },
		"volumes":                 func(ctx context.Context) error { return d.engine.Volumes.Sync.Run(ctx, l.Volumes) },
		"relayed API requests": func(ctx context.Context) error {
			peers, handler := d.gateway.Peers(l.API)
			return dockerapi.Serve(ctx, peers, gateway.WithPage(handler, d.newPage()), d.log.With("component", "api"))
		},
	}
}

// Connected implements member.Services.
func (d *daemon) Connected() {
	d.engine.Attachments.Resync()
	d.share.Connected()
	d.engine.Volumes.Sync.Connected()
	d.engine.Leases.Connected()
}

// Left implements member.Services.
func (d *daemon) Left(ctx context.Context) error { return d.engine.Leases.Forget(ctx) }

// SetRegistryTokens implements member.Services.
func (d *daemon) SetRegistryTokens(list []*api.RegistryToken) { d.registry.SetClusterTokens(list) }
