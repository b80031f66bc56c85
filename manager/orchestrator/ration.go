package orchestrator

import (
	"cmp"
	"time"

	"skein/manager/store"
)

// Many nodes that fall silent within a short time may be overloaded, and not dead. Starting all their tasks at once would silence the rest.
const (
	manySilent   = 4
	silentWindow = time.Minute
)

// ration bounds the replacements of all services together.
type ration struct {
	rate
	limit int   // in a second; 0: none
	step  int64 // in which the nodes were counted
}

// turnToReplace reports whether a lost task may be replaced now, and else when to ask again.
func (p *pass) turnToReplace(lost *store.Task) (later int64, ok bool) {
	if !ownEnd(p.svc, lost) && cmp.Or(p.opts.replaceRate, p.clusterOptions().replaceRate) == nil {
		r := &p.o.ration
		if r.step != p.step {
			r.step, r.limit = p.step, rationOf(p.view, p.now)
		}
		if later, ok := r.take(p.now, r.limit); !ok {
			return later, false
		}
	}
	return p.sum.rate.take(p.now, p.replaceRate())
}

// rationOf is one task for each node that answers, while many do not.
func rationOf(view store.ReadTx, now int64) int {
	silent, ready := 0, 0
	for _, n := range view.Nodes() {
		if n.Status.GetState() == "ready" {
			ready++
		} else if since := downSince(n); since == 0 || now-since < int64(silentWindow) {
			silent++
		}
	}
	if silent < manySilent {
		return 0
	}
	return max(1, ready)
}
