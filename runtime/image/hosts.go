package image

import (
	"net/http"
	"strings"

	"github.com/containerd/containerd/v2/core/remotes/docker"
)

// atHome is what a registry itself may be asked for. Mirrors give images alone.
const atHome = docker.HostCapabilityPull | docker.HostCapabilityResolve | docker.HostCapabilityPush | docker.HostCapabilityReferrers

// endpoints are where the registry ns is served: its mirrors, then home, the host itself.
func (w *web) endpoints(ns, home string) ([]docker.RegistryHost, error) {
	var hosts []docker.RegistryHost
	for _, m := range w.mirrors[ns] {
		u, err := mirrorURL(m)
		if err != nil {
			return nil, err
		}
		hosts = append(hosts, docker.RegistryHost{Host: u.Host, Scheme: u.Scheme, Path: strings.TrimSuffix(u.Path, "/") + "/v2",
			Capabilities: docker.HostCapabilityPull | docker.HostCapabilityResolve})
	}
	return append(hosts, docker.RegistryHost{Host: home, Scheme: "https", Path: "/v2",
		Capabilities: atHome}), nil
}

// registryHosts implements docker.RegistryHosts for clients that bring their own credentials.
func (w *web) registryHosts(ns string) ([]docker.RegistryHost, error) {
	home := registryHost(ns)
	hosts, err := w.endpoints(ns, home)
	if err != nil {
		return nil, err
	}
	trip := hostsTrip{w: w, hosts: map[string]bool{}, home: home}
	for _, h := range hosts {
		trip.hosts[h.Host] = true
		if isLocal(h.Host) {
			trip.home = h.Host // a registry on this machine may have its token server here too
		}
	}
	for i := range hosts {
		hosts[i].Client = &http.Client{Transport: trip}
	}
	return hosts, nil
}

// hostsTrip serves a client that asks token servers by the same http.Client as the registry: what goes elsewhere without a redirect is
// such a request.
type hostsTrip struct {
	w     *web
	hosts map[string]bool
	home  string
}

// RoundTrip implements http.RoundTripper.
func (t hostsTrip) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Response == nil && !t.hosts[r.URL.Host] {
		return tokenTrip{t.w, t.home}.RoundTrip(r)
	}
	return t.w.RoundTrip(r)
}
