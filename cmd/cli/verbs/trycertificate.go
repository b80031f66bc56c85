package verbs

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"path/filepath"
	"slices"
	"time"

	"github.com/docker/go-connections/tlsconfig"
	"github.com/moby/moby/api/types/system"
	"github.com/spf13/cobra"

	"skein/cmd/cli/daemon"
	"skein/cmd/cli/remote"
	"skein/manager/api/endpoint"
)

const (
	// loginWait bounds the trial of one address. A firewall that drops packets gives no other sign.
	loginWait  = 4 * time.Second
	loginAgain = 200 * time.Millisecond
)

// tryCertificate logs in with the new certificate in dir. It returns how to use it, or a warning that says what is in the way.
// listens is the manager's account.NewToken.APIAddr.
func tryCertificate(d daemon.Client, cmd *cobra.Command, dir string, listens string) string {
	if listens == "" {
		return "WARNING: the certificate does not work yet, because this manager takes no connections over TCP.\n" +
			"To open that port on all managers, and in their firewalls: skein cluster set api.port=2376"
	}
	var failures error
	for _, addr := range managerAddresses(d, cmd, listens) {
		err := logIn(cmd.Context(), dir, addr)
		if err == nil {
			return fmt.Sprintf("Logged in with the certificate from here. To use it:\n  DOCKER_HOST=tcp://%s DOCKER_TLS_VERIFY=1 DOCKER_CERT_PATH=%s", addr, dir)
		}
		failures = errors.Join(failures, fmt.Errorf("  %s: %w", addr, err))
	}
	fix := `Allow the port in your provider's firewall. "skein doctor" says whether another program has it.`
	if _, reached := errors.AsType[*tls.CertificateVerificationError](failures); reached {
		fix = "A manager behind NAT does not know its public address. Tell it with \"skein machine add USER@PUBLIC-ADDRESS\", or use a DNS name for it.\n" +
			"With --api-addr, list the name in --api-name."
	}
	return fmt.Sprintf("WARNING: the certificate is made, but a login with it failed from here:\n%v\n%s", failures, fix)
}

// managerAddresses lists where a manager that listens at an address may be reached. The host by which this command reached it comes
// first, because its address in the cluster is often a private one.
func managerAddresses(d daemon.Client, cmd *cobra.Command, listens string) (addrs []string) {
	bound, port, _ := net.SplitHostPort(listens)
	if bound != "" && !net.ParseIP(bound).IsUnspecified() {
		return []string{listens}
	}
	if docker, err := d.Docker(cmd); err == nil {
		if host := hostOfDaemon(cmd.Context(), docker.DockerEndpoint().Host); host != "" {
			addrs = append(addrs, net.JoinHostPort(host, port))
		}
	}
	var info system.Info
	if d.Get(cmd, "/info", &info) == nil {
		addrs = append(addrs, net.JoinHostPort(info.Swarm.NodeAddr, port))
	}
	if len(addrs) == 0 {
		return []string{listens}
	}
	return slices.Compact(addrs)
}

// hostOfDaemon returns the host in a daemon's address, or "" for a socket.
func hostOfDaemon(ctx context.Context, address string) string {
	u, err := url.Parse(address)
	if err != nil || u.Scheme != "ssh" && u.Scheme != "tcp" {
		return ""
	}
	if machine, err := remote.Parse(address); err == nil && u.Scheme == "ssh" {
		return machine.HostName(ctx)
	}
	return u.Hostname()
}

// logIn tries until loginWait is over, because a manager may not have applied the setting or the first certificate yet.
func logIn(ctx context.Context, dir, addr string) error {
	config, err := tlsconfig.Client(tlsconfig.Options{
		CAFile: filepath.Join(dir, "ca.pem"), CertFile: filepath.Join(dir, "cert.pem"), KeyFile: filepath.Join(dir, "key.pem"), ExclusiveRootPools: true,
	})
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, loginWait)
	defer cancel()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+addr+"/skein/whoami", nil)
	if err != nil {
		return err
	}
	transport := &http.Transport{TLSClientConfig: config, DisableKeepAlives: true}
	failure := fmt.Errorf("no answer in %s", loginWait)
	for {
		answer, err := transport.RoundTrip(request)
		switch {
		case err == nil && answer.StatusCode == http.StatusOK:
			return answer.Body.Close()
		case err == nil:
			failure = endpoint.ReadFailure(answer)
		case ctx.Err() == nil:
			failure = err
		}
		select {
		case <-ctx.Done():
			return failure
		case <-time.After(loginAgain):
		}
	}
}
