package daemon

import (
	"cmp"
	"context"
	"strings"
)

// objectName returns the name of what a route of a kind refers to, by name, id or the beginning of an id; "" if this node knows none.
func (d *daemon) objectName(ctx context.Context, kind, ref string) (name string) {
	if ref == "" {
		return ""
	}
	switch kind {
	case "containers":
		return d.engine.API().NameOf(ref)
	case "images":
		img, _ := d.store.Get(ctx, ref)
		if !strings.HasPrefix(img.ID.String(), "sha256:"+strings.TrimPrefix(ref, "sha256:")) {
			return "" // the request has the name, which may be one of several
		}
		return cmp.Or(strings.Join(img.Tags, " "), img.ID.String())
	case "networks":
		local, _ := d.engine.Networks.NetworkList(ctx, ref)
		for _, n := range local {
			if n.Name == ref {
				return ref
			}
			name = n.Name
		}
	}
	return cmp.Or(d.cluster.NameOf(kind, ref), name)
}
