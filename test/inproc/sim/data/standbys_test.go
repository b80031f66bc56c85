package data

import (
	"context"
	"errors"
	"slices"
	"time"

	"google.golang.org/grpc"

	"skein/manager/api/volumepb"
)

// standby is a copy on a node. Histories have one volume with a standby, so a round has one.
type standby struct {
	stamp   *volumepb.Stamp
	round   string
	time    int64 // 0: it is no snapshot
	of      *files
	content *content
	taken   time.Time // when the files were really read
	starts  int       // of those files by then
	written bool      // meanwhile
	stopped bool      // it is the last round of a move
}

// acts fails for a restored cluster, whose original may still be there. The caller has the lock.
func (w *world) acts(what string) {
	if w.drill {
		w.violate(drillsRest, "a restored cluster %s before anybody has confirmed that the original is gone", what)
	}
}

func (n toNode) locked(ctx context.Context, f func(*machine) error) (*volumepb.Done, error) {
	return onNode(ctx, n, 100*time.Millisecond, func(m *machine, _ *daemon) (_ *volumepb.Done, err error) {
		n.w.locked(func() { err = f(m) })
		return &volumepb.Done{}, err
	})
}

func (n toNode) Expect(ctx context.Context, r *volumepb.Round, _ ...grpc.CallOption) (*volumepb.Done, error) {
	return n.locked(ctx, func(m *machine) error {
		want := r.Volumes[0]
		if own := m.disk[want.Name]; own != nil && own.id == want.Id && own.generation > want.Generation ||
			m.standby != nil && m.standby.stamp.Id == want.Id && m.standby.stamp.Generation > want.Generation {
			return errors.New("it has a newer generation")
		}
		m.expected = r.Id
		return nil
	})
}

func (n toNode) Send(ctx context.Context, r *volumepb.Round, _ ...grpc.CallOption) (*volumepb.Sent, error) {
	var next standby
	want := r.Volumes[0]
	_, err := n.locked(ctx, func(m *machine) error {
		if err := m.diskError(); err != nil {
			return err
		}
		own := m.disk[want.Name]
		if own == nil || own.id != want.Id || own.generation != want.Generation {
			return errors.New("it has other data")
		}
		next = standby{stamp: want, round: r.Id, time: r.Time, of: own.files, taken: time.Now(), starts: own.files.starts, written: m.runsWith(want.Name), stopped: r.Stopped}
		next.content = own.files.content
		if r.Stopped && next.written {
			return errors.New("a container runs with it")
		}
		return nil
	})
	if err == nil && next.written {
		err = n.w.pauseForSnapshot(r)
	}
	if err == nil {
		err = n.w.takes(ctx, 2*time.Second)
	}
	if err != nil {
		return nil, err
	}
	_, err = n.locked(ctx, func(m *machine) error {
		to := n.w.machine(r.ToNode)
		if !m.meets(to) || to.expected != r.Id {
			return errAway
		}
		switch {
		case r.Rough:
			next.time = 0
		case r.Stopped && n.w.defect == hurried:
			next.written = true
		case !r.Stopped:
			n.w.acts("overwrites a standby copy")
		}
		n.w.judgeOverwrite(to, &next)
		to.standby, to.expected = &next, ""
		return nil
	})
	return &volumepb.Sent{Time: r.Time}, err
}

func (m *machine) runsWith(name string) bool {
	for _, c := range m.containers {
		if c.running && slices.Contains(c.names, name) {
			return true
		}
	}
	return false
}

func (toNode) Receive(context.Context, ...grpc.CallOption) (grpc.BidiStreamingClient[volumepb.Part, volumepb.Part], error) {
	panic("a manager sends no files")
}

func (n toNode) Seal(ctx context.Context, _ *volumepb.Names, _ ...grpc.CallOption) (sealed *volumepb.Round, _ error) {
	_, err := n.locked(ctx, func(m *machine) error {
		if m.expected = ""; m.standby == nil || m.standby.time == 0 {
			return errors.New("its copy is not whole")
		}
		sealed = &volumepb.Round{Id: m.standby.round, Time: m.standby.time, Volumes: []*volumepb.Stamp{m.standby.stamp}}
		return nil
	})
	return sealed, err
}

func (n toNode) Promote(ctx context.Context, r *volumepb.Round, _ ...grpc.CallOption) (*volumepb.Done, error) {
	return n.locked(ctx, func(m *machine) error {
		want, s := r.Volumes[0], m.standby
		if own := m.disk[want.Name]; own != nil && own.id == want.Id && own.generation >= want.Generation {
			return nil
		}
		if s == nil || s.time == 0 || s.round != r.Id || m.runsWith(want.Name) {
			return errors.New("its copy is another")
		}
		if n.w.moving && s.stopped && (s.written || s.starts != s.of.starts) {
			n.w.violate(movesAll, "%s has moved to %s without its last writes", want.Name, m.host)
		}
		if n.w.ledger != nil {
			if _, err := m.putAside(want.Name, ""); err != nil {
				return err
			}
			n.w.judgeTakeover(s.content)
		}
		made := m.put(want.Name, want.Generation, true)
		made.files.content = s.content
		made.id, m.standby, n.w.truth.real[want.Name] = want.Id, nil, made.files
		n.w.writes.continues(made.files, s)
		n.w.note("%s: its copy of #%d is %s #%d, generation %d", m.host, s.of.serial, want.Name, made.files.serial, want.Generation)
		n.w.counts["handovers"]++
		m.daemon.syncer.Changed()
		return nil
	})
}

// Count has nothing to say, because no simulated disk goes back in time. Package agent/volumes/standby has the histories in which one does.
func (n toNode) Count(ctx context.Context, _ *volumepb.CountRequest, _ ...grpc.CallOption) (*volumepb.Counted, error) {
	_, err := n.locked(ctx, func(*machine) error { return nil })
	return &volumepb.Counted{}, err
}

func (n toNode) Drop(ctx context.Context, _ *volumepb.DropRequest, _ ...grpc.CallOption) (*volumepb.Done, error) {
	return n.locked(ctx, func(m *machine) error {
		n.w.acts("deletes a standby copy")
		n.w.counts["standby copies deleted"]++
		n.w.judgeDeletion(m)
		m.standby = nil
		return nil
	})
}

func (n toNode) Keep(ctx context.Context, r *volumepb.KeepRequest, _ ...grpc.CallOption) (*volumepb.Names, error) {
	_, err := n.locked(ctx, func(m *machine) error {
		m.expected = ""
		isWhole := m.standby != nil && m.standby.time != 0
		if r.Duplicate && (!isWhole || n.w.defect == abrupt) {
			return errors.New("it cannot duplicate its copy")
		}
		if isWhole && n.w.defect != wasteful {
			n.w.note("%s: its copy of #%d is kept as a spare", m.host, m.standby.of.serial)
			n.w.writes.spares = append(n.w.writes.spares, m.standby)
			n.w.counts["spares"]++
		}
		if !r.Duplicate {
			n.w.judgeDeletion(m)
			m.standby = nil
		}
		return nil
	})
	return &volumepb.Names{}, err
}

func (n toNode) Release(ctx context.Context, r *volumepb.Round, _ ...grpc.CallOption) (*volumepb.Done, error) {
	return n.locked(ctx, func(m *machine) error {
		name := r.Volumes[0].Name
		if own := m.disk[name]; own != nil && own.files == n.w.truth.real[name] {
			n.w.violate(onlyPerson, "a move deletes the data of %s on %s", name, m.host)
		}
		delete(m.disk, name)
		m.daemon.syncer.Changed()
		return nil
	})
}
