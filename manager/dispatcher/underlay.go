package dispatcher

import (
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/site"
	"skein/manager/store"
	"skein/manager/store/encryption"
)

// A switch is looked at every switchEvery, and nodes are asked each time while it is younger than switchEager.
const (
	switchEvery = time.Second
	switchEager = time.Minute
)

// refreshUnderlay has the mesh table say how packets travel between nodes.
func (d *Dispatcher) refreshUnderlay(tx store.ReadTx) {
	u := &api.Underlay{Encryption: encryption.Of(tx), PlainSites: site.List(store.ClusterLabels(tx)[site.LabelPlain])}
	if t := d.spread.tables[api.MeshTable]; !proto.Equal(u, t.underlay) {
		t.underlay, t.changed.urgent = u, true
		d.switchAt, d.switchBegan = time.After(0), time.Now()
	}
}

func (d *Dispatcher) encryption() api.Encryption {
	return d.spread.tables[api.MeshTable].underlay.GetEncryption()
}

// waitsFor names the nodes that keep one from ending the switch: itself if it has not begun.
func (d *Dispatcher) waitsFor(n *node) (hostnames []string) {
	switch {
	case !d.encryption().Switching():
		return nil
	case n.session.isHeldBack(): // It never hears of the switch, and its tasks need the old way.
		return []string{n.rec.Hostname}
	case !n.hasSay():
		return nil
	case n.facts.GetEncryption() != d.encryption():
		return []string{n.rec.Hostname}
	}
	for _, index := range n.facts.Unswitched {
		if other := d.nodes[d.spread.nodes[index].GetNodeId()]; other != nil && other.hasSay() {
			hostnames = append(hostnames, other.rec.Hostname)
		}
	}
	slices.Sort(hostnames)
	return hostnames
}

// advanceSwitch ends a switch when all live nodes reach each other the new way. Only then do they close the old one.
func (d *Dispatcher) advanceSwitch() {
	stage := d.encryption()
	if !stage.Switching() {
		return
	}
	d.switchAt = time.After(switchEvery)
	if time.Since(d.switchBegan) < switchEager {
		d.askFacts(&factsQuery{open: map[*node]bool{}, done: make(chan struct{})})
	}
	for _, n := range d.nodes {
		if len(d.waitsFor(n)) > 0 {
			return
		}
	}
	d.wg.Go(func() {
		_, err := d.cfg.Store.Update(d.ctx, func(tx store.WriteTx) error {
			if c := proto.CloneOf(tx.Cluster()); encryption.Of(tx) == stage {
				c.Encrypted = stage == api.Encryption_STARTING
				tx.Add(api.Expecting("cluster", c.Id, c.Meta.GetVersion()))
				tx.Add(&api.Change{Kind: &api.Change_PutCluster{PutCluster: c}})
			}
			return nil
		})
		d.cfg.Log.Info("all live nodes have switched encryption", "on", stage == api.Encryption_STARTING, "err", err) // after an error it is tried again
	})
}
