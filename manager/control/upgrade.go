package control

import (
	"context"
	"strings"
	"time"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/levels"
	"skein/runtime/errkind"
)

// Upgrade shows how far the cluster is with a new version. Asked to, it raises the feature level now, or sets when that happens.
func (s *Server) Upgrade(ctx context.Context, r *api.UpgradeRequest) (*api.UpgradeStatus, error) {
	if r.Finish || r.AfterNanos != 0 {
		if err := s.write(ctx, func(tx store.WriteTx) error { return s.setLevel(tx, r) }); err != nil {
			return nil, err
		}
	}
	out := &api.UpgradeStatus{}
	return out, s.read(ctx, func(tx store.ReadTx) error {
		c := tx.Cluster()
		out.Level, out.Known = c.GetFeatureLevel(), levels.Known(tx, s.member, api.FeatureLevel)
		if hold := c.GetLevelHold(); hold.GetLevel() == out.Known {
			out.Until = hold.Until
		}
		for _, n := range tx.Nodes() {
			if n.Role == api.RoleManager || n.FeatureLevel < api.FeatureLevel {
				version := description(n).Engine.EngineVersion
				out.Nodes = append(out.Nodes, &api.NodeBuild{NodeId: n.Id, Hostname: n.Hostname, Role: n.Role, Version: version, Level: max(1, n.FeatureLevel)})
			}
		}
		return nil
	})
}

func (s *Server) setLevel(tx store.WriteTx, r *api.UpgradeRequest) error {
	c, known := tx.Cluster(), levels.Known(tx, s.member, api.FeatureLevel)
	switch {
	case r.Finish && r.AfterNanos != 0 || r.AfterNanos < 0:
		return errkind.Invalid("upgrade the cluster: want one of \"finish\" and a time from now on")
	case known < api.FeatureLevel:
		var old []string
		for _, n := range tx.Nodes() {
			if n.FeatureLevel < api.FeatureLevel && (n.Role == api.RoleManager || s.member(n.Id)) {
				old = append(old, n.Hostname)
			}
		}
		return errkind.Precondition("upgrade the cluster: these managers run an older version of Skein: %s: install the new one on them first", strings.Join(old, ", "))
	case known <= c.GetFeatureLevel():
		return nil // it is done
	}
	next := levels.Raise(c, known)
	if r.AfterNanos != 0 {
		next = levels.Delay(c, known, s.cfg.Now().Add(time.Duration(r.AfterNanos)))
	}
	tx.Add(api.Expecting("cluster", c.Id, c.Meta.GetVersion()))
	tx.Add(&api.Change{Kind: &api.Change_PutCluster{PutCluster: next}})
	return nil
}

func (s *Server) member(id string) bool {
	member, _, _ := s.cfg.Managers.ManagerStatus(id)
	return member
}
