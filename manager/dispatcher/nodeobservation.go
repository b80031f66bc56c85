package dispatcher

import (
	"cmp"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
)

// nodeObservation is what has yet to be written of a node. Either part may be nil. A hello records the node as ready, so it is written
// before the status, and is never repeated without it.
type nodeObservation struct {
	hello  *api.Hello
	status *api.NodeStatus
	// beginsSession is false for a hello that has only a certificate, keys, a delay or addresses.
	beginsSession bool
}

// followedBy returns one observation with the effect of both. It changes neither, since one may be on its way to the store.
func (o nodeObservation) followedBy(newer nodeObservation) nodeObservation {
	merged := nodeObservation{
		hello:         cmp.Or(newer.hello, o.hello),
		status:        o.statusAfter(newer),
		beginsSession: o.beginsSession || newer.beginsSession,
	}
	if o.hello == nil || newer.hello == nil || newer.beginsSession {
		return merged
	}

	merged.hello = proto.CloneOf(o.hello)
	merged.hello.Tls = cmp.Or(newer.hello.Tls, o.hello.Tls)
	merged.hello.Crypt = cmp.Or(newer.hello.Crypt, o.hello.Crypt)
	merged.hello.Delay = cmp.Or(newer.hello.Delay, o.hello.Delay)
	merged.hello.Addrs = cmp.Or(newer.hello.Addrs, o.hello.Addrs)
	return merged
}

// statusAfter returns the status that is still to be written after a newer observation. A new session ends a node's absence, but not its
// conditions.
func (o nodeObservation) statusAfter(newer nodeObservation) *api.NodeStatus {
	if newer.beginsSession && o.status.GetState() != nodeReady {
		return newer.status
	}
	return cmp.Or(newer.status, o.status)
}
