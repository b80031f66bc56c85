// This file has storage histories that seeds have found, cut down to their cause.

package data

import (
	"fmt"
	"testing"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/volume"
)

func TestStorageStories(t *testing.T) {
	for _, test := range []struct {
		name  string
		kind  kind
		story func(*site, subject)
	}{
		{"undo-before-report", pairKind, undoBeforeReport},
		{"recovery-after-leaving", seededKind, recoveryAfterLeaving},
		{"tidy-up-before-naming", anonymousKind, tidyUpBeforeNaming},
		{"restore-during-naming", anonymousKind, restoreDuringNaming},
		{"restore-after-renaming", anonymousKind, restoreAfterRenaming},
		{"recovery-after-naming-undone", anonymousKind, recoveryAfterNamingUndone},
		{"move-beside-reports", pairKind, moveBesideReports},
		{"outage-after-unfinished-move", seededKind, outageAfterUnfinishedMove},
		{"disaster-within-pair", pairKind, disasterWithinPair(switchedIn)},
		{"disaster-between-renames", pairKind, disasterWithinPair(betweenRenames)},
		{"disaster-within-pair-elsewhere", pairKind, disasterWithinPairElsewhere},
		{"disaster-within-reset-elsewhere", singleKind, disasterWithinResetElsewhere},
		{"recovery-after-naming", anonymousKind, recoveryAfterNaming},
		{"recovery-after-naming-elsewhere", anonymousKind, recoveryAfterNamingElsewhere},
		{"recovery-after-interrupted-restore-and-naming", anonymousKind, recoveryAfterInterruptedRestoreAndNaming},
		{"recovery-without-the-named-copy", anonymousKind, recoveryWithoutTheNamedCopy},
	} {
		t.Run(test.name, func(t *testing.T) {
			broken, trace := playStorageStory(t, "", test.kind, test.story)
			if violation := firstUnexpected(t, broken); violation != "" {
				t.Errorf("%s\n%s", trace, violation)
			}
		})
	}
}

func playStorageStory(t *testing.T, planted defect, k kind, story func(*site, subject)) (broken []string, trace string) {
	return play(t, 1, planted, map[string]int{}, func(p *people, _ uint64) {
		s := newSite(p, k)
		s.recovers = true
		story(s, s.subjectOf(k.service))
		s.said(s.settle(), "the end")
	})
}

// succeeds is for a step without which a story would show nothing.
func (s *site) succeeds(err error) {
	if err != nil {
		s.locked(func() { s.violate("the story takes place", "%v", err) })
	}
}

// await returns when a command has got to a stage.
func (s *site) await(at stage) {
	point := &breakpoint{at: at, reached: make(chan struct{})}
	s.locked(func() { s.breakpoint = point })
	select {
	case <-point.reached:
	case <-time.After(commandTimeout):
		s.succeeds(fmt.Errorf("nothing happens %s", at))
	}
}

// deployName deploys anonymousKind with a name for its volume, or without one.
func (s *site) deployName(name string) {
	s.file[0].mounts = []mount.Mount{volumeAt(name, anonymousKind.mounts[0].Target)}
	s.succeeds(s.upgrade())
}

// tidyUpBeforeNaming removes what is unused while no task can claim the new name.
func tidyUpBeforeNaming(s *site, sub subject) {
	for _, n := range s.nodes() {
		s.succeeds(s.setAvailability(n, swarm.NodeAvailabilityDrain))
	}
	s.deployName("site_html")
	time.Sleep(10 * time.Second)
	for _, v := range s.list() {
		if v.Name == sub.names[0] && len(v.Copies[0].Users) == 0 {
			_, err := s.askVolumes(s.ctx, "remove", volume.Request{Name: v.Name, Node: sub.home.id})
			s.succeeds(err)
		}
	}
}

