package dispatcher

import (
	"fmt"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/store"
)

const (
	// pathsEvery is the least time between two judgements of the paths. It is less than the longest rest of the wheel, whose turns run them.
	pathsEvery = 450 * time.Millisecond
	// pathTextEvery bounds how often a record is written only because it names other nodes.
	pathTextEvery = 10 * time.Second
	// pathsNamed is how many nodes one record names.
	pathsNamed = 3
)

// notePaths has the record of each ready node name the living ones that it has no path to: a firewall drops the tunnel's packets. The record changes
// when the paths do. A node that is to blame also gets the condition OVERLAY_BLOCKED.
func (d *Dispatcher) notePaths(now time.Time) {
	if now.Sub(d.pathsAt) < pathsEvery {
		return
	}
	d.pathsAt = now
	port := uint32(0)
	d.cfg.Store.View(func(tx store.ReadTx) { port = tx.Cluster().GetDataPort() })
	if d.encryption() == api.Encryption_ON {
		port = api.CryptPort
	}
	blamed := blame(tunnelEnds(d.nodes))
	for _, n := range d.nodes {
		if n.session == nil || n.facts == nil || n.rec.Status.GetState() != nodeReady {
			n.pathVerdict = pathVerdict{}
			continue
		}
		wasBlocked := n.fitness.path != nil
		isBlocked := n.pathVerdict.next(wasBlocked, blamed[n.rec.Index], d.encryption(), now)
		if isBlocked == wasBlocked && now.Sub(n.pathTextAt) < pathTextEvery {
			continue
		}
		text := d.blocked(n, port)
		if text != n.fitness.pathMessage {
			n.pathTextAt = now
		}
		var condition *api.NodeCondition
		if isBlocked {
			detail := "its tunnel to other nodes is blocked"
			if text == "" {
				detail = "its tunnel was blocked until a moment ago"
			}
			condition = &api.NodeCondition{Kind: api.NodeCondition_OVERLAY_BLOCKED, Detail: detail}
		}
		d.notePath(n, condition, text)
	}
}

// tunnelEnds returns the connected nodes by index, or none if no node misses a peer.
func tunnelEnds(nodes map[string]*node) map[uint32]tunnelEnd {
	missed := 0
	for _, n := range nodes {
		missed += len(n.facts.GetUnheard())
	}
	if missed == 0 {
		return nil
	}
	ends := make(map[uint32]tunnelEnd, len(nodes))
	for _, n := range nodes {
		if n.session != nil && !n.session.isTooOld {
			ends[n.rec.Index] = n.tunnelEnd()
		}
	}
	return ends
}

func (n *node) tunnelEnd() tunnelEnd {
	return tunnelEnd{index: n.rec.Index, facts: n.facts, manager: n.rec.Role == api.RoleManager, blocked: n.fitness.path != nil}
}

// blocked says which living nodes a node has no path to, and in which direction; empty: there is none.
func (d *Dispatcher) blocked(n *node, port uint32) string {
	var parts []string
	for _, p := range []struct {
		what  string
		nodes []uint32
	}{{"nothing arrives from", n.facts.Unheard}, {"nothing reaches", n.facts.Unreached}} {
		var names []string
		for _, index := range p.nodes {
			rec := d.spread.nodes[index]
			if rec == nil {
				continue
			}
			other := d.nodes[rec.NodeId]
			if other == nil || other.session == nil || other.session.isTooOld {
				continue
			}
			if other.facts == nil {
				return n.fitness.pathMessage // it is about to say them
			}
			if !broken(n.tunnelEnd(), other.tunnelEnd()) {
				continue
			}
			if len(names) == pathsNamed {
				names = append(names, "others")
				break
			}
			names = append(names, rec.Hostname)
		}
		if len(names) > 0 {
			parts = append(parts, p.what+" "+strings.Join(names, ", "))
		}
	}
	if len(parts) == 0 {
		return ""
	}
	return fmt.Sprintf("UDP port %d: %s", port, strings.Join(parts, "; "))
}
