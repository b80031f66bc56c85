package dispatcher

import (
	"google.golang.org/protobuf/proto"

	"skein/manager/api/route"
	"skein/manager/store"
)

// withRoutesLabel returns a node's record as its agent is told it. Agents do not know the cluster's labels, so it has the one that
// turns routes off.
func withRoutesLabel(tx store.ReadTx, rec *store.Node) *store.Node {
	if !route.Excluded(rec.Labels, store.ClusterLabels(tx)) {
		return rec
	}
	told := proto.CloneOf(rec)
	if told.Labels == nil {
		told.Labels = map[string]string{}
	}
	told.Labels[route.LabelNodes] = "off"
	return told
}
