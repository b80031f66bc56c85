package routes

import (
	"context"
	"maps"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/route"
	"skein/manager/store"
	"skein/manager/store/routestate"
)

const (
	followWait  = 45 * time.Second // after it a node asks again, and so notices a manager that fell silent
	followBytes = 1 << 20          // an answer takes no further document beyond it
)

// FollowCertificates tells a node how the stored certificates and challenges differ from those that it has. A node that serves no
// routes is to have none.
func (p *Proxies) FollowCertificates(ctx context.Context, r *api.CertificateVersions) (*api.CertificateChanges, error) {
	t := p.term.Load()
	if t == nil {
		return nil, errNotLeading()
	}
	for limit := time.After(followWait); ; {
		var diff *api.CertificateChanges
		var changed <-chan struct{}
		p.view(t, func(tx store.ReadTx) {
			if n := tx.Node(r.NodeId); n == nil || route.Excluded(n.Labels, store.ClusterLabels(tx)) {
				diff = &api.CertificateChanges{Removed: slices.Collect(maps.Keys(r.Versions))}
				if delete(t.followed, r.NodeId); len(diff.Removed) == 0 {
					changed = t.changed
				}
			} else if diff = difference(tx, r.Versions); len(diff.Set)+len(diff.Removed) == 0 {
				changed, t.followed[r.NodeId] = t.changed, tx.Version()
				broadcast(&t.progress)
			} else {
				delete(t.followed, r.NodeId)
			}
		})
		if changed == nil {
			return diff, nil
		}
		select {
		case <-changed:
		case <-limit:
			return diff, nil
		case <-t.ended:
			return nil, errNotLeading()
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

func eachFollowed(tx store.ReadTx, f func(*api.Document)) {
	for _, prefix := range []string{routestate.Challenges.ID(""), routestate.Certificates.ID("")} {
		tx.EachDocument(prefix, func(d *api.Document) bool { f(d); return true })
	}
}

func difference(tx store.ReadTx, has map[string]uint64) *api.CertificateChanges {
	diff, size, stored := &api.CertificateChanges{}, 0, map[string]bool{}
	eachFollowed(tx, func(d *api.Document) {
		stored[d.Id] = true
		if has[d.Id] != d.Meta.GetVersion() && size < followBytes {
			diff.Set, size = append(diff.Set, d), size+len(d.Json)
		}
	})
	for id := range has {
		if !stored[id] && size < followBytes { // not before its successor has arrived
			diff.Removed = append(diff.Removed, id)
		}
	}
	return diff
}

// Delivered returns when every ready node that answers for routes has the certificates and challenges that are stored now, or with the
// error of ctx. Nodes follow them only while a route exists.
func (p *Proxies) Delivered(ctx context.Context) error {
	t := p.term.Load()
	if t == nil {
		return errNotLeading()
	}
	var version uint64
	p.env.Store.View(func(tx store.ReadTx) {
		eachFollowed(tx, func(d *api.Document) { version = max(version, d.Meta.GetVersion()) })
	})
	for {
		var progress <-chan struct{}
		p.view(t, func(tx store.ReadTx) {
			nodes, _ := serving(tx)
			if slices.ContainsFunc(nodes, func(n *store.Node) bool { return t.followed[n.Id] < version }) {
				progress = t.progress
			}
		})
		if progress == nil {
			return nil
		}
		select {
		case <-progress:
		case <-t.ended:
			return errNotLeading()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
