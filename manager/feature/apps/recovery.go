package alerts

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"skein/manager/api/alert"
	"skein/manager/api/recoverypb"
	"skein/manager/dispatcher/clones"
	"skein/manager/store"
)

// doubles is what the leader knows of a second cluster, or of second machines.
type doubles struct {
	recovery recoverypb.Status
	clones   []clones.Clone
}

func (s server) doubles() (d doubles) {
	if s.Recovery != nil {
		d.recovery = s.Recovery()
	}
	if s.Clones != nil {
		d.clones = s.Clones()
	}
	return d
}

func ofRecovery(what string) alert.Alert {
	a := ofCluster(alert.Recovery)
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
			f.raise(ofNode(alert.ClonedNode, n), "the machine at %s has the identity of node %s, which runs at %s: it is refused. See \"A cloned machine\" in docs/operate/recovery.md", c.Copy, n.Hostname, c.Original)
		}
	}
}
