package routes

import (
	"skein/manager/api/route"
)

// Agreed has the domains for which a node has a client, no certificate, and the app's consent. It is for one receiver.
func (p *Proxies) Agreed() <-chan string { return p.agreed }

// passOn drops what finds no room: nodes repeat it.
func (p *Proxies) passOn(domains []string) {
	for _, name := range domains[:min(len(domains), route.MaxReportedDomains)] {
		if route.IsDomain(name) {
			select {
			case p.agreed <- name:
			default:
			}
		}
	}
}
