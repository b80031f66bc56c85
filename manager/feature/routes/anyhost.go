package routes

import (
	"skein/manager/api/route"
)

// Agreed has the domains for which a node has a client, no certificate, and the app's consent. It is for one receiver.
func (p *Proxies) Agreed() <-chan string { return p.agreed }

// Visited has the hosts of routes for which a node has had a handshake and no valid certificate. It is for one receiver.
func (p *Proxies) Visited() <-chan string { return p.visited }

// passOn drops what finds no room: nodes repeat it.
func passOn(domains []string, to chan<- string) {
	for _, name := range domains[:min(len(domains), route.MaxReportedDomains)] {
		if route.IsDomain(name) {
			select {
			case to <- name:
			default:
			}
		}
	}
}
