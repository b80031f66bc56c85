package diagnose

import (
	"net/netip"

	"skein/manager/api/checkup"
)

// tailscaleRange is what Tailscale's firewall rules drop, unless it arrives on Tailscale's own device.
var tailscaleRange = netip.MustParsePrefix("100.64.0.0/10")

// checkTailscale gives only advice, because the report does not say whether those rules are in force.
func checkTailscale(host string, m *checkup.Member) []Finding {
	if m.TailscaleDevice == "" || !m.MeshPool.Overlaps(tailscaleRange) {
		return nil
	}

	fix := run("tailscale set --netfilter-mode=off").On(host).
		WithNote("The mesh's range cannot be changed. This removes all of Tailscale's firewall rules, so your own firewall must admit %s and drop that range on public devices.", m.TailscaleDevice).
		WithNote("A subnet router or exit node needs those rules: move it to a machine outside the cluster. This advice stays while Tailscale is connected.")
	const cause = "Tailscale (%s) and the routing mesh both use %s: unless Tailscale's firewall rules are off, requests to routes and published ports fail"
	return []Finding{advice("tailscale", fix, cause, m.TailscaleDevice, m.MeshPool)}
}
