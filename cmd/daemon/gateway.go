package daemon

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"net/http"

	"golang.org/x/sync/errgroup"

	"skein/agent/dockerapi"
	"skein/agent/engine/listeners"
	"skein/agent/engine/machine"
	"skein/agent/gateway"
	"skein/agent/images/share"
	"skein/agent/volumes/browse"
)

// newGateway puts the gateway in front of this node's API.
func (d *daemon) newGateway(handler http.Handler, images share.Verifying) *gateway.Gateway {
	handler = browse.Handler(handler, d.engine.Volumes.OpenVolume)
	checkup := machine.Checkup{
		StateDir: d.cfg.StateDir, RunDir: d.cfg.RunDir, Reserve: d.cfg.reserve, Engine: d.engine.API(), Network: d.network.Driver, Cluster: d.cluster,
	}
	return gateway.New(gateway.Config{
		Audit: d.logs, NameOf: d.objectName,
		API: handler, Hostname: d.cfg.Hostname, Emit: d.engine.Bus.ClusterEvent, ExecAuthor: d.engine.API().ExecAuthor, TaskOf: d.engine.API().TaskOf,
		CheckVolumes: d.engine.Volumes.CheckStack, VerifyImage: images.Verify, Checkup: checkup.Answer,
		DialContainer: listeners.Inspect(d.engine.API().ContainerInspect).Dial,
		Cluster:       d.cluster.ForGateway,
	})
}

// serveAPI serves the socket, and --api-addr if there is one.
func (d *daemon) serveAPI(ctx context.Context, socket net.Listener) error {
	log := d.log.With("component", "api")
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		return dockerapi.Serve(ctx, socket, d.monitor.OnSocket(d.monitor.observe(d.gateway.Socket())), log)
	})
	g.Go(func() error { d.monitor.run(ctx); return nil })
	if d.cfg.APIAddr != "" {
		g.Go(func() error {
			l, err := net.Listen("tcp", d.cfg.APIAddr)
			if err != nil {
				return fmt.Errorf("--api-addr: %w", err)
			}
			l, handler := d.gateway.Remote(l, func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
				return d.cluster.APICertificate(d.cfg.Hostname, hello.Conn.LocalAddr(), d.cfg.APINames)
			})
			return dockerapi.Serve(ctx, l, d.monitor.observe(handler), log)
		})
	}
	return g.Wait()
}
