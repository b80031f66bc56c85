// This file has the commands that put data in place, move it or remove it, with the steps that the product takes.

package data

import (
	"context"
	"errors"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
)

type command string

const (
	backupRestore command = "backup restore"
	nodeRestore   command = "restore on the node"
	undoRestore   command = "undo"
	resetInPlace  command = "reset in place"
	coldMove      command = "volume mv"
	removeUnused  command = "rm of what is unused"
	nameVolume    command = "naming"
)

var stagesOf = map[command][]stage{
	backupRestore: {planned, copied, lookedFor, checked, decided, writersEnded, betweenRenames, switchedIn},
	nodeRestore:   {copied, lookedFor, checked, decided, writersEnded, betweenRenames, switchedIn},
	undoRestore:   {lookedFor, checked, decided, writersEnded, betweenRenames, switchedIn},
	resetInPlace:  {checked, decided, writersEnded, betweenRenames, switchedIn},
	coldMove:      {planned, copied, decided, stamped},
	removeUnused:  {planned, decided, deleted},
	nameVolume:    {writersEnded, switchedIn},
}

// subject is a service whose data a command is about.
type subject struct {
	account *account
	names   []string // of its volumes
	home    *machine // where the list has them
}

// withSubject makes an act of a command.
func (s *site) withSubject(do func(subject) error) func() error {
	return func() error {
		precious := slices.DeleteFunc(slices.Clone(s.file), func(k kind) bool { return k.disposable })
		sub := s.subjectOf(pick(s.people, precious...).service)
		if sub.home == nil {
			return errNothing
		}
		return do(sub)
	}
}

func (s *site) subjectOf(service string) subject {
	sub := subject{account: s.ledger.accounts[service]}
	for _, m := range s.deployed(service).Spec.TaskTemplate.ContainerSpec.Mounts {
		sub.names = append(sub.names, nameOf(m, service, 1))
	}
	for _, v := range s.list() {
		for _, cp := range v.Copies {
			if v.Name == sub.names[0] && len(cp.Users) > 0 {
				s.locked(func() { sub.home = s.machine(cp.NodeID) })
			}
		}
	}
	return sub
}

// replacing tells the judge what a request is to put in place, and how it has ended.
func (s *site) replacing(sub subject, with map[int]*content, request func() error) error {
	r := &replacement{with: with}
	s.locked(func() {
		s.note("%v are to get %v", sub.names, with)
		sub.account.open = append(sub.account.open, r)
	})
	err := request()
	s.locked(func() {
		r.ended = time.Now()
		r.confirmed = err == nil
	})
	return err
}

// unpack makes volumes of a backup, all or none, and returns their contents.
func (s *site) unpack(ctx context.Context, on *machine, names ...string) (made map[int]*content, err error) {
	s.locked(func() {
		if ctx.Err() != nil || !on.reaches() || slices.ContainsFunc(names, on.hasVolume) {
			err = errors.New("the node is away, or has a volume of that name")
			return
		}
		made = map[int]*content{}
		for i, name := range names {
			made[i] = s.newContent(nil)
			on.put(name, 1, true).files.content = made[i]
			if of, _, _ := volume.ParseKeptName(name); of == outerFolder {
				made[innerMount] = on.unpackInner(name)
			}
		}
		on.daemon.syncer.Changed()
	})
	if err == nil {
		s.reach(copied)
	}
	return made, err
}

// restoreBackup restores all volumes of a service together, mostly where they are.
func (s *site) restoreBackup(sub subject) error {
	to := pick(s.people, sub.home, sub.home, pick(s.people, s.machines...))
	return s.run(backupRestore, to, func(ctx context.Context) error { return s.restoreOn(ctx, to, sub) })
}

