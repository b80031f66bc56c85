package overlayconfig

import (
	"fmt"

	"skein/manager/api"
	"skein/overlay"
	"skein/overlay/crypt"
)

// NodeCrypt is a node's keys for encrypted networks as it reports them, or err: why it has none.
func NodeCrypt(keys []crypt.Key, err error) *api.NodeCrypt {
	if err != nil {
		return &api.NodeCrypt{Err: err.Error(), AllTraffic: true}
	}
	out := &api.NodeCrypt{AllTraffic: true}
	for _, k := range keys {
		out.Keys = append(out.Keys, &api.CryptKey{Slot: uint32(k.Slot), PublicKey: k.Public[:], Port: uint32(k.Port)})
	}
	return out
}

// NodeFacts is a node's host info as it reports it.
func NodeFacts(f overlay.Facts) *api.NodeFacts {
	out := &api.NodeFacts{UnderlayMtu: uint32(f.UnderlayMTU), PathMtu: uint32(f.PathMTU), PathPeer: f.PathPeer, NoSession: f.NoSession,
		Unheard: f.Unheard, Unreached: f.Unreached, Encryption: api.Encryption(f.Encryption), Unswitched: f.Unswitched}
	if f.TunnelErr != nil {
		out.TunnelErr = fmt.Sprintf("%.500s", f.TunnelErr)
	}
	for _, r := range f.Routes {
		out.Routes = append(out.Routes, &api.FactRoute{Prefix: r.Prefix.String(), Device: r.Device})
	}
	for _, p := range f.Ports {
		out.Ports = append(out.Ports, &api.FactPort{Protocol: p.Protocol, Port: uint32(p.Port), Holder: p.Holder, Pid: int64(p.PID)})
	}
	return out
}
