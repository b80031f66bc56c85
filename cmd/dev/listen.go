package dev

import (
	"fmt"
	"net"

	"skein/overlay/link"
)

// Listen opens a TCP port that the nodes and this machine reach. Unlike a port on HostAddr, it is in a network namespace of its own,
// where the machine's firewall has no say.
func (c *Cluster) Listen() (net.Listener, error) {
	server := c.newHost("server", serverSuffix)
	if !mounted(netnsPath(server)) {
		if err := c.buildHost(server); err != nil {
			return nil, err
		}
	}

	namespace, err := link.OpenNS(netnsPath(server))
	if err != nil {
		return nil, err
	}
	defer namespace.Close()

	var listener net.Listener
	err = namespace.Do(func() (err error) {
		listener, err = net.Listen("tcp", net.JoinHostPort(server.Address, "0"))
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("listen on the network of cluster %s: %w", c.Name, err)
	}
	return listener, nil
}
