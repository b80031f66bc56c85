package daemon

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"skein/manager/store"
)

// objectName returns the name of what a route of a kind refers to, by name, id or the beginning of an id; "" if this node knows none.
func objectName(ctx context.Context, m *membership, kind, ref string) (name string) {
	if ref == "" {
		return ""
	}
	switch kind {
	case "containers":
		return m.eng.API().NameOf(ref)
	case "images":
		img, _ := m.store.Get(ctx, ref)
		if !strings.HasPrefix(img.ID.String(), "sha256:"+strings.TrimPrefix(ref, "sha256:")) {
			return "" // the request has the name, which may be one of several
		}
		return cmp.Or(strings.Join(img.Tags, " "), img.ID.String())
	case "networks":
		local, _ := m.eng.Networks.NetworkList(ctx, ref)
		for _, n := range local {
			if n.Name == ref {
				return ref
			}
			name = n.Name
		}
	}
	n := m.current()
	if n != nil && n.manager != nil {
		n.manager.Store().View(func(tx store.ReadTx) { name = cmp.Or(nameInCluster(tx, kind, ref), name) })
	}
	return name
}

func nameInCluster(tx store.ReadTx, kind, ref string) string {
	switch strings.TrimPrefix(kind, "skein/") {
	case "services", "updates", "cron", "canaries", "decisions":
		s, err := tx.FindService(ref)
		if err == nil {
			return s.Name
		}
	case "nodes", "drains":
		n, _ := tx.FindNode(ref)
		return n.GetHostname()
	case "networks":
		n, _ := tx.FindNetwork(ref)
		return n.GetName()
	case "secrets":
		d, _ := tx.FindDependency(store.KindSecret, ref)
		return d.GetName()
	case "configs":
		d, _ := tx.FindDependency(store.KindConfig, ref)
		return d.GetName()
	case "join-tokens":
		return idWithPrefix(tx.Cluster().GetLimitedTokens(), ref)
	case "registry":
		return idWithPrefix(tx.Cluster().GetRegistryTokens(), ref)
	}
	return ""
}

// idWithPrefix is for tokens, which have no other name.
func idWithPrefix[T interface{ GetId() string }](list []T, ref string) string {
	i := slices.IndexFunc(list, func(t T) bool { return strings.HasPrefix(t.GetId(), ref) })
	if i < 0 {
		return ""
	}
	return list[i].GetId()
}
