// Package outbound connects to addresses that users name, such as those of webhooks, without lending them a manager's place in the network.
//
// The check is made on the address of each connection, after the name is resolved, so neither DNS nor a redirect gets around it.
package outbound

import (
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"syscall"
	"time"

	"skein/manager/api"
	"skein/manager/api/site"
	"skein/manager/store"
	"skein/runtime/errkind"
)

const timeout = 10 * time.Second

// reserved are not public, or stand for IPv4 addresses that may not be. Clouds have their services for instances in some.
var reserved = []string{
	"0.0.0.0/8", "100.64.0.0/10", "168.63.129.16", "192.0.0.0/24", "198.18.0.0/15", "240.0.0.0/4",
	"::/96", "64:ff9b:1::/48", "2001::/32", "2002::/16", "fec0::/10",
}

// CheckURL refuses what is no HTTP address. Its error does not quote the URL, which often holds a token.
func CheckURL(raw string) error {
	if u, err := url.Parse(raw); err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Hostname() == "" {
		return errkind.Invalid("invalid URL: want https://HOST/PATH or http://HOST/PATH")
	}
	return nil
}

// Check returns an error of the kind "permission denied" for an internal address that no administrator has allowed.
func Check(tx store.ReadTx, a netip.Addr) error {
	a = plain(a)
	allowed, _ := api.ParseOutboundAllow(store.ClusterLabels(tx)[api.LabelOutboundAllow]) // checked when it was set
	if !internal(tx, a) || slices.ContainsFunc(allowed, func(p netip.Prefix) bool { return p.Contains(a) }) {
		return nil
	}
	return errkind.Denied("%s is an internal address: an admin allows it with: skein cluster set %s=%s", a, api.LabelOutboundAllow, a)
}

// plain is the address at which a connection ends.
func plain(a netip.Addr) netip.Addr {
	a = a.Unmap().WithZone("")
	if api.SubnetOrAddr("64:ff9b::/96").Contains(a) { // NAT64
		return netip.AddrFrom4([4]byte(a.AsSlice()[12:]))
	}
	return a
}

func internal(tx store.ReadTx, a netip.Addr) bool {
	ours := append([]string{tx.Cluster().GetMeshPool()}, reserved...)
	for _, n := range tx.Nodes() {
		host, _, _ := net.SplitHostPort(n.RpcAddr)
		ours = append(ours, host, n.UnderlayAddr, site.NotedAddress(n.Labels))
		ours = append(ours, n.Addrs...)
	}

	for _, n := range tx.Networks() {
		ours = append(ours, n.Subnet4, n.Subnet6)
		for _, r := range n.Ranges {
			ours = append(ours, r.Subnet4, r.Subnet6)
		}
	}
	return !a.IsGlobalUnicast() || a.IsPrivate() || slices.ContainsFunc(ours, func(s string) bool { return api.SubnetOrAddr(s).Contains(a) })
}

// Dialer connects only to addresses that pass Check.
func Dialer(s *store.Store) *net.Dialer {
	return &net.Dialer{Timeout: timeout, Control: func(_, address string, _ syscall.RawConn) error {
		to, err := netip.ParseAddrPort(address)
		if err == nil {
			s.View(func(tx store.ReadTx) { err = Check(tx, to.Addr()) })
		}
		return err
	}}
}

// Client uses Dialer for each request, and gives up after 10 s. It uses no proxy, which would resolve names itself.
func Client(s *store.Store) *http.Client {
	return &http.Client{Timeout: timeout, Transport: transport(Dialer(s))}
}

func transport(d *net.Dialer) *http.Transport {
	return &http.Transport{DialContext: d.DialContext, DisableKeepAlives: true, MaxResponseHeaderBytes: 64 << 10}
}
