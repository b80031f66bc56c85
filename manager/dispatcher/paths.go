package dispatcher

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/store"
)

const (
	// pathsEvery bounds how often the records of nodes say something new of their paths.
	pathsEvery = 10 * time.Second
	// pathsNamed is how many nodes one record names.
	pathsNamed = 3
)

// notePaths has the record of each ready node name the living ones that it has no path to: a firewall drops the tunnel's packets. The record changes
// when the paths do.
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
	for _, n := range d.nodes {
		if n.session == nil || n.facts == nil || n.rec.Status.GetState() != nodeReady {
			continue
		}
		d.notePath(n, nil, d.blocked(n, port))
	}
}

// misses reports whether a node has a session and says that another one is silent. No packet gets an answer when one direction is closed, so that both
// nodes say it; one alone says it of a node that was down until a moment ago.
func (n *node) misses(index uint32) bool {
	if n == nil || n.session == nil {
		return false
	}
	_, unheard := slices.BinarySearch(n.facts.GetUnheard(), index)
	_, unreached := slices.BinarySearch(n.facts.GetUnreached(), index)
	return unheard || unreached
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
			if other != nil && other.session != nil && other.facts == nil {
				return n.rec.Status.GetMessage() // it is about to say them
			}
			if !other.misses(n.rec.Index) {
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
