package member

import (
	"context"
	"fmt"
	"net/netip"

	"github.com/moby/moby/api/types/swarm"

	"skein/agent/cluster/identity"
	"skein/manager"
	"skein/manager/api/addresspool"
	"skein/runtime/errkind"
)

// founding is a new cluster in the making: its seed, and the first node's identity.
type founding struct {
	id   *identity.Identity
	req  *identity.Request
	spec manager.InitSpec
}

// newFounding checks the request and makes root and certificate. Nothing is written.
func (m *Member) newFounding(ctx context.Context, s settings, req swarm.InitRequest) (*founding, error) {
	f := &founding{spec: manager.InitSpec{
		Spec: req.Spec, Hostname: m.cfg.Hostname, UnderlayAddr: s.Underlay, Availability: string(req.Availability),
		DataPort: req.DataPathPort, CanEncrypt: len(m.node.Host.CryptKeys().GetKeys()) > 0,
	}}
	routes, err := m.node.Host.Routes()
	if err != nil {
		return nil, err
	}
	if err := f.pools(m.cfg.Hostname, routes, req); err != nil {
		return nil, err
	}
	if err := checkInit(req); err != nil {
		return nil, err
	}
	if f.req, err = identity.NewRequest(); err != nil {
		return nil, err
	}
	if f.spec.Seed, err = manager.NewSeed(ctx, f.req.CSRPEM, req.Spec.CAConfig); err != nil {
		return nil, err
	}
	return f, manager.CheckInit(f.spec)
}

// install makes the node a member of its new cluster.
func (f *founding) install(dir string) (err error) {
	f.id, err = identity.Install(dir, f.req, f.spec.Seed.CertPEM, f.spec.Seed.GossipKey)
	return err
}

// Bounds that docker has, too.
const (
	minDataPort, maxDataPort = 1024, 49151
	maxSubnetBits            = 29
	clientSubnetBits         = 24 // what docker's command line sends when the user says nothing
)

func checkInit(req swarm.InitRequest) error {
	if p := req.DataPathPort; p != 0 && (p < minDataPort || p > maxDataPort) {
		return errkind.Invalid("invalid value for --data-path-port: %d: the port number must be between %d and %d", p, minDataPort, maxDataPort)
	}
	switch req.Availability {
	case "", swarm.NodeAvailabilityActive, swarm.NodeAvailabilityPause, swarm.NodeAvailabilityDrain:
		return nil
	}
	return errkind.Invalid("invalid Availability: %q: want active, pause or drain", req.Availability)
}

// pools chooses the cluster's address pools, and the size of its networks.
func (f *founding) pools(hostname string, routes []netip.Prefix, req swarm.InitRequest) error {
	if err := checkPools(req.DefaultAddrPool); err != nil {
		return err
	}
	choice, err := addresspool.Choose(routes, req.DefaultAddrPool)
	if err != nil {
		return fmt.Errorf("node %s: %w", hostname, err)
	}
	f.spec.OverlayPools = choice.Overlay
	f.spec.MeshPool = choice.Mesh
	f.spec.Avoid = choice.Avoid
	bits := req.SubnetSize
	if len(req.DefaultAddrPool) == 0 && bits == clientSubnetBits {
		bits = 0 // docker's default, not a wish
	}
	for _, p := range choice.Overlay {
		if bits != 0 && (bits < uint32(p.Bits()) || bits > maxSubnetBits) {
			return errkind.Invalid("--default-addr-pool-mask-length %d: networks cut from the pool %s need a mask length from %d to %d", bits, p, p.Bits(), maxSubnetBits)
		}
		if bits == 0 && p.Bits() >= manager.DefaultOverlayBits {
			f.spec.OverlayBits = max(f.spec.OverlayBits, uint32(min(p.Bits()+4, maxSubnetBits)))
		}
	}
	if bits != 0 {
		f.spec.OverlayBits = bits
	}
	return nil
}

// maxPools bounds the pools of a cluster.
const maxPools = 64

// checkPools refuses pools that the user cannot mean.
func checkPools(pools []netip.Prefix) error {
	if len(pools) > maxPools {
		return errkind.Invalid("--default-addr-pool is given %d times, %d pools are possible", len(pools), maxPools)
	}
	for i, p := range pools {
		if err := checkPool(p); err != nil {
			return err
		}
		for _, q := range pools[:i] {
			if p.Overlaps(q) {
				return errkind.Invalid("--default-addr-pool %s overlaps with --default-addr-pool %s: name separate ranges", p, q)
			}
		}
	}
	return nil
}

func checkPool(p netip.Prefix) error {
	switch {
	case !p.IsValid() || !p.Addr().Is4():
		return errkind.Invalid("--default-addr-pool %s: want an IPv4 prefix, as 10.20.0.0/16", p)
	case p != p.Masked():
		return errkind.Invalid("--default-addr-pool %s: bits are set behind the prefix length: did you mean %s?", p, p.Masked())
	case p.Bits() < 8 || p.Bits() > 24:
		return errkind.Invalid("--default-addr-pool %s: want a prefix length from 8 to 24", p)
	case !p.Addr().IsGlobalUnicast() || p.Addr().IsLoopback():
		return errkind.Invalid("--default-addr-pool %s: these are no addresses for containers", p)
	}
	return nil
}
