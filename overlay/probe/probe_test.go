package probe

import (
	"bytes"
	"net"
	"net/netip"
	"testing"

	"golang.org/x/sys/unix"

	"skein/overlay/ident"
	"skein/overlay/nft"
)

// What a probe looks like to the other side is an echo request of its own size.
func TestProbePacket(t *testing.T) {
	p := &prober{Tunnels: Tunnels{Self: 1, Pool: netip.MustParsePrefix("10.192.0.0/10"), Local: netip.MustParseAddr("192.0.2.1")}, id: 7}
	b := p.packet(ident.Node{Index: 2, Underlay: netip.MustParseAddr("192.0.2.2")}, 9, 1500)
	if len(b) != 1500-20-8 {
		t.Fatalf("%d bytes", len(b))
	}
	ip := b[vxlanHeader+ethHeader:]
	if internetSum(0, ip[:20]) != 0 || internetSum(0, ip[20:echoSize]) != 0 || ip[9] != unix.IPPROTO_ICMP {
		t.Errorf("checksums of % x", ip[:echoSize])
	}
}

// The packet that makes a client tell where it stands: its checksum is right, as everything else is the kernel's to check.
func TestProbe(t *testing.T) {
	for _, f := range []nft.Flow{
		{Client: netip.MustParseAddrPort("198.51.100.7:50000"), Server: netip.MustParseAddrPort("192.0.2.1:8080")},
		{Client: netip.MustParseAddrPort("[2001:db8::7]:50000"), Server: netip.MustParseAddrPort("[2001:db8::1]:8080")},
	} {
		p := challenge(f)
		src, dst := f.Server.Addr().AsSlice(), f.Client.Addr().AsSlice()
		seg := p.data[len(p.data)-20:]
		if checksum(src, dst, seg) != 0 {
			t.Errorf("%v: checksum of the segment is wrong", f)
		}
		if p.to != f.Client.Addr() || !bytes.Contains(p.data, append(bytes.Clone(src), dst...)) || seg[13] != 0x10 {
			t.Errorf("%v: packet % x", f, p.data)
		}
	}
	if got := internetSum(0, []byte{0x45, 0, 0, 0x73, 0, 0, 0x40, 0, 0x40, 0x11, 0, 0, 0xc0, 0xa8, 0, 1, 0xc0, 0xa8, 0, 0xc7}); got != 0xb861 {
		t.Errorf("checksum %#x, want 0xb861", got)
	}
}

// An unconnected namespace has nobody to tell.
func TestResetWithoutFlows(t *testing.T) {
	if err := Reset(failing{}, []nft.Flow{{Protocol: unix.IPPROTO_UDP, Client: netip.MustParseAddrPort("192.0.2.1:1")}}); err != nil {
		t.Error(err)
	}
}

type failing struct{}

func (failing) Do(func() error) error { return net.ErrClosed }
