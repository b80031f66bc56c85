package daemon

import (
	"context"
	"net"
	"slices"

	"golang.org/x/sync/errgroup"

	"skein/agent/api/dockerapi"
	"skein/agent/api/gateway"
	"skein/agent/api/skeinapi"
	"skein/agent/engine/machine"
	"skein/agent/images"
	"skein/agent/images/share"
	"skein/cmd/daemon/member"
	"skein/manager/api/checkup"
	"skein/manager/api/endpoint"
	"skein/manager/diagnose"
)

// newGateway makes this node's API, Docker's routes and Skein's own, and puts the gateway in front of it.
func (d *daemon) newGateway() *gateway.Gateway {
	log := d.log.With("component", "api")
	login := d.login()
	named := d.share.Named(login, share.History{LocalTag: d.images.LocalTag, Control: d.cluster.Control})
	verifying := d.share.Verifying(d.member, images.Origin{Login: login, Store: d.store})
	docker := dockerapi.New(dockerapi.Config{
		Containers:      d.engine.API(),
		Limits:          d.engine.API(),
		System:          d.engine.API(),
		Networks:        d.engine.Networks,
		Archives:        d.engine.Archives,
		Volumes:         d.engine.Volumes,
		ClusterVolumes:  member.ClusterVolumes{Cluster: d.cluster},
		Images:          share.WorkerPull{Images: named, Host: d.registry.Host(), Managers: d.registry.Managers},
		ImageMaker:      d.images,
		Registries:      d.images,
		Builder:         d.builder,
		RegistryProblem: d.registry.Problem,
		Swarm:           verifying,
		LogHider:        d.cluster.LogHider,
		WhoIs:           d.cluster.WhoIs,
		Warnings:        d.warnings,
		Version:         d.version,
		Logger:          log,
	})
	own := skeinapi.New(skeinapi.Config{
		Swarm:      verifying,
		Member:     d.member,
		Mover:      d.cluster,
		Volumes:    d.engine.Volumes,
		OpenVolume: d.engine.Volumes.OpenVolume,
		Images:     d.share.Fleet(named, d.member, d.cluster.RegistryAuth),
		ImageNeeds: d.images.Needs,
		Registries: d.images,
		Registry:   d.registry,
		Version:    d.version,
		Logger:     log,
	}, endpoint.Bind(endpoint.Why, d.why), endpoint.Bind(endpoint.Doctor, doctor),
		endpoint.Bind(endpoint.KeepFiles, d.keepFiles), endpoint.Bind(endpoint.UploadFiles, d.uploadFiles))
	self := machine.Checkup{
		StateDir: d.cfg.StateDir, RunDir: d.cfg.RunDir, Reserve: d.cfg.reserve, Engine: d.engine.API(), Network: d.network.Driver, Cluster: d.cluster,
		Conditions: d.conditions.Current, Warnings: d.setupWarnings, MemoryUsers: d.engine.Memory.Users, RollbackBytes: d.images.RollbackBytes,
	}
	return gateway.New(gateway.Config{
		API: docker, Handlers: own, Audit: d.logs, NameOf: d.objectName, Version: d.version,
		Hostname: d.cfg.Hostname, Emit: d.engine.Bus.ClusterEvent, ExecAuthor: d.engine.API().ExecAuthor, TaskOf: d.engine.API().TaskOf,
		CheckVolumes: d.engine.Volumes.CheckStack, VerifyImage: verifying.Verify, Checkup: self.Answer, Examine: self.Examine,
		DialContainer: machine.Inspect(d.engine.API().ContainerInspect).Dial,
		Cluster:       d.cluster.ForGateway,
		APIAddr:       d.apiAddr,
	})
}

func (d *daemon) why(ctx context.Context, r skeinapi.Request) (checkup.Answer, error) {
	ways := &diagnose.Ways{Dial: new(net.Dialer).DialContext, Inside: d.proxy.TestTransport}
	return diagnose.Why(ctx, diagnose.Through(r.Caller), ways, r.Query.Get("name"))
}

func doctor(ctx context.Context, r skeinapi.Request) (checkup.Examination, error) {
	return diagnose.Doctor(ctx, diagnose.Through(r.Caller), r.Query.Get("offline") == "true", r.Query.Get("bundle") == "true")
}

// serveAPI serves the sockets, and TCP if an admin has asked for it.
func (d *daemon) serveAPI(ctx context.Context, socket net.Listener) error {
	log := d.log.With("component", "api")
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		return dockerapi.Serve(ctx, socket, d.monitor.OnSocket(d.monitor.observe(d.gateway.Socket())), log)
	})
	g.Go(func() error { d.monitor.run(ctx); return nil })
	g.Go(func() error { return d.serveSessions(ctx) })
	g.Go(func() error { return d.serveTCP(ctx) })
	return g.Wait()
}

// warnings are what "docker info" says is wrong with the node.
func (d *daemon) warnings() []string {
	list := slices.Concat(images.DamagedStores(d.cfg.imagesDir()), d.monitor.warnings(), d.setupWarnings())
	for _, c := range d.conditions.Current() {
		list = append(list, "WARNING: this node is unfit: "+c.Detail)
	}
	return list
}

// setupWarnings are those of the warnings that "skein doctor" has no check of its own for.
func (d *daemon) setupWarnings() []string {
	return slices.Concat(d.fileSystemWarnings(), d.apiPortWarnings(), d.supervisorWarnings())
}