// restoreDuringNaming replaces a volume whose node has died while renaming it, and then takes the name away.
func restoreDuringNaming(s *site, sub subject) {
	s.deployName("site_html")
	s.await(switchedIn)
	sub.home.stop(true)
	other := s.otherThan(sub.home)
	s.succeeds(s.restoreOn(s.ctx, other, s.subjectOf(anonymousKind.service)))
	sub.home.start()
	s.succeeds(s.settle())
	s.deployName("")
}

// restoreAfterRenaming keeps restoring the anonymous name from the moment at which the node has given it up.
func restoreAfterRenaming(s *site, sub subject) {
	s.deployName("site_html")
	s.await(switchedIn)

	for range 5 {
		if s.restoreOn(s.ctx, sub.home, sub) == nil {
			s.locked(func() { s.violate(namingKeeps, "%s was restored after it had got another name", sub.names[0]) })
		}
		time.Sleep(time.Second)
	}
}

// recoveryAfterNamingUndone recovers a state from before a volume got a name and lost it again. That leaves nothing to ask a person.
func recoveryAfterNamingUndone(s *site, _ subject) {
	for _, name := range []string{"site_html", ""} {
		s.deployName(name)
		s.await(switchedIn)
		s.succeeds(s.settle())
	}
	s.succeeds(s.recoverState())
	time.Sleep(30 * time.Second)
	if name := s.awaitedBy(anonymousKind.service); name != "" {
		s.locked(func() { s.violate(namingKeeps, "the recovered state does not know %s", name) })
	}
}

// undoBeforeReport names one of two spares that the leader has not heard of.
func undoBeforeReport(s *site, sub subject) {
	now := time.Now()
	with := map[int]*content{}
	s.locked(func() {
		for i, name := range sub.names {
			with[i] = s.newContent(nil)
			sub.home.put(volume.AsideName(name, now, 1), 1, true).files.content = with[i]
		}
	})
	r := volume.Request{Name: sub.names[0], Spare: volume.AsideName(sub.names[0], now, 1), Node: sub.home.id, Force: true}
	s.succeeds(s.replacing(sub, with, func() error {
		_, err := s.askVolumes(s.ctx, "adopt", r)
		return err
	}))
}

// recoveryAfterLeaving recovers a state from before a task left its unwritten folder, and wrote on another node.
func recoveryAfterLeaving(s *site, sub subject) {
	sub.home.stop(true)
	time.Sleep(30 * time.Second)
	s.locked(func() { s.write(sub.account.writer) })
	s.succeeds(s.recoverState())
	time.Sleep(30 * time.Second)
	sub.home.start()
}

// moveBesideReports moves often enough for the target's report to meet the decision.
func moveBesideReports(s *site, sub subject) {
	s.succeeds(s.whileStopped(sub, func() error {
		from := sub.home
		for i := range 60 {
			if to := s.machines[i%len(s.machines)]; to != from {
				s.succeeds(s.moveStopped(s.ctx, sub.names, from, to))
				from = to
			}
			time.Sleep(time.Second)
		}
		return nil
	}))
}

// outageAfterUnfinishedMove leaves copies of an unwritten folder on all other nodes. The task waits on one until that is adopted.
func outageAfterUnfinishedMove(s *site, sub subject) {
	s.succeeds(s.whileStopped(sub, func() error {
		for _, to := range s.machines {
			if to != sub.home {
				s.succeeds(s.copyVolumes(s.ctx, sub.names, sub.home, to))
			}
		}
		return nil
	}))

	var copies map[*machine]*files
	s.locked(func() {
		copies = s.leftoversOf(sub.account)
		copies[sub.home] = sub.home.disk[sub.names[0]].files
	})

	s.succeeds(s.outage())
	if s.heldUpBy(sub.account) == nil {
		s.locked(func() { s.violate(movedIsWritten, "%s does not wait for a person", sub.account.service) })
	}

	s.succeeds(s.settle())
	s.locked(func() { s.judgeKept(copies) })
}
