package clusternet

import (
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/network"

	"skein/agent/engine/localnet"
	"skein/agent/engine/record"
	"skein/manager/api"
)

// isClusterID distinguishes ids of cluster networks from the longer ids of local ones.
func isClusterID(network string) bool { return len(network) == IDLength }

// Names lists the names of a container's networks that are the cluster's, in the order of its devices: that of its mode first.
func Names(r record.Container) []string {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(r.Networks)), func(name string) bool { return !isClusterID(r.Networks[name].NetworkID) })
	mode := string(r.HostConfig.NetworkMode)
	if i := slices.IndexFunc(names, func(n string) bool { return n == mode || r.Networks[n].NetworkID == mode }); i > 0 {
		first := names[i]
		names = slices.Insert(slices.Delete(names, i, i+1), 0, first)
	}
	return names
}

// NameOf is the name of the container's network of the cluster that a reference means: its name, id, or the beginning of its id.
func NameOf(r record.Container, ref string) string {
	for _, name := range Names(r) {
		if name == ref || ref != "" && strings.HasPrefix(r.Networks[name].NetworkID, ref) {
			return name
		}
	}
	return ""
}

// LocalPart is a container as the node's own networks see it: without those of the cluster.
func LocalPart(r record.Container) record.Container {
	r.Networks = maps.Clone(r.Networks)
	maps.DeleteFunc(r.Networks, func(_ string, s *network.EndpointSettings) bool { return isClusterID(s.NetworkID) })
	return r
}

// request is what a standalone container needs on cluster networks, according to its record.
func (a *Attachments) request(r record.Container, active bool) *api.AttachmentWish {
	req := &api.AttachmentWish{Id: r.ID, Name: r.Name, Active: active, Gateway: true}
	for _, s := range r.Networks {
		if isClusterID(s.NetworkID) {
			continue
		}
		if l, err := a.cfg.Local.Find(s.NetworkID); err == nil && l.Driver != localnet.DriverNull && !l.Internal {
			req.Gateway = false // that network is its way out
		}
	}
	for _, name := range Names(r) {
		s := r.Networks[name]
		n := &api.AttachedNetwork{NetworkId: s.NetworkID, Names: localnet.DNSNames(r, s.Aliases)}
		if c := s.IPAMConfig; c != nil && c.IPv4Address.IsValid() {
			n.Addr4 = c.IPv4Address.String()
		}
		if c := s.IPAMConfig; c != nil && c.IPv6Address.IsValid() {
			n.Addr6 = c.IPv6Address.String()
		}
		req.Networks = append(req.Networks, n)
	}
	return req
}
