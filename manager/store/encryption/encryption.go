// Package encryption says from the store alone whether the traffic between nodes is encrypted, or on its way there or back.
//
// The cluster's record has what all nodes have reached. A label says what is wanted. While the two
// differ the cluster switches, so a new leader goes on where the last one stopped. Used by the dispatcher, control and the CA.
package encryption

import (
	"slices"

	"skein/manager/api"
	"skein/manager/api/site"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// Of returns the cluster's stage.
func Of(tx store.ReadTx) api.Encryption {
	switch is, want := tx.Cluster().GetEncrypted(), wanted(tx); {
	case is && want:
		return api.Encryption_ON
	case is:
		return api.Encryption_STOPPING
	case want:
		return api.Encryption_STARTING
	}
	return api.Encryption_OFF
}

// wanted is the label, or else what the cluster is. So only the label ends encryption.
func wanted(tx store.ReadTx) bool {
	c := tx.Cluster()
	if label, set := store.ClusterLabels(tx)[site.LabelEncryption]; set {
		return label == "on"
	}
	if c.GetEncrypted() || !c.GetEncryptIfPublic() {
		return c.GetEncrypted()
	}

	// Releases up to 0.15.0 founded clusters that encrypt once a node has a public address. Such a cluster keeps that rule while it is
	// plain: its owner relies on it, a switch may be under way, and managers of 0.15.0 must come to the same result.
	nodes := tx.Nodes()
	return slices.ContainsFunc(nodes, func(n *store.Node) bool { return site.PublicText(n.UnderlayAddr) }) &&
		!slices.ContainsFunc(nodes, func(n *store.Node) bool { return Obstacle(n) != "" })
}

// Obstacle says why a node cannot take part; empty if it can, or has only just joined.
func Obstacle(n *store.Node) string {
	if n.IsTooOld() {
		return `its version of Skein is too old: upgrade it, or remove it with "skein node rm"`
	}
	if n.FeatureLevel != 0 && n.Crypt == nil {
		return "it has not yet reported whether it has WireGuard"
	}
	return n.Crypt.GetErr()
}

// CheckClusterLabels refuses labels that a node would not follow.
func CheckClusterLabels(tx store.ReadTx, labels map[string]string) error {
	if labels[site.LabelEncryption] != "on" || Of(tx) != api.Encryption_OFF {
		return nil
	}
	for _, n := range tx.Nodes() {
		if why := Obstacle(n); why != "" {
			return errkind.Precondition("cannot turn encryption on: node %s: %s", n.Hostname, why)
		}
	}
	return nil
}

// CheckJoin refuses a node without WireGuard in a cluster that encrypts. Its tasks would reach no other node.
func CheckJoin(tx store.ReadTx, hostname string, canEncrypt bool) error {
	if canEncrypt || !wanted(tx) {
		return nil
	}
	return errkind.Invalid("this cluster is encrypted, and %s has neither the kernel module wireguard nor /dev/net/tun: "+
		`load one of them and restart its daemon. To accept plain text between all nodes, run "skein cluster set encryption=off"`, hostname)
}
