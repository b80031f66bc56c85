package users

import (
	"slices"
	"strings"

	"skein/manager/store"
)

// NameOf returns the name of the object that a route of a kind refers to, by name, id or the beginning of an id; "" if there is none.
func (x Index) NameOf(kind, ref string) (name string) {
	x.Store.View(func(tx store.ReadTx) { name = nameInCluster(tx, kind, ref) })
	return name
}

func nameInCluster(tx store.ReadTx, kind, ref string) string {
	switch strings.TrimPrefix(kind, "skein/") {
	case "services", "updates", "cron", "canaries", "decisions":
		s, err := tx.FindService(ref)
		if err == nil {
			return s.Name
		}
	case "nodes", "drains", "node-labels":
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
	case "tokens":
		for _, t := range tx.Cluster().GetAccess().GetTokens() {
			if t.Id == ref && isLinkOrSession(t) { // nobody has ever seen its id
				return t.Proof.Kind + " of " + t.User
			}
		}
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
