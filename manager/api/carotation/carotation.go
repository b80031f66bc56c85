// Package carotation tells from Docker's API objects which nodes a rotation of the root certificate waits for.
package carotation

import (
	"bytes"
	"encoding/pem"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"
)

// DownAdvice is the fix for awaited nodes that are down.
const DownAdvice = `Start each node that is down. If it is lost or compromised, remove it instead: "skein node rm --force NODE" (demote a manager first).`

// SlowAdvice is the fix for awaited nodes that are not down.
const SlowAdvice = `A running node renews its certificate by itself. If it does not, see "journalctl -u skein" on it.`

// Awaited returns the nodes that lack a certificate under the new root, or do not trust that root yet. Without a rotation there are none.
//
// This is the rule by which ca.Keeper ends a rotation. The API shows neither when a node's certificate expires nor when the rotation
// began. So the list has every node that the keeper waits for, and may also have one that has expired or has never connected.
func Awaited(cluster swarm.ClusterInfo, nodes []swarm.Node) (awaited []swarm.Node) {
	if !cluster.RootRotationInProgress {
		return nil
	}

	for _, node := range nodes {
		tls := node.Description.TLSInfo
		// The rotation began no later than the cluster's last change.
		justJoined := len(tls.CertIssuerPublicKey) == 0 && node.CreatedAt.After(cluster.UpdatedAt)
		isRotated := hasNewIssuer(cluster.TLSInfo, tls) && trustsNewRoot(cluster.TLSInfo, tls)
		if !justJoined && !isRotated {
			awaited = append(awaited, node)
		}
	}
	return awaited
}

func hasNewIssuer(cluster, node swarm.TLSInfo) bool {
	return bytes.Equal(node.CertIssuerPublicKey, cluster.CertIssuerPublicKey) && bytes.Equal(node.CertIssuerSubject, cluster.CertIssuerSubject)
}

// trustsNewRoot relies on what the API shows during a rotation: the old root for the cluster, and at most the old and the new for a node.
func trustsNewRoot(cluster, node swarm.TLSInfo) bool {
	old := certificates(cluster.TrustRoot)
	return slices.ContainsFunc(certificates(node.TrustRoot), func(root string) bool { return !slices.Contains(old, root) })
}

func certificates(bundle string) (list []string) {
	for block, rest := pem.Decode([]byte(bundle)); block != nil; block, rest = pem.Decode(rest) {
		list = append(list, string(block.Bytes))
	}
	return list
}

// IsDown reports whether a node is marked down, and so cannot renew its certificate.
func IsDown(node swarm.Node) bool { return node.Status.State == swarm.NodeStateDown }

// Names describes nodes for people, those that are down first. It gives IDs too, because a node chooses its own host name.
func Names(nodes []swarm.Node) []string {
	var down, others []string
	for _, node := range nodes {
		name := strings.TrimSpace(node.Description.Hostname + " (" + node.ID + ")")
		if IsDown(node) {
			down = append(down, name+" is down")
		} else {
			others = append(others, name)
		}
	}

	slices.Sort(down)
	slices.Sort(others)
	return append(down, others...)
}