func (s *site) restoreOn(ctx context.Context, to *machine, sub subject) error {
	var requests []volume.Request
	var spares []string
	for _, name := range sub.names {
		r := volume.Request{Name: name, Node: to.id, Force: true}
		if name == innerFolder {
			requests = append(requests, r) // Its files are in the spare of the outer one.
			continue
		}
		place, err := s.askVolumes(ctx, "place", r)
		if err != nil || place.Spare == "" {
			return errors.Join(err, errNothing)
		}
		r.Spare = place.Spare
		requests = append(requests, r)
		spares = append(spares, r.Spare)
	}
	s.reach(planned)
	restored, err := s.unpack(ctx, to, spares...)
	if err != nil {
		return err
	}
	to.reportNow(ctx, spares...)
	atOnce := len(requests)
	if s.defect == piecemeal {
		atOnce = 1
	}
	adopt := func(ctx context.Context, t *term) error {
		for together := range slices.Chunk(requests, atOnce) {
			if _, err := t.volumes.Adopt(ctx, together...); err != nil {
				return err
			}
		}
		return nil
	}
	return s.replacing(sub, restored, func() error { return s.atLeader(ctx, adopt) })
}

// restoreOnNode is "volume restore --replace" on a worker, which asks the leader by itself.
func (s *site) restoreOnNode(sub subject) error {
	i := s.users.IntN(len(sub.names))
	name := sub.names[i]
	syncer, err := toNode{s.world, sub.home.id}.syncer()
	if err != nil || isOutside(name) {
		return errNothing
	}
	return s.run(nodeRestore, sub.home, func(ctx context.Context) error {
		var life context.Context
		s.locked(func() { life = sub.home.daemon.life })
		spare := volume.RestoredName(name, time.Now(), 1)
		restored, err := s.unpack(ctx, sub.home, spare)
		if err != nil {
			return err
		}
		with := map[int]*content{i: restored[0]}
		if name == outerFolder {
			with[innerMount] = restored[innerMount]
		}
		err = s.replacing(sub, with, func() error {
			_, err := syncer.Replace(ctx, name, spare)
			return errors.Join(err, life.Err())
		})
		if err == nil {
			syncer.ReportNow(ctx, name)
		}
		return err
	})
}

// undo switches in a spare that an earlier command has left. Those of the same moment must come with it.
func (s *site) undo(sub subject) error {
	name := pick(s.people, sub.names...)
	var spares []string
	s.locked(func() { spares = slices.Sorted(maps.Keys(sub.home.disk)) })
	spares = slices.DeleteFunc(spares, func(spare string) bool {
		of, _, isKept := volume.ParseKeptName(spare)
		return !isKept || of != name
	})
	if len(spares) == 0 {
		return errNothing
	}
	spare := pick(s.people, spares...)
	with := map[int]*content{}
	var hasOtherName bool
	s.locked(func() {
		hasOtherName = sub.home.hasVolume(sub.account.otherName(sub.names[0]) + strings.TrimPrefix(spare, name))
		for i, companion := range sub.names {
			if kept := sub.home.disk[companion+strings.TrimPrefix(spare, name)]; kept != nil {
				with[i] = kept.files.content
			}
		}
		if kept := sub.home.disk[spare]; kept != nil && name == outerFolder {
			with[innerMount] = kept.files.innerContent()
		}
		if name == innerFolder {
			delete(with, 0) // The outer folder does not go back with it.
		}
	})
	if hasOtherName {
		return errNothing // Spares keep their names through a naming, so one command does not undo both: see the limits in the manual.
	}
	return s.replaceBy(undoRestore, sub, with, "adopt", volume.Request{Name: name, Spare: spare, Node: sub.home.id, Force: true})
}

func (s *site) reset(sub subject) error {
	i := s.users.IntN(len(sub.names))
	with := map[int]*content{i: nil}
	if sub.names[i] == outerFolder {
		with[innerMount] = nil
	}
	return s.whileStopped(sub, func() error {
		return s.replaceBy(resetInPlace, sub, with, "reset", volume.Request{Name: sub.names[i], Node: sub.home.id})
	})
}

// replaceBy runs a command that is one request.
func (s *site) replaceBy(name command, sub subject, with map[int]*content, verb string, r volume.Request) error {
	return s.run(name, sub.home, func(ctx context.Context) error {
		return s.replacing(sub, with, func() error {
			_, err := s.askVolumes(ctx, verb, r)
			return err
		})
	})
}

// whileStopped scales a service to 0 for a command that asks for that.
func (s *site) whileStopped(sub subject, do func() error) error {
	if err := s.scaleTo(sub.account.service, 0); err != nil {
		return err
	}
	time.Sleep(6 * time.Second)
	err := do()
	return errors.Join(err, s.scaleTo(sub.account.service, sub.account.replicas))
}

