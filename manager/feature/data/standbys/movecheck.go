package standbys

import (
	"cmp"
	"context"
	"time"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/volumes/volumemove"
	"skein/runtime/errkind"
)

// CheckMove returns why the copy of a volume cannot move off a node, as far as that is known without copying it. It changes nothing.
func (s *Server) CheckMove(ctx context.Context, name, node string) (err error) {
	var from, to *store.Node
	var names []string
	undecodable := s.env.Store.View(func(tx store.ReadTx) {
		from, err = tx.FindNode(node)
		if err == nil {
			names, to, err = indexSlots(tx).setToMove(name).planMoveOff(name, from, time.Now())
		}
	})
	if err := cmp.Or(undecodable, err); err != nil {
		return err
	}

	mover := volumemove.Manager{DialNode: s.env.DialNode}
	return mover.CheckFolders(ctx, nodesOfMove(from, to), names)
}

// planMoveOff returns the volumes that would leave a node with name, and the node that would get them. A copy that holds no task goes
// alone, to a node that the caller has yet to choose.
func (s *volumeSet) planMoveOff(name string, from *store.Node, now time.Time) (names []string, to *store.Node, _ error) {
	cp := s.catalog.On(name, from.Id)
	if cp == nil {
		return nil, nil, errkind.NotFound(`node %s does not have it: see "skein volume ls --cluster"`, from.Hostname)
	}
	if !s.catalog.IsBound(cp) {
		inner := s.catalog.InnerLeftBehind(&api.VolumeMove{Volumes: []string{name}, FromNode: from.Id})
		return append([]string{name}, inner...), nil, s.catalog.CheckInProject(name)
	}

	m, err := s.planFolderMove(name, "", now)
	if err != nil {
		return nil, nil, err
	}
	if m == nil {
		source, err := s.settledPrimary(name)
		if err != nil {
			return nil, nil, err
		}
		if m, err = s.planMove(source, "", now); err != nil {
			return nil, nil, err
		}
	}
	return m.source.names(), m.to, nil
}

// nodesOfMove accepts a nil target.
func nodesOfMove(from, to *store.Node) *api.VolumeMovePlan {
	return &api.VolumeMovePlan{
		FromNode: from.Id, FromHostname: from.Hostname, FromAddr: from.RpcAddr,
		ToNode: to.GetId(), ToHostname: to.GetHostname(), ToAddr: to.GetRpcAddr(),
	}
}
