// This file keeps networks and published ports clear of what nodes use otherwise: their routes, and ports that other programs listen on.
//
// Nodes report both over their sessions. None of it is in the log, so it may refuse a request but never decides what an entry means.

package check

import (
	"net/netip"
	"slices"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/dispatcher"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// OptionOverlap allows a subnet to which nodes have other routes: containers of the network do not reach what is there.
const OptionOverlap = "skein.network.overlap"

// HostRoutes refuses a subnet to which a node has another route, and has ranges that nobody named keep clear of such routes.
func HostRoutes(c *store.Cluster, rec *api.NetworkRecord, subnets []netip.Prefix, hosts []dispatcher.NodeFacts) error {
	if rec.Labels[OptionOverlap] != "allow" {
		for _, p := range subnets {
			for _, f := range hosts {
				if r, err := overlapping(f, p); err == nil {
					return errkind.Conflict("network %s: subnet %s overlaps with the route to %s%s of node %s: choose another subnet, or set the label %s=allow if no container of the network has to reach what is there",
						rec.Name, p, r.Prefix, through(r), f.Hostname, OptionOverlap)
				}
			}
		}
	}
	pools := c.OverlayPools
	if len(pools) == 0 {
		pools = []string{c.OverlayPool}
	}
	for _, text := range pools {
		pool, err := netip.ParsePrefix(text)
		for _, f := range hosts {
			for _, r := range f.Routes {
				if p, e := netip.ParsePrefix(r.Prefix); err == nil && e == nil && p.Overlaps(pool) && p.Bits() > pool.Bits() && len(rec.Avoid) < maxAvoid {
					rec.Avoid = append(rec.Avoid, p.String())
				}
			}
		}
	}
	slices.Sort(rec.Avoid)
	rec.Avoid = slices.Compact(rec.Avoid)
	return nil
}

// maxAvoid bounds what a network's record keeps clear of.
const maxAvoid = 1024

// overlapping is the first route of a node that a prefix overlaps.
func overlapping(f dispatcher.NodeFacts, p netip.Prefix) (*api.FactRoute, error) {
	for _, r := range f.Routes {
		if q, err := netip.ParsePrefix(r.Prefix); err == nil && q.Overlaps(p) {
			return r, nil
		}
	}
	return nil, errdefs.ErrNotFound
}

func through(r *api.FactRoute) string {
	if r.Device == "" {
		return ""
	}
	return " (" + r.Device + ")"
}
