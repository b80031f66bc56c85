// This file makes new TCP connections to some ports of a VIP wait. Their first packets are dropped, so the client's kernel sends them again.

package overlay

import (
	"golang.org/x/sys/unix"

	"skein/overlay/nft"
)

// writeDelays fills the sets "delayed" and "undelayed" anew. Few services have delayed ports at a time, and each has few tasks.
func (v *vipBalancer) writeDelays(f vipFamily) {
	delayed := map[string]string{}
	undelayed := map[string]string{}
	for s := range v.delaying {
		vip := pick(f.v6, s.VIP4, s.VIP6)
		if !vip.IsValid() {
			continue
		}
		for _, port := range s.DelayedPorts {
			delayed[nft.TargetKey(vip, unix.IPPROTO_TCP, port)] = ""
		}

		// A task that others wait for must not wait itself: it may try its own service, or a peer that is replaced too, before it listens.
		for _, state := range []EndpointState{Waiting, Starting} {
			for task := range v.tasks[serviceState{s.ID, state}] {
				if a := pick(f.v6, task.Addr4, task.Addr6); a.IsValid() {
					undelayed[nft.AddrKey(a)] = ""
				}
			}
		}
	}

	f.table.Set("delayed").Replace(delayed)
	f.table.Set("undelayed").Replace(undelayed)
}