func (s *site) scaleTo(service string, replicas uint64) error {
	return s.changeService(s.deployed(service), func(spec *swarm.ServiceSpec, _ *api.UpdateRequest) { spec.Mode.Replicated.Replicas = &replicas })
}

func (s *site) moveData(sub subject) error {
	to := pick(s.people, s.machines...)
	if to == sub.home || isOutside(sub.names[0]) {
		return errNothing
	}
	if sub.account.service == standbyKind.service {
		return s.meanwhile("move", volume.Request{Name: soloVolume, Node: to.host})
	}
	return s.whileStopped(sub, func() error {
		return s.run(coldMove, pick(s.people, sub.home, to), func(ctx context.Context) error { return s.moveStopped(ctx, sub.names, sub.home, to) })
	})
}

// moveStopped takes the steps of manager/volumes/volumemove.
func (s *site) moveStopped(ctx context.Context, names []string, from, to *machine) error {
	r := &api.VolumeMoveRequest{Volumes: names, From: from.id, To: to.id, Here: to.id}
	ask := func(ctx context.Context, t *term) error {
		_, err := t.control.MoveVolumes(ctx, r)
		return err
	}
	if err := s.atLeader(ctx, ask); err != nil {
		return err
	}
	s.reach(planned)
	if err := s.copyVolumes(ctx, names, from, to); err != nil {
		return err
	}
	s.reach(copied)
	r.Apply = true
	ctx = context.WithoutCancel(ctx)
	if err := s.atLeader(ctx, ask); err != nil {
		if errdefs.IsConflict(err) || errdefs.IsFailedPrecondition(err) {
			s.dropCopies(names, to)
		}
		return err
	}
	_, _ = toNode{s.world, to.id}.Refresh(ctx, &volumepb.RefreshRequest{}) // Its next report does the same.
	s.reach(stamped)
	s.dropCopies(names, from)
	return nil
}

func (s *site) copyVolumes(ctx context.Context, names []string, from, to *machine) (err error) {
	s.locked(func() {
		isRefused := func(name string) bool { return !from.hasVolume(name) || from.isMounted(name) || !to.mayReceive(name) }
		if ctx.Err() != nil || !from.reaches() || !to.reaches() || slices.ContainsFunc(names, isRefused) {
			err = errors.New("a node is away, or refuses")
			return
		}
		for _, name := range names {
			if _, err = to.putAside(name, ""); err != nil {
				return
			}
			sent := from.disk[name].files
			to.put(name, 0, sent.written).files.content = sent.content
		}
		s.note("%v are copied from %s to %s", names, from.host, to.host)
		to.daemon.syncer.Changed()
	})
	return err
}

// mayReceive reports whether a name is free, or is that of a spare folder, which is put aside. The caller has the lock.
func (m *machine) mayReceive(name string) bool {
	return !m.hasVolume(name) || isFolder(name) && m.disk[name].generation == 0
}

// dropCopies is the last word of a move to one of its nodes. No command deletes a folder.
func (s *site) dropCopies(names []string, on *machine) {
	s.locked(func() {
		for _, name := range names {
			if on.reaches() && on.hasVolume(name) && !on.isMounted(name) && !path.IsAbs(name) {
				on.unlink(name)
				on.daemon.syncer.Changed()
			}
		}
	})
}

// tidyUp removes a copy that the list shows without users. If that is a folder, the person deletes its files too.
func (s *site) tidyUp() error {
	var unused []volume.Request
	for _, v := range s.list() {
		if s.restored && v.Waiting != "" {
			return errNothing // What the recovered state misses may be there under a name that it has forgotten.
		}
		for _, cp := range v.Copies {
			if len(cp.Users) == 0 && v.Waiting == "" && (cp.State == volume.Ready || cp.State == volume.Spare) {
				unused = append(unused, volume.Request{Name: v.Name, Node: cp.NodeID})
			}
		}
	}
	if len(unused) == 0 {
		return errNothing
	}
	r := pick(s.people, unused...)
	var on *machine
	s.locked(func() { on = s.machine(r.Node) })
	return s.run(removeUnused, on, func(ctx context.Context) error {
		s.reach(planned)
		_, err := s.askVolumes(ctx, "remove", r)
		return err
	})
}
