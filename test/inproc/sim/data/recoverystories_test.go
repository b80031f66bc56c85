// This file has the stories in which a recovered state finds newer data under a name that it does not know.

package data

import (
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/volume"
)

var singleKind = kind{service: "site_single", replicas: 1, mounts: []mount.Mount{volumeAt("site_pg", "/pg")}}

// allHaveReported is enough time for the nodes to find a recovered state, and for that to start what it will.
const allHaveReported = 30 * time.Second

var adoptCommand = regexp.MustCompile(`"skein volume adopt --spare (\S+) (\S+) (\S+)"`)

// followAdvice runs the command that a waiting service names. That alone must bring the service back.
func (s *site) followAdvice(sub subject) {
	time.Sleep(allHaveReported)

	var words []string
	for _, v := range s.list() {
		if slices.Contains(v.Waiters, sub.account.service) {
			words = adoptCommand.FindStringSubmatch(v.Waiting)
		}
	}
	if words == nil {
		s.succeeds(fmt.Errorf("%s does not wait with a command that switches to the newer copy", sub.account.service))
		return
	}

	_, err := s.askVolumes(s.ctx, "adopt", volume.Request{Spare: words[1], Name: words[2], Node: words[3], Force: true})
	s.succeeds(err)

	time.Sleep(allHaveReported)
	if service := s.restless(); service != "" {
		s.succeeds(fmt.Errorf("%s does not run after %s", service, words[0]))
	}
}

func (s *site) otherThan(m *machine) *machine {
	return s.machines[slices.IndexFunc(s.machines, func(other *machine) bool { return other != m })]
}

// disasterWithinPair loses the record of a switch whose node has died at a stage of the first of two volumes.
func disasterWithinPair(at stage) func(*site, subject) {
	return func(s *site, sub subject) {
		go func() { s.said(s.restoreOn(s.ctx, sub.home, sub), "restore") }()
		s.await(at)
		s.interrupt(disaster, sub.home, nil)
		s.followAdvice(sub)
	}
}

// disasterWithinPairElsewhere does the same on a node that has nothing to put aside, while the former one is down.
func disasterWithinPairElsewhere(s *site, sub subject) {
	other := s.otherThan(sub.home)
	sub.home.stop(true)

	go func() { s.said(s.restoreOn(s.ctx, other, sub), "restore") }()
	s.await(switchedIn)
	s.interrupt(disaster, other, nil)

	time.Sleep(allHaveReported)
	sub.home.start()
	time.Sleep(allHaveReported)

	// Both nodes have the first volume. Choosing the restored one must not start the task beside the former second one.
	_, err := s.askVolumes(s.ctx, "adopt", volume.Request{Name: sub.names[0], Node: other.id, Force: true})
	s.succeeds(err)
	s.followAdvice(sub)
}

// disasterWithinResetElsewhere leaves a volume's newest data only in what was put aside. The backup has the volume on another node.
func disasterWithinResetElsewhere(s *site, sub subject) {
	other := s.restoreWhileHomeIsDown(sub)
	s.succeeds(s.scaleTo(sub.account.service, 0))
	time.Sleep(allHaveReported)

	go func() {
		_, err := s.askVolumes(s.ctx, "reset", volume.Request{Name: sub.names[0], Node: other.id})
		s.said(err, "reset")
	}()
	s.await(betweenRenames)
	s.interrupt(disaster, other, nil)

	time.Sleep(allHaveReported)
	sub.home.start()
	s.followAdvice(sub)
}

// restoreWhileHomeIsDown returns the machine to which it has restored a service. Nothing on the former one shows that it is outdated.
func (s *site) restoreWhileHomeIsDown(sub subject) *machine {
	other := s.otherThan(sub.home)
	sub.home.stop(true)
	s.succeeds(s.restoreOn(s.ctx, other, sub))
	time.Sleep(allHaveReported)
	return other
}

// giveName names the volume of anonymousKind, and lets its task write to that.
func (s *site) giveName() {
	s.deployName("site_html")
	s.await(switchedIn)
	time.Sleep(allHaveReported)
}

// recoveryAfterNaming recovers a state from before a volume got its name.
func recoveryAfterNaming(s *site, sub subject) {
	s.giveName()
	s.succeeds(s.recoverState())
	s.followAdvice(sub)
}

// recoveryAfterNamingElsewhere recovers a state from before a volume was restored to another node, and got a name there.
func recoveryAfterNamingElsewhere(s *site, sub subject) {
	s.restoreWhileHomeIsDown(sub)
	s.giveName()
	s.succeeds(s.recoverState())

	time.Sleep(allHaveReported)
	sub.home.start()
	s.followAdvice(sub)
}

// recoveryAfterInterruptedRestoreAndNaming has the restore fail after its decision. The former node is up and has no task that ends, so it
// reports only if it is asked to. After the recovery it is the first to report.
func recoveryAfterInterruptedRestoreAndNaming(s *site, sub subject) {
	other := s.otherThan(sub.home)
	s.succeeds(s.whileStopped(sub, func() error {
		go func() { s.said(s.restoreOn(s.ctx, other, sub), "restore") }()
		s.await(switchedIn)
		other.stop(true)
		time.Sleep(allHaveReported)
		other.start()
		return nil
	}))
	time.Sleep(allHaveReported)
	s.giveName()

	other.stop(true)
	s.succeeds(s.recoverState())
	time.Sleep(allHaveReported)
	other.start()
	s.followAdvice(sub)
}

// recoveryWithoutTheNamedCopy is recoveryAfterNamingElsewhere with the outdated copy's node as the first to report. Until the other one
// does, this looks like any recovery in which a machine is lost.
func recoveryWithoutTheNamedCopy(s *site, sub subject) {
	other := s.restoreWhileHomeIsDown(sub)
	s.giveName()

	other.stop(true)
	s.succeeds(s.recoverState())
	sub.home.start()
	time.Sleep(allHaveReported)
	other.start()
}
