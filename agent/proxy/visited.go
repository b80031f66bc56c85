package proxy

import (
	"slices"
	"sync"

	"skein/manager/api/route"
)

// visitedHosts are the hosts of routes that have had a TLS handshake without a valid certificate since the last report.
// They tell the leader that a host's DNS record may point here by now.
type visitedHosts struct {
	proxy *Proxy

	mu    sync.Mutex
	hosts []string
}

// add ignores hosts that no route names, since strangers choose the server names.
func (v *visitedHosts) add(host string) {
	if len(v.proxy.table.Load().hosts[host]) == 0 {
		return
	}

	v.mu.Lock()
	defer v.mu.Unlock()

	if len(v.hosts) < route.MaxReportedDomains && !slices.Contains(v.hosts, host) {
		v.hosts = append(v.hosts, host)
		wake(v.proxy.activity)
	}
}

// take returns the hosts, and begins anew.
func (v *visitedHosts) take() []string {
	v.mu.Lock()
	defer v.mu.Unlock()

	hosts := v.hosts
	v.hosts = nil
	return hosts
}
