// This file has what people do to a database with a standby copy, wisely or not.

package data

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
)

func (p *people) standbyActs() []act {
	return []act{
		{"volume rm --force", 1, func() error { return p.overrule(p.removeSource) }},
		{"restore of older data", 1, func() error { return p.overrule(p.restoreOlderData) }},
		{"reset", 1, func() error { return p.overrule(p.resetSource) }},
		{"failover --force", 1, func() error { return p.overrule(p.forceFailover) }},
		{"failover --force when calm", 1, p.forceWhenCalm},
		{"setting removed", 1, p.removeSetting},
		{"shutdown", 1, p.shutDown},
		{"power cut", 1, p.cutPower},
		{"pauses time out", 1, p.overloadDatabase},
		{"dead disk", 1, p.killDisk},
		{"full disk", 1, p.fillDisk},
	}
}

// protected waits for calm, and returns the database's machine and that of its standby copy. A restored state is left to the other acts.
func (p *people) protected() (source, standby *machine, _ error) {
	if p.restored {
		return nil, nil, errNothing
	}
	source = p.calmDown()
	p.locked(func() {
		for _, m := range p.machines {
			if source != nil && m != source && m.standby != nil && m.standby.of == source.disk[soloVolume].files {
				standby = m
			}
		}
	})
	if standby == nil {
		return nil, nil, errNothing
	}
	return source, standby, nil
}

// overrule gives a command while the database's machine, the standby's or the leader may be failing. A round or the automatic failover may
// be under way.
func (p *people) overrule(command func(source *machine) error) error {
	source, standby, err := p.protected()
	if err != nil {
		return err
	}
	p.locked(func() { p.writes.overruled = true })
	var dead []*machine
	switch p.users.IntN(4) {
	case 0:
	case 1:
		p.locked(func() { source.cutFor(p.upTo(2 * time.Minute)) })
	default:
		dead = append(dead, source)
	}
	if p.users.IntN(4) == 0 {
		dead = append(dead, standby)
	}
	for _, m := range dead {
		p.said(nil, "%s dies", m.host)
		m.stop(true)
	}
	time.Sleep(p.upTo(leaseTime + 10*time.Second))
	err = command(source)
	if p.users.IntN(3) == 0 {
		time.Sleep(p.upTo(300 * time.Millisecond))
		_ = p.changeLeader() // It cannot fail.
	}
	time.Sleep(leaseTime)
	for _, m := range dead {
		m.start()
	}
	p.cleanUp()
	return err
}

// cleanUp waits until the database runs, and removes the volumes that it does not run on, so that their nodes can take a standby copy.
func (p *people) cleanUp() {
	writer := p.calmDown()
	for _, m := range p.machines {
		if writer != nil && m != writer {
			_ = p.call("POST "+volume.Path+"/remove", "", volume.Request{Name: soloVolume, Node: m.id}, nil) // Most have none.
		}
	}
	p.locked(func() {
		p.writes.overruled = false
		if writer != nil {
			real := writer.disk[soloVolume].files
			p.truth.real[soloVolume] = real
			p.writes.givenUp = slices.DeleteFunc(p.writes.givenUp, func(f *files) bool { return f == real })
		}
	})
}

// giveUp asks the leader for something that ends the life of the data on a machine.
func (p *people) giveUp(source *machine, verb string, r volume.Request) error {
	var f *files
	p.locked(func() { f = source.disk[soloVolume].files })
	r.Name = soloVolume
	r.Force = true
	err := p.call("POST "+volume.Path+"/"+verb, "", r, nil)
	p.said(err, "%s %+v", verb, r)
	if err == nil {
		p.locked(func() { p.writes.givenUp = append(p.writes.givenUp, f) })
	}
	return err
}

func (p *people) removeSource(source *machine) error {
	return p.giveUp(source, "remove", volume.Request{Node: source.id})
}

func (p *people) resetSource(source *machine) error {
	return p.giveUp(source, "reset", volume.Request{})
}

// restoreOlderData puts other files on a machine that has none of the name. That may be the standby's.
func (p *people) restoreOlderData(source *machine) error {
	to := pick(p, slices.DeleteFunc(slices.Clone(p.machines), func(m *machine) bool { return m == source })...)
	isFree := false
	p.locked(func() {
		isFree = to.reaches() && to.disk[soloVolume] == nil
		if isFree {
			to.put(soloVolume, 1, true)
		}
	})
	if !isFree {
		return errNothing
	}
	return p.giveUp(source, "adopt", volume.Request{Node: to.id})
}

