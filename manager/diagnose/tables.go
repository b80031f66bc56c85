package diagnose

import (
	"maps"
	"regexp"
	"slices"
)

var tableLimit = regexp.MustCompile(`^net\.(netfilter\.nf_conntrack_(max|buckets)|ipv[46]\.neigh\.default\.gc_thresh[23])$`)

// checkTables looks at the kernel's tables of connections and neighbours.
func (r report) checkTables(host string) (found []Finding) {
	const dropped = "without one, new connections are dropped"
	double := run("sysctl -w net.netfilter.nf_conntrack_max={}", 2*r.Conntrack.Total).On(host)
	if u := r.Conntrack; u.Below(fullPercent) {
		found = append(found, problem("conntrack", double, "%d of %d conntrack entries are free: %s", u.Free, u.Total, dropped))
	} else if u := r.RouterConntrack; u.Below(fullPercent) {
		found = append(found, advice("conntrack", double, "%d of %d conntrack entries are free in the router of an overlay network: %s", u.Free, u.Total, dropped))
	}

	for _, name := range slices.Sorted(maps.Keys(r.LowLimits)) {
		// The name comes from another node, and becomes part of a command.
		if !tableLimit.MatchString(name) {
			continue
		}
		fix := run("sysctl -w {}={}", name, r.LowLimits[name]).On(host).WithNote("If the node runs in a container, run that on its host. A file in /etc/sysctl.d makes it last.")
		found = append(found, advice("kernel-limit", fix, "%s is below %d, so a busy node may drop connections", name, r.LowLimits[name]))
	}
	return found
}
