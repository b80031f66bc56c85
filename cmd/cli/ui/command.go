// Package ui is the web page. `skein ui` serves it with the rights of whoever started that; managers serve it to the team, with the
// rights of whoever has logged in. Either way it is a client of the API. See DESIGN.md.
package ui

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/runtime/textfile"
)

//go:generate libraries/install

// Command returns `skein ui`.
func Command(c daemon.Client) *cobra.Command {
	cmd := &cobra.Command{
		Use: "ui [OPTIONS]", Short: "Serve the web UI, and print an address that logs in once", Args: cobra.NoArgs, ValidArgsFunction: cobra.NoFileCompletions,
		Long:    "Serve the web UI until interrupted, and print an address that logs in once. It has the rights of this command line.",
		Example: "  skein ui\n  skein --context prod ui\n  skein ui --listen :8443 --tls-cert cert.pem --tls-key key.pem",
	}
	addr := cmd.Flags().String("listen", "127.0.0.1:0", "Address of the page; port 0 is any free one. Other than loopback it needs TLS")
	certFile := cmd.Flags().String("tls-cert", "", "PEM file with the page's certificate; the page answers to its names only")
	keyFile := cmd.Flags().String("tls-key", "", "PEM file with the certificate's key")
	cmd.MarkFlagsRequiredTogether("tls-cert", "tls-key")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		l, cert, err := listen(*addr, *certFile, *keyFile)
		if err != nil {
			return err
		}
		defer l.Close()
		docker, err := c.Docker(cmd)
		if err != nil {
			return err
		}
		if err := c.Get(cmd, "/version", nil); err != nil {
			return err
		}
		// Later the user looks at the browser, and would miss a question.
		if err := c.CheckContext(cmd, true); err != nil {
			return err
		}

		g := newGuard(cert, func(token string) { fmt.Fprintf(cmd.OutOrStdout(), "%s/#login=%s\n", baseURL(l.Addr(), cert), token) })
		user, _ := daemon.Token(docker)
		page := newServer(docker.Client(), docker.ConfigFile(), user)
		page.publicAddress = publicAddress(c, cmd)

		ctx := cmd.Context()
		srv := &http.Server{
			Handler: page.handler(g), ReadHeaderTimeout: 10 * time.Second, IdleTimeout: 2 * time.Minute,
			BaseContext: func(net.Listener) context.Context { return ctx }, ErrorLog: log.New(cmd.ErrOrStderr(), "", 0),
		}
		defer context.AfterFunc(ctx, func() { _ = srv.Close() })()
		fmt.Fprintf(cmd.ErrOrStderr(), "Open this address within %.0f minutes. It logs in once. Ctrl-C ends the page.\n", tokenLife.Minutes())
		g.invite()
		if err := srv.Serve(l); ctx.Err() == nil {
			return err
		}
		return nil
	}
	return cmd
}

// listen returns no certificate for plain HTTP, which it allows on loopback alone.
func listen(addr, certFile, keyFile string) (net.Listener, *x509.Certificate, error) {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, nil, fmt.Errorf("invalid --listen %q: want an address and a port, such as 127.0.0.1:8080", addr)
	}
	if certFile == "" {
		if !isLoopback(host) {
			return nil, nil, fmt.Errorf("--listen %s is open to other machines: add --tls-cert and --tls-key, or listen on 127.0.0.1 and use ssh -L", addr)
		}
		l, err := net.Listen("tcp", addr)
		return l, nil, err
	}
	pair, err := textfile.LoadKeyPair(certFile, keyFile)
	if err != nil {
		return nil, nil, fmt.Errorf("read certificate %s and key %s, as PEM: %w", certFile, keyFile, err)
	}
	if len(pair.Leaf.DNSNames)+len(pair.Leaf.IPAddresses) == 0 {
		return nil, nil, fmt.Errorf("certificate %s names no host: make one with a subjectAltName", certFile)
	}
	l, err := tls.Listen("tcp", addr, &tls.Config{Certificates: []tls.Certificate{pair}})
	return l, pair.Leaf, err
}

func isLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// baseURL names a host that the certificate has. A wildcard is left for the user to fill in.
func baseURL(addr net.Addr, cert *x509.Certificate) string {
	if cert == nil {
		return "http://" + addr.String()
	}
	host, port, _ := net.SplitHostPort(addr.String())
	if cert.VerifyHostname(host) != nil {
		names := slices.Clone(cert.DNSNames)
		for _, ip := range cert.IPAddresses {
			names = append(names, ip.String())
		}
		host = names[max(0, slices.IndexFunc(names, func(name string) bool { return !strings.HasPrefix(name, "*") }))]
	}
	return "https://" + net.JoinHostPort(host, port)
}
