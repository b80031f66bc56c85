package overlay

import (
	"net/netip"
	"slices"
	"strings"

	"skein/overlay/dns"
)

// lookupOwn has the names that a starting task resolves to itself. A health check may ask the service's name, which leads to its ready
// siblings otherwise. A name without a VIP keeps its ready tasks too: peers find each other by it.
func (d *directory) lookupOwn(name string, client *Endpoint) (dns.Record, bool) {
	if client.State != Starting && client.State != Waiting {
		return dns.Record{}, false
	}
	service := d.counted.Services.Get(client.ServiceID)
	if client.AwaitsListener {
		return d.lookupPeers(name, service, client)
	}
	if !slices.Contains(d.servicesByName[name], service) {
		return dns.Record{}, false
	}
	record := dns.Record{Addrs: appendAddrs(nil, client), Ports: service.Ports}
	if ready, _ := d.lookupReady(name, service.Stack); service.DNSRR && !slices.Contains(ready.Addrs, client.Addr4) {
		record.Addrs = append(record.Addrs, ready.Addrs...)
	}
	return record, true
}

// lookupPeers answers a task that is unready only until it listens as if it were ready, and likewise the others of its batch. A peer may
// look for itself in tasks.NAME, or ask its siblings through the VIP, before it listens.
func (d *directory) lookupPeers(name string, service *Service, client *Endpoint) (dns.Record, bool) {
	serviceName, listsTasks := strings.CutPrefix(name, "tasks.")
	if !listsTasks || !slices.Contains(d.servicesByName[serviceName], service) {
		return dns.Record{}, false
	}

	record, _ := d.lookupReady(name, service.Stack)
	unready := []*Endpoint{client}
	for peer := range d.tasks[serviceState{service.ID, Starting}] {
		if peer.AwaitsListener && peer != client {
			unready = append(unready, peer)
		}
	}
	record.Addrs = appendAddrs(record.Addrs, unready...)
	return record, true
}

// lookupOwnHostname lets a task find its own address under a host name for which others get only the VIP.
func (d *directory) lookupOwnHostname(name string, client *Endpoint) (dns.Record, bool) {
	if !d.isBehindVIP(client, name) || !slices.Contains(d.endpointsByName[name], client) {
		return dns.Record{}, false
	}

	stack := d.stackOf(client)
	return d.readyRecord(name, stack, d.endpointsNamed(name, stack))
}

// askedBy binds a lookup to the endpoint of this node that has an address at the time of the query. Without one it finds nothing.
func (d *directory) askedBy(a netip.Addr, lookup func(name string, client *Endpoint) (dns.Record, bool)) func(string) (dns.Record, bool) {
	return func(name string) (dns.Record, bool) {
		var client *Endpoint
		for _, e := range d.endpointsByAddr[a] {
			if e.Node == d.self && (client == nil || e.ID > client.ID) {
				client = e
			}
		}
		if client == nil {
			return dns.Record{}, false
		}
		return lookup(name, client)
	}
}
