package survival

import (
	"maps"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/store"
)

// lossView shows the store with one node marked down and some documents changed, without copying it.
type lossView struct {
	store.ReadTx
	lost      *store.Node
	documents map[string]*api.Document // by id; nil for one that is deleted
}

// afterLoss returns the view after the loss of a node. Of the changes it shows only those of documents.
func afterLoss(tx store.ReadTx, nodeID string, changes []*api.Change) store.ReadTx {
	view := lossView{ReadTx: tx, lost: proto.CloneOf(tx.Node(nodeID)), documents: map[string]*api.Document{}}
	view.lost.Status = downStatus(nodeID)

	for _, change := range changes {
		if doc := change.GetPutDocument(); doc != nil {
			view.documents[doc.Id] = &api.Document{Id: doc.Id, Json: doc.Json, Meta: &api.Meta{Version: tx.Version() + 1}}
		}
		if id := change.GetDeleteDocument(); id != "" {
			view.documents[id] = nil
		}
	}
	return view
}

func downStatus(nodeID string) *api.NodeStatus {
	return &api.NodeStatus{NodeId: nodeID, State: string(swarm.NodeStateDown)}
}

func (v lossView) Node(id string) *store.Node {
	if id == v.lost.Id {
		return v.lost
	}
	return v.ReadTx.Node(id)
}

func (v lossView) Nodes() []*store.Node {
	nodes := slices.Clone(v.ReadTx.Nodes())
	for i, n := range nodes {
		if n.Id == v.lost.Id {
			nodes[i] = v.lost
		}
	}
	return nodes
}

func (v lossView) Document(id string) *api.Document {
	if doc, changed := v.documents[id]; changed {
		return doc
	}
	return v.ReadTx.Document(id)
}

func (v lossView) EachDocument(prefix string, visit func(*api.Document) bool) {
	found := map[string]*api.Document{}
	v.ReadTx.EachDocument(prefix, func(doc *api.Document) bool {
		found[doc.Id] = doc
		return true
	})
	for id, doc := range v.documents {
		if strings.HasPrefix(id, prefix) {
			found[id] = doc
		}
	}

	for _, id := range slices.Sorted(maps.Keys(found)) {
		if found[id] != nil && !visit(found[id]) {
			return
		}
	}
}
