package dispatcher

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"google.golang.org/grpc/peer"

	"skein/manager/api"
	"skein/manager/api/site"
)

// natPatience lets a node notice that its router has dropped the session, as it does with a new address, and call again.
const natPatience = 8 * time.Second

// patience is how much longer than others a node may be silent.
func (n *node) patience() time.Duration {
	far := site.Patience(n.rec.Delay.Duration())
	if n.behindNAT {
		return far + natPatience
	}
	return far
}

// callsThroughNAT reports whether a session comes from an address that its node neither has nor advertises.
func callsThroughNAT(ctx context.Context, h *api.Hello) bool {
	p, ok := peer.FromContext(ctx)
	if !ok || h.Addrs == nil {
		return false
	}
	from, _ := netip.ParseAddrPort(p.Addr.String())
	advertised, _ := netip.ParseAddrPort(h.RpcAddr)
	return from.Addr().IsGlobalUnicast() && from.Addr() != advertised.Addr() && !slices.Contains(h.Addrs.Addrs, from.Addr().String())
}
