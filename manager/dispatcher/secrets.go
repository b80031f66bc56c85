package dispatcher

import (
	"log/slog"
	"slices"

	"skein/manager/api"
	"skein/manager/api/rotation"
	"skein/manager/store"
	"skein/manager/store/versions"
)

// sendContent sends a secret or config by its key.
func (s *session) sendContent(tx store.ReadTx, key string) {
	var rec *api.DependencyRecord
	if err := store.Try(func() { rec = versions.ForNode(tx, key) }); err != nil {
		slog.Error("a secret or config is not sent", "node", s.node, "err", err)
	}
	if rec != nil {
		s.push(&api.ManagerMessage{Kind: &api.ManagerMessage_Dependencies{Dependencies: &api.DependencyUpdate{Set: []*api.DependencyRecord{rec}}}}, len(rec.Data))
	}
}

// sendVersions sends changed secrets and configs to the nodes whose tasks follow the current version. A node that is away gets them with
// its next session, like all others.
func sendVersions(tx store.ReadTx, nodes map[string]*node, x *dirty) {
	changed := x.keys[store.KindDependency]
	if !x.all && len(changed) == 0 {
		return
	}
	for _, n := range nodes {
		if n.session == nil {
			continue
		}
		for key := range n.session.deps {
			if ref := rotation.ParseKey(key); ref.Version == 0 && (x.all || slices.Contains(changed, ref.ID)) {
				n.session.sendContent(tx, key)
			}
		}
	}
}
