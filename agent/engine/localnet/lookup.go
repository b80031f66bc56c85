package localnet

import (
	"cmp"
	"slices"
	"strings"

	"skein/runtime/errkind"
)

// Find resolves a name, id or unique id prefix.
func (n *Networks) Find(ref string) (*Network, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if l := n.exactly(ref); l != nil { // a name may look like the begin of other networks' ids
		return l, nil
	}
	switch ids := n.idsFrom(ref); {
	case ref == "" || len(ids) == 0:
		return nil, errkind.NotFound("network %s not found", ref)
	case len(ids) > 1:
		return nil, errkind.Invalid("network %s is ambiguous (2 matches found on ID prefix)", ref)
	default:
		return n.byID[ids[0]], nil
	}
}

// Has reports whether a network has the name or id.
func (n *Networks) Has(ref string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.exactly(ref) != nil
}

// Matching returns the networks whose name is ref or whose id begins with it, by name. An empty ref matches all.
func (n *Networks) Matching(ref string) []*Network {
	n.mu.Lock()
	defer n.mu.Unlock()
	var found []*Network
	for _, id := range n.idsFrom(ref) {
		found = append(found, n.byID[id])
	}
	if i, ok := n.place(ref); ok && !strings.HasPrefix(n.sorted[i].ID, ref) {
		found = append(found, n.sorted[i])
	}
	slices.SortFunc(found, func(a, b *Network) int { return cmp.Compare(a.Name, b.Name) })
	return found
}

// The callers of the following hold mu, or are alone.

func (n *Networks) list() []*Network { return slices.Clone(n.sorted) }

// exactly returns the network with this id or name, nil if there is none.
func (n *Networks) exactly(ref string) *Network {
	if l, ok := n.byID[ref]; ok {
		return l
	}
	if i, ok := n.place(ref); ok {
		return n.sorted[i]
	}
	return nil
}

// place returns where a name is in sorted, or would be.
func (n *Networks) place(name string) (int, bool) {
	return slices.BinarySearchFunc(n.sorted, name, func(l *Network, name string) int { return cmp.Compare(l.Name, name) })
}

// idsFrom returns the ids that begin with prefix.
func (n *Networks) idsFrom(prefix string) []string {
	first, _ := slices.BinarySearch(n.ids, prefix)
	end := first
	for end < len(n.ids) && strings.HasPrefix(n.ids[end], prefix) {
		end++
	}
	return n.ids[first:end]
}

func (n *Networks) insert(l *Network) {
	i, _ := n.place(l.Name)
	j, _ := slices.BinarySearch(n.ids, l.ID)
	n.byID[l.ID], n.sorted, n.ids = l, slices.Insert(n.sorted, i, l), slices.Insert(n.ids, j, l.ID)
}

func (n *Networks) delete(l *Network) {
	delete(n.byID, l.ID)
	n.sorted = slices.DeleteFunc(n.sorted, func(o *Network) bool { return o == l })
	if i, ok := slices.BinarySearch(n.ids, l.ID); ok {
		n.ids = slices.Delete(n.ids, i, i+1)
	}
}
