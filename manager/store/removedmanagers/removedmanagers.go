// Package removedmanagers remembers the former managers that a recovered cluster has removed before they followed it. They still have
// their Raft logs, so enough of them form a second cluster when they are switched on again.
//
// Who uses it: package control writes, and package recall reads.
package removedmanagers

import (
	"time"

	"skein/manager/store"
)

// records are by the id of the node. Each lives as long as that node's entry in the cluster's list of removed nodes.
const records store.Collection[record] = "removed-managers"

type record struct {
	Hostname string
	RPCAddr  string
}

// Remember adds to the removal of a node what must outlive its record, if it is such a manager.
func Remember(tx store.WriteTx, n *store.Node) {
	if n.GetWasManager() {
		tx.Add(records.Put(n.Id, record{Hostname: n.Hostname, RPCAddr: n.RpcAddr}))
	}
}

// ForgetExpired deletes the records of those whose certificates have expired.
func ForgetExpired(tx store.WriteTx, now time.Time) {
	for _, removed := range tx.Cluster().GetRemoved() {
		if removed.Until < now.UnixNano() && tx.Document(records.ID(removed.NodeId)) != nil {
			tx.Add(records.Delete(removed.NodeId))
		}
	}
}

// List returns those whose certificates may still be valid, each with its id, host name and address.
func List(tx store.ReadTx, now time.Time) (nodes []*store.Node) {
	for _, removed := range tx.Cluster().GetRemoved() {
		doc := records.Get(tx, removed.NodeId)
		if doc.Version != 0 && removed.Until >= now.UnixNano() {
			nodes = append(nodes, &store.Node{Id: removed.NodeId, Hostname: doc.Value.Hostname, RpcAddr: doc.Value.RPCAddr})
		}
	}
	return nodes
}
