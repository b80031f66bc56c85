package host

import (
	"context"
	"slices"

	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"

	"skein/overlay/ident"
	"skein/overlay/link"
)

// WatchDamage calls found, which must not block, when another program deletes what may be ours or changes a firewall. It returns when ctx is done.
func (h *Host) WatchDamage(ctx context.Context, found func()) error {
	routing, filter := []uint32{0, h.Conn.Port(), h.Deletions.Port()}, h.NFT.Port()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		groups := []int{unix.RTNLGRP_LINK, unix.RTNLGRP_IPV4_IFADDR, unix.RTNLGRP_IPV4_ROUTE, unix.RTNLGRP_IPV6_ROUTE, unix.RTNLGRP_IPV4_RULE, unix.RTNLGRP_IPV6_RULE}
		return link.Listen(ctx, h.NS, unix.NETLINK_ROUTE, groups, func(n link.Notice) {
			if takesOurs(n, !slices.Contains(routing, n.Port)) {
				found()
			}
		})
	})
	g.Go(func() error {
		structure := []uint16{unix.NFT_MSG_NEWTABLE, unix.NFT_MSG_DELTABLE, unix.NFT_MSG_NEWCHAIN, unix.NFT_MSG_DELCHAIN, unix.NFT_MSG_DELRULE}
		return link.Listen(ctx, h.NS, unix.NETLINK_NETFILTER, []int{unix.NFNLGRP_NFTABLES}, func(n link.Notice) {
			if n.Port != filter && slices.Contains(structure, n.Type&0xff) {
				found()
			}
		})
	})
	return g.Wait()
}

func takesOurs(n link.Notice, byOthers bool) bool {
	switch n.Type {
	case unix.RTM_DELRULE, unix.RTM_DELADDR:
		return byOthers
	case unix.RTM_DELROUTE:
		return byOthers && len(n.Body) >= unix.SizeofRtMsg && n.Body[5] == link.Protocol
	case unix.RTM_DELLINK: // whose notice names no port
		name := unix.ByteSliceToString(link.Attribute(n.Body[min(len(n.Body), unix.SizeofIfInfomsg):], unix.IFLA_IFNAME))
		return name == ident.MeshDevice || name == ident.TunnelDevice
	}
	return false
}
