package apps

import (
	"skein/manager/api"
	"skein/manager/api/health"
	"skein/manager/api/relayed"
)

// relays raises one condition for all pairs of nodes, since one firewall rule is the cause of many.
func (f *findings) relays(view LeaderView) {
	c := ofCluster(health.Relayed)
	if len(view.Relayed) > 0 {
		f.raise(c, "%s: open UDP port %d between the nodes", relayed.Describe(view.Relayed), api.CryptPort)
	} else if view.RelaysUnsettled {
		f.doubt(c)
	}
}