func (p *people) forceFailover(*machine) error {
	return p.meanwhile("failover", volume.Request{Name: soloVolume, Force: true})
}

// forceWhenCalm forces a failover between healthy machines, which has no excuse for a loss.
func (p *people) forceWhenCalm() error {
	source, _, err := p.protected()
	if err != nil {
		return err
	}
	var old *files
	var sparesBefore int
	p.locked(func() {
		old = source.disk[soloVolume].files
		sparesBefore = len(p.writes.spares)
	})
	if err := p.call("POST "+volume.Path+"/failover", "", volume.Request{Name: soloVolume, Force: true}, nil); err != nil {
		return err
	}
	p.locked(func() {
		p.judgeSaved("a forced failover")
		if len(p.writes.spares) == sparesBefore || p.holder(soloVolume, old) == nil {
			p.violate(keepsNewest, "a forced failover has not kept the previous snapshot and the old copy")
		}
	})
	return nil
}

// judgeSaved checks that the data which has just taken over has all writes. The caller has the lock.
func (p *people) judgeSaved(what string) {
	origin := p.writes.origins[p.truth.real[soloVolume]]
	if origin == nil {
		p.violate(failsOver, "nothing has taken over after %s", what)
	} else if lost := p.writes.missingFrom(origin); lost > 0 {
		p.violate(savesWrites, "%s has lost %v", what, lost)
	}
}

// shutDown does what a daemon does when its machine shuts down, and keeps the machine off until the database has failed over.
func (p *people) shutDown() error {
	source, _, err := p.protected()
	if err != nil {
		return err
	}
	source.daemon.tasks.Retire(p.ctx, func(*api.Assignment) bool { return false })
	_, err = p.term.standbys.Flush(p.ctx, &volumepb.FlushRequest{NodeId: source.id})
	p.said(err, "%s shuts down", source.host)
	source.stop(true)
	time.Sleep(2 * leaseTime)
	p.locked(func() { p.judgeSaved("a clean shutdown") })
	source.start()
	return err
}

// cutPower stops all machines. That of the database boots last.
func (p *people) cutPower() error {
	source, _, err := p.protected()
	if err != nil {
		return err
	}
	p.resign()
	for _, m := range p.machines {
		m.stop(true)
	}
	time.Sleep(p.upTo(30 * time.Second))
	for _, m := range p.machines {
		if m != source {
			m.start()
		}
	}
	p.elect()
	time.Sleep(p.upTo(4 * time.Minute))
	if m, _ := p.writer(); m != nil {
		p.locked(func() { p.violate(savesWrites, "solo runs on %s while %s boots with all writes", m.host, source.host) })
	}
	source.start()
	return nil
}

// removeSetting ends the standby setting for a while, at times while the database's machine is dead.
func (p *people) removeSetting() error {
	source, standby, err := p.protected()
	if err != nil {
		return err
	}
	isDead := p.users.IntN(2) == 0
	if isDead {
		source.stop(true)
		time.Sleep(2 * silence)
	}
	var labels map[string]string
	err = p.changeService(p.services()[0], func(s *swarm.ServiceSpec, _ *api.UpdateRequest) {
		labels = maps.Clone(s.Labels)
		maps.DeleteFunc(s.Labels, func(key, _ string) bool { return strings.HasPrefix(key, volume.LabelStandby) })
		s.Labels[volume.LabelStandby+".solo."+volume.KeyEnabled] = "off"
	})
	time.Sleep(leaseTime)
	p.locked(func() {
		switch isKept := standby.standby != nil; {
		case err != nil:
		case isDead && !isKept:
			p.violate(keepsNewest, "the standby copy is gone while %s is dead", source.host)
		case !isDead && isKept:
			p.violate(comesBack, "the standby copy has outlived its setting")
		}
	})
	if isDead {
		source.start()
	}
	return errors.Join(err, p.changeService(p.services()[0], func(s *swarm.ServiceSpec, _ *api.UpdateRequest) { s.Labels = labels }))
}
