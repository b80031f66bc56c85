package daemon

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"skein/agent/api/dockerapi"
)

// listenAgain is how soon a manager tries a port again that another program has.
const listenAgain = 5 * time.Second

// apiAddr returns where this node is to take users' certificates, or "".
func (d *daemon) apiAddr() string {
	if port := d.cluster.APIPort(); port != 0 && d.cfg.APIAddr == "" {
		return fmt.Sprintf(":%d", port)
	}
	return d.cfg.APIAddr
}

// serveTCP serves users at --api-addr, or else at the cluster's api.port. The flag wins, because it may keep the API to one address.
func (d *daemon) serveTCP(ctx context.Context) error {
	if d.cfg.APIAddr == "" {
		d.followAPIPort(ctx)
		return nil
	}
	l, err := net.Listen("tcp", d.cfg.APIAddr)
	if err != nil {
		return fmt.Errorf("--api-addr: %w", err)
	}
	return d.serveUsers(ctx, l, func(*tls.ClientHelloInfo) []string { return d.cfg.APINames })
}

// followAPIPort serves the cluster's api.port whenever it is set and this node is a manager.
func (d *daemon) followAPIPort(ctx context.Context) {
	for ctx.Err() == nil {
		port := d.cluster.APIPort()
		whileSame, cancel := context.WithCancel(ctx)
		go func() {
			defer cancel()
			d.cluster.AwaitOtherAPIPort(ctx, port)
		}()
		for port != 0 && whileSame.Err() == nil {
			// A setting of the whole cluster must not end a daemon, so a failure is only a warning.
			if err := d.serveAPIPort(whileSame, port); err != nil {
				d.apiPortWarning.Store(new(fmt.Sprintf("WARNING: api.port is not served on this manager: %v: free the port, or set another", err)))
			}
			select {
			case <-whileSame.Done():
			case <-time.After(listenAgain):
			}
		}
		<-whileSame.Done()
		d.apiPortWarning.Store(nil)
	}
}

func (d *daemon) apiPortWarnings() []string {
	if warning := d.apiPortWarning.Load(); warning != nil {
		return []string{*warning}
	}
	return nil
}

// serveAPIPort opens the host's firewall only while it has the port, so that it exposes no other program.
func (d *daemon) serveAPIPort(ctx context.Context, port uint16) error {
	l, err := net.Listen("tcp", fmt.Sprintf(":%d", port))
	if err != nil {
		return err
	}
	d.apiPortWarning.Store(nil)
	d.log.Info("serving users with client certificates", "port", port)
	d.openInFirewall(port)
	defer d.openInFirewall(0)
	return d.serveUsers(ctx, l, dialledName)
}

// openInFirewall only logs a failure: the network's driver tries again with each comparison, and "skein net check" shows what is missing.
func (d *daemon) openInFirewall(port uint16) {
	if err := d.network.Driver.OpenPort(port); err != nil {
		d.log.Error("cannot update the host firewall for api.port", "err", err)
	}
}

// dialledName lets a manager answer under any DNS name that leads to it. The authority signs for this cluster's managers alone, so its
// signature is what a client relies on, and the certificate's key never leaves the manager.
func dialledName(hello *tls.ClientHelloInfo) []string {
	if hello.ServerName == "" {
		return nil
	}
	return []string{hello.ServerName}
}

func (d *daemon) serveUsers(ctx context.Context, l net.Listener, furtherNames func(*tls.ClientHelloInfo) []string) error {
	l, handler := d.gateway.Remote(l, func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		return d.cluster.APICertificate(d.cfg.Hostname, hello.Conn.LocalAddr(), furtherNames(hello))
	})
	return dockerapi.Serve(ctx, l, d.monitor.observe(handler), d.log.With("component", "api"))
}
