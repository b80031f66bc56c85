// This file connects to servers in containers from inside their network namespaces, so that it does not matter on which address
// they listen or on which networks they are. Used for skein port-forward.

package machine

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"time"

	"github.com/moby/moby/api/types/container"

	"skein/overlay/link"
	"skein/runtime/errkind"
)

// dialTimeout bounds the wait for a server whose backlog is full. The wait holds a thread.
const dialTimeout = 5 * time.Second

// Inspect describes a container of this node.
type Inspect func(ctx context.Context, ref string, size bool) (container.InspectResponse, error)

// Dial connects to a TCP port of a running container.
func (inspect Inspect) Dial(ctx context.Context, ref string, port uint16) (*net.TCPConn, error) {
	c, err := inspect(ctx, ref, false)
	if err != nil {
		return nil, err
	}
	name, pid := c.Name[1:], c.State.Pid
	stopped := errkind.Conflict("container %s is not running", name)
	ns, err := link.OpenNS(fmt.Sprintf("/proc/%d/ns/net", pid))
	if err != nil {
		return nil, stopped
	}
	defer ns.Close()
	sockets, err := Listeners(pid)
	if again, failed := inspect(ctx, c.ID, false); failed != nil || again.State.Pid != pid { // another process may have its number
		return nil, stopped
	}
	if err != nil {
		return nil, fmt.Errorf("list the sockets of container %s: %w", name, err)
	}
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	err = fmt.Errorf("nothing listens on it; the container listens on %.200s", fmt.Sprint(sockets))
	for _, to := range addresses(sockets, port) {
		var conn *net.TCPConn
		err = ns.Do(func() (err error) {
			conn, err = new(net.Dialer).DialTCP(ctx, "tcp", netip.AddrPort{}, netip.AddrPortFrom(to, port))
			return err
		})
		if err == nil {
			return conn, nil
		}
	}
	return nil, errkind.Conflict("port %d of container %s: %v", port, name, err)
}

// addresses are where the listeners of a port are reached.
func addresses(sockets []netip.AddrPort, port uint16) (list []netip.Addr) {
	for _, s := range sockets {
		switch {
		case s.Port() != port:
		case s.Addr().IsUnspecified():
			list = append(list, netip.AddrFrom4([4]byte{127, 0, 0, 1}), netip.IPv6Loopback())
		default:
			list = append(list, s.Addr())
		}
	}
	return list
}
