package standby

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"skein/agent/volumes"
	"skein/agent/volumes/snapshot"
	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/runtime/errkind"
)

func (s state) isWhole() bool { return s.Time != 0 }

// overwritesReplacedData reports whether one of the copies is a snapshot of data that the volumes of a round do not continue.
func overwritesReplacedData(round *volumepb.Round, copies []state) bool {
	for i, c := range copies {
		if !c.isWhole() {
			continue
		}
		if c.ID != round.Volumes[i].Id {
			return true
		}
		// A leader of an older version does not say which generations a volume continues.
		if i < len(round.ContinuesFrom) && c.Generation < round.ContinuesFrom[i] {
			return true
		}
	}
	return false
}

// Keep implements volumepb.NodeStandbysServer. It may be repeated.
func (s *Server) Keep(ctx context.Context, r *volumepb.KeepRequest) (*volumepb.Names, error) {
	spares := &volumepb.Names{}
	err := s.with(ctx, r.Names, func(ctx context.Context) error {
		list, err := s.copies.readStates(r.Names)
		if err != nil {
			return err
		}
		if r.Duplicate {
			spares.Names, err = s.duplicate(ctx, list)
		} else {
			spares.Names, err = s.keep(list)
		}
		return err
	})
	return spares, api.ToGRPC(err)
}

// keep renames the copies that are whole to spare volumes, which takes no room. The others are of no moment, and are deleted.
func (s *Server) keep(list []state) (spares []string, _ error) {
	for _, c := range list {
		if !c.isWhole() {
			if err := s.copies.drop([]string{c.Name}); err != nil {
				return nil, err
			}
			continue
		}
		spare := s.spareFor(c)
		if err := s.Store.KeepStandby(c.Name, spare); err != nil {
			return nil, err
		}
		// Nothing reads this file in a volume, so it does no harm if it stays.
		_ = os.Remove(filepath.Join(filepath.Dir(s.Store.Path(spare.Name)), copyFile))
		s.announce(c, spare.Name)
		spares = append(spares, spare.Name)
	}
	return spares, nil
}

// spareFor returns a volume with a free name. It has no labels, so that it is not deleted with a stack.
func (s *Server) spareFor(c state) volumes.Volume {
	for number := 1; ; number++ {
		name := volume.SpareName(c.Name, time.Unix(0, c.Time), number)
		if _, err := s.Store.Get(name); err != nil {
			return volumes.Volume{Name: name, Options: c.Options, WasAhead: c.WasAhead}
		}
	}
}

func (s *Server) announce(c state, spare string) {
	s.Engine.Announce(spare)
	s.Logger.Info("a standby copy is kept as a spare volume", "volume", c.Name, "spare", spare)
}

// duplicate makes a spare volume of each copy, and leaves the copies as they are. None appears before all are written.
func (s *Server) duplicate(ctx context.Context, list []state) (spares []string, _ error) {
	var size int64
	for _, c := range list {
		if !c.isWhole() {
			return nil, errkind.Precondition("its copy of volume %s is not whole", c.Name)
		}
		size += volumes.SizeOf(volumes.DataIn(s.copies.dir(c.Name)))
	}
	if err := snapshot.CheckRoom(s.Store.Standbys(), size, s.Reserve); err != nil {
		return nil, err
	}
	var staged []*volumes.Staged
	for _, c := range list {
		spare := s.spareFor(c)
		made, err := s.Store.Stage(spare, func(dir string) error {
			return s.copyTree(ctx, volumes.DataIn(s.copies.dir(c.Name)), volumes.DataIn(dir))
		})
		if err != nil {
			return nil, fmt.Errorf("duplicate the standby copy of %s: %w", c.Name, err)
		}
		defer made.Discard() // What cannot be deleted now goes at the next start.
		staged = append(staged, made)
		spares = append(spares, spare.Name)
	}
	for i, made := range staged {
		if err := made.Publish(); err != nil {
			return nil, err
		}
		s.announce(list[i], spares[i])
	}
	return spares, nil
}

// copyTree copies as a first round does, so it keeps all that a standby copy keeps: holes, hard links and attributes.
func (s *Server) copyTree(ctx context.Context, from, to string) error {
	if err := os.Mkdir(to, 0o700); err != nil {
		return err
	}
	spool, err := s.Store.Scratch()
	if err != nil {
		return err
	}
	source, err := snapshot.NewSender([]string{from}, spool, s.Reserve)
	if err != nil {
		return err
	}
	changes, sink := io.Pipe()
	sent := make(chan struct{})
	go func() {
		defer close(sent)
		sink.CloseWithError(source.Send(ctx, sink, nil))
	}()
	guarded := io.TeeReader(changes, snapshot.RoomGuard(spool, s.Reserve))
	err = snapshot.Apply([]string{to}, guarded, snapshot.Applying{})
	changes.CloseWithError(err)
	<-sent
	return errors.Join(err, source.Close())
}
