package standbys

import (
	"cmp"
	"context"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/manager/volumes/volumemove"
	"skein/runtime/errkind"
	"skein/runtime/shellquote"
)

// Project folders have no standby copies, so nothing of them can be sent ahead. A set that has one moves while its tasks are stopped.

// setToMove returns the set of a volume or a folder.
func (index slotIndex) setToMove(name string) *volumeSet {
	if isBindPath(name) {
		return index.setTiedTo(tie{bindTie, name})
	}
	return index.setOf(name)
}

// bindsToMove returns the binds that cannot stay behind when name moves.
func (s *volumeSet) bindsToMove(name string) (paths []string) {
	isWritten := func(cp *volumes.Copy) bool { return !s.catalog.IsUnwritten(cp) }
	for _, path := range s.binds {
		if path == name || slices.ContainsFunc(s.catalog.Data(path), isWritten) {
			paths = append(paths, path)
		}
	}
	return paths
}

// planFolderMove returns no move if name can go without a folder.
func (s *volumeSet) planFolderMove(name, node string, now time.Time) (*move, error) {
	folders := s.bindsToMove(name)
	if !isBindPath(name) && !slices.ContainsFunc(folders, s.catalog.IsFolder) {
		return nil, nil
	}
	// For this plan only, the folders are volumes of the set.
	s.binds = nil
	for _, path := range folders {
		if err := s.catalog.CheckInProject(path); err != nil {
			return nil, err
		}
		s.addTie(tie{volumeTie, path})
	}
	source, err := s.settledPrimary(name)
	if err != nil {
		return nil, err
	}
	// An inner folder goes along even if it is unwritten, or if no service mounts it any more.
	for _, inner := range s.catalog.InnerLeftBehind(&api.VolumeMove{Volumes: source.names(), FromNode: source.nodeID()}) {
		s.addTie(tie{volumeTie, inner})
		source = append(source, s.catalog.On(inner, source.nodeID()))
	}
	m, err := s.planMove(source, node, now)
	if err != nil {
		return nil, err
	}
	for _, cp := range source {
		if cp.Kind != volume.Bind && s.catalog.On(cp.Name, m.to.Id) != nil {
			return nil, errkind.Precondition(`node %s has a volume %s already: remove it with "skein volume rm --node %s %s", or name another node`, m.to.Hostname, cp.Name, shellquote.Word(m.to.Hostname), shellquote.Word(cp.Name))
		}
	}
	return m, s.catalog.CheckFoldersMove(&api.VolumeMove{Volumes: source.names(), FromNode: source.nodeID(), ToNode: m.to.Id})
}

// moveStopped stops the tasks, and does what "volume mv" does without --live. If it breaks off, tidy lets the tasks start again, as after
// any move. For that, each folder has a record while it moves, and is a set of its own.
func (s *Server) moveStopped(ctx context.Context, m *move, from *store.Node) (volume.Handover, error) {
	mover := volumemove.Manager{Control: s.env.Control, DialNode: s.env.DialNode}
	if err := mover.CheckFolders(ctx, nodesOfMove(from, m.to), m.source.names()); err != nil {
		return volume.Handover{}, err
	}
	stopped := time.Now()
	for _, cp := range m.source {
		if err := s.stopTasks(ctx, newMove(primary{cp}, m.to)); err != nil {
			return volume.Handover{}, err
		}
	}
	moved, err := mover.Move(ctx, endpoint.VolumeMove{Volumes: m.source.names(), From: from.Id, To: m.to.Id})
	return volume.Handover{Volumes: moved.Volumes, From: moved.From, To: moved.To, Stopped: time.Since(stopped)}, err
}

// moveAnyKind moves a volume or a folder with all that its tasks have beside it.
func (s *Server) moveAnyKind(ctx context.Context, name, node string) (out volume.Handover, err error) {
	var m *move
	var from *store.Node
	var users []string
	undecodable := s.env.Store.View(func(tx store.ReadTx) {
		set := indexSlots(tx).setToMove(name)
		users = set.serviceNames()
		if m, err = set.planFolderMove(name, node, time.Now()); m != nil {
			from = tx.Node(m.source.nodeID())
		}
	})
	if err := cmp.Or(undecodable, err); err != nil {
		return out, err
	}
	if m == nil {
		return s.move(ctx, name, node)
	}
	out, err = s.moveStopped(ctx, m, from)
	out.Users = users
	return out, err
}
