package apps

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"skein/manager/api/health"
	"skein/manager/api/recoverypb"
	"skein/manager/dispatcher/clones"
	"skein/manager/store"
)

func ofRecovery(what string) health.Condition {
	a := ofCluster(health.Recovery)
	a.ObjectID = what
	return a
}

func (f *findings) recovery(s recoverypb.Status) {
	if r := s.Rival; r != nil {
		f.raise(ofRecovery("rival"), "a copy of this cluster, recovered at %s, runs at %s and asks for its nodes: they refuse. After a drill, let that machine leave. To give this cluster up for it: skein swarm recovery accept",
			r.Recovered.Format(time.RFC3339), r.Manager)
	}
	if len(s.Living)+len(s.Refusing) > 0 {
		f.raise(ofRecovery("refused"), "nodes do not follow, since the cluster that this one was recovered from has had a leader since: %.200s. See: skein swarm recovery",
			strings.Join(slices.Concat(s.Living, s.Refusing), ", "))
	}
	var services []string
	for _, k := range s.Kept {
		services = append(services, cmp.Or(k.Service, k.Task))
	}
	if len(services) > 0 {
		f.raise(ofRecovery("kept"), "nodes keep containers that the recovered state does not know, of %.200s. See: skein swarm recovery. To remove them: skein swarm recovery confirm",
			strings.Join(slices.Compact(services), ", "))
	}
}

func (f *findings) clones(tx store.ReadTx, list []clones.Clone) {
	for _, c := range list {
		if n := tx.Node(c.NodeID); n != nil {
			f.raise(ofNode(health.ClonedNode, n), "the machine at %s has the identity of node %s, which runs at %s: it is refused. See \"A cloned machine\" in docs/operate/recovery.md", c.Copy, n.Hostname, c.Original)
		}
	}
}
