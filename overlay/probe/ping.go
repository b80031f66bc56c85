package probe

import (
	"context"
	"encoding/binary"
	"errors"
	"net"
	"net/netip"
	"os"
	"time"

	"golang.org/x/sys/unix"

	"skein/overlay/ident"
)

const (
	echoTries = 4
	echoWait  = 150 * time.Millisecond // after each try
)

// Dead pings the mesh addresses of nodes, given by index, and returns those that do not answer.
func Dead(ctx context.Context, ns Namespace, pool netip.Prefix, nodes []uint32) (map[uint32]bool, error) {
	ask := map[netip.Addr]uint32{}
	for _, n := range nodes {
		ask[ident.NodeAddr(pool, n)] = n
	}
	if err := ping(ctx, ns, ask); err != nil {
		return nil, err
	}
	dead := map[uint32]bool{}
	for _, n := range ask {
		dead[n] = true
	}
	return dead, nil
}

// ping deletes from ask the addresses that answer.
func ping(ctx context.Context, ns Namespace, ask map[netip.Addr]uint32) error {
	var c net.PacketConn
	err := ns.Do(func() (err error) {
		c, err = (&net.ListenConfig{}).ListenPacket(ctx, "ip4:icmp", "0.0.0.0")
		return err
	})
	if err != nil {
		return err
	}
	defer c.Close()
	request := make([]byte, 8) // type 8, code 0
	request[0] = 8
	binary.BigEndian.PutUint16(request[4:], uint16(os.Getpid()))
	binary.BigEndian.PutUint16(request[2:], internetSum(0, request))
	answer := make([]byte, 1500)
	for range echoTries {
		for a := range ask {
			if _, err := c.WriteTo(request, &net.IPAddr{IP: a.AsSlice()}); err != nil && !unreachable(err) {
				return err
			}
		}
		if err := c.SetReadDeadline(time.Now().Add(echoWait)); err != nil {
			return err
		}
		for len(ask) > 0 && ctx.Err() == nil {
			n, from, err := c.ReadFrom(answer)
			if errors.Is(err, os.ErrDeadlineExceeded) {
				break
			}
			if err != nil {
				return err
			}
			if a, ok := netip.AddrFromSlice(from.(*net.IPAddr).IP.To4()); ok && n > 0 && answer[0] == 0 { // an echo reply, whoever asked for it
				delete(ask, a)
			}
		}
		if len(ask) == 0 || ctx.Err() != nil {
			break
		}
	}
	return ctx.Err()
}

// unreachable is an error of a node that is in no table any more, or whose neighbours know that it is gone.
func unreachable(err error) bool {
	return errors.Is(err, unix.EHOSTUNREACH) || errors.Is(err, unix.ENETUNREACH) || errors.Is(err, unix.EHOSTDOWN)
}
