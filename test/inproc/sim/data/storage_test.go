// In these histories a stack has all kinds of storage, and the commands that touch its data are interrupted.

package data

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/test/lib/seeds"
	"skein/test/lib/tier"
)

// storageActs is the length of a storage history.
const storageActs = 16

// site is the people of a storage history.
type site struct {
	*people
	file     []kind
	version  int
	recovers bool // the cluster's state may be recovered from a backup, once
}

// newSite deploys a file, and backs up the cluster's state.
func newSite(p *people, file ...kind) *site {
	s := &site{people: p, file: file}
	accounts := map[string]*account{}
	for _, k := range s.file {
		accounts[k.service] = &account{kind: k}
	}
	p.locked(func() { p.ledger = &ledger{accounts: accounts} })
	p.said(s.upgrade(), "deploy")
	time.Sleep(10 * time.Second)
	p.said(p.backUp(), "backup")
	return s
}

func keepData(p *people, seed uint64) {
	database := pairKind
	if seed%4 == 0 {
		database = standbyKind
	}
	if seed%8 == 1 || seed%8 == 2 {
		database = nestedKind
	}
	others := p.users.Perm(len(otherKinds))
	second := otherKinds[others[0]]
	if seed%7 == 6 { // As one of otherKinds, it would change what the recorded seeds draw.
		second = boundKind
	} else if seed%13 == 5 {
		second = etcKind
	}
	s := newSite(p, database, second, otherKinds[others[1]])
	s.recovers = seed%4 == 1
	for range storageActs {
		time.Sleep(pick(p, p.upTo(time.Second), p.upTo(8*time.Second)))
		p.draw(s.acts())
		p.locked(p.audit)
		if s.hasFailed() {
			return
		}
	}
	s.stopAndStart(seed)
	p.said(s.settle(), "the end")
	s.scaleAnonymous()
	p.locked(p.audit)
}

func (s *site) acts() []act {
	acts := []act{
		{string(backupRestore), 6, s.withSubject(s.restoreBackup)},
		{string(nodeRestore), 4, s.withSubject(s.restoreOnNode)},
		{string(undoRestore), 6, s.withSubject(s.undo)},
		{string(resetInPlace), 3, s.withSubject(s.reset)},
		{string(coldMove), 4, s.withSubject(s.moveData)},
		{string(removeUnused), 4, s.tidyUp},
		{string(nameVolume), 4, s.toggleName},
		{"stack rollback", 1, s.rollBackSite},
		{"deploy", 2, s.upgrade},
		{"write", 2, s.writeNow},
		{"outage", 4, s.outage},
		{"rest", 3, s.settle},
		{"drain", 1, s.drain},
		{"partition", 1, s.partition},
		{"daemon restart", 1, s.restart},
		{"leader change", 1, s.changeLeader},
		{"restore", 1, s.recoverState},
	}
	if slices.ContainsFunc(s.file, func(k kind) bool { return k.service == nestedKind.service }) {
		acts = append(acts, act{"scale", 3, s.scaleFolder})
	}
	return acts
}

func (s *site) hasFailed() (failed bool) {
	s.locked(func() { failed = s.broken != nil })
	return failed
}

// upgrade deploys the file with new images.
func (s *site) upgrade() error {
	s.version++
	stack := project.Project{Prune: true, Options: project.Options{Supersede: true, Timeout: 40 * time.Second}}
	for _, k := range s.file {
		spec := s.spec(k.service, "", k.replicas)
		spec.TaskTemplate.ContainerSpec.Image = fmt.Sprint("v", s.version)
		if k.crashes {
			spec.TaskTemplate.ContainerSpec.Image = "bad"
		}
		spec.TaskTemplate.ContainerSpec.Mounts = k.mounts
		spec.Labels[api.StackLabel] = "site"
		spec.Labels[project.LabelReader] = project.ReaderCompose
		if k.service == standbyKind.service {
			spec.Labels[volume.LabelStandby+".solo.every"] = "10s"
			spec.Labels[volume.LabelStandby+".solo.failover"] = leaseTime.String()
		}
		for _, m := range k.mounts {
			if isFolder(m.Source) {
				stack.Binds = append(stack.Binds, project.Bind{Path: "./" + strings.TrimPrefix(m.Source, projectDir), Source: m.Source, Relative: true, Data: true})
			}
		}
		stack.Services = append(stack.Services, project.Service{Spec: spec})
	}
	return s.applyAsMeant("site", stack)
}

func (s *site) deployed(service string) (svc *store.Service) {
	s.state.View(func(tx store.ReadTx) { svc = tx.ServiceByName(service) })
	return svc
}

// list is "skein volume ls --cluster".
func (s *site) list() (list []volume.Volume) {
	s.state.View(func(tx store.ReadTx) { list = volumes.Open(tx, nil).List() })
	return list
}

// awaitedBy returns a volume that a service is listed as waiting for, "" if there is none.
func (s *site) awaitedBy(service string) string {
	for _, v := range s.list() {
		if slices.Contains(v.Waiters, service) {
			return v.Name
		}
	}
	return ""
}

func (s *site) mayRecover() bool { return s.recovers && !s.restored }

func (s *site) recoverState() error {
	if !s.mayRecover() {
		return errNothing
	}
	s.restored = true
	defer s.keepRecoveredNames()
	return s.restoreOld()
}

// writeNow has a service write, at times just after its node was cut off.
func (s *site) writeNow() (err error) {
	a := s.ledger.accounts[pick(s.people, s.file[1:]...).service]
	cut := pick(s.people, 0, s.upTo(time.Minute))
	s.locked(func() {
		if a.writer == nil || !a.writer.running {
			err = errNothing
			return
		}
		if cut > 0 {
			a.on.cutFor(cut)
		}
		s.write(a.writer)
		s.note("%s: %s writes %v; cut off for %v", a.on.host, a.service, a.latest, cut)
		a.on.daemon.syncer.Changed()
	})
	return err
}

// running returns the containers of a service that run. The caller has the lock.
func (s *site) running(service string) (list []*container) {
	for _, m := range s.machines {
		for _, c := range m.containers {
			if c.running && c.service == service {
				list = append(list, c)
			}
		}
	}
	return list
}

// outage turns off the machine of a service at rest. The task must run elsewhere if it has nothing to wait for, and else say why it waits.
func (s *site) outage() error {
	a := s.ledger.accounts[pick(s.people, s.file...).service]
	if err := s.settle(); err != nil {
		return err
	}
	var dead *machine
	var isFree bool
	var leftovers map[*machine]*files
	s.locked(func() {
		dead = a.on
		isFree = a.holdsNothing(s.running(a.service)[0]) && !s.hasLeftWrites(a)
		leftovers = s.leftoversOf(a)
	})
	s.said(nil, "%s dies under %s", dead.host, a.service)
	dead.stop(true)
	defer dead.start()
	time.Sleep(leaseTime + 15*time.Second)
	if *s.deployed(a.service).Spec.Mode.Replicated.Replicas == 0 {
		return errNothing // The outage has failed a deploy that began while the service was stopped, and the rollback has stopped it again.
	}
	saysWhy := s.awaitedBy(a.service) != ""
	isHeldUp := s.heldUpBy(a) != nil
	s.locked(func() {
		s.judgeLeftovers(a, leftovers)
		runs := len(s.running(a.service)) == int(a.replicas)
		switch {
		case runs:
			s.counts[a.service+" runs elsewhere"]++
		case isFree && saysWhy && isHeldUp:
			s.counts[a.service+" waits beside moved data"]++
		case isFree:
			s.violate(waitsForNoMore, "%s waits for %s", a.service, dead.host)
		case !saysWhy:
			s.violate(waitsForWrites, "%s does not run, and no volume is listed as the reason", a.service)
		default:
			s.counts[a.service+" waits"]++
		}
	})
	return nil
}

// settle ends all faults. The cluster must then finish what was begun by itself, unless it has reason to ask.
func (s *site) settle() error {
	s.locked(func() {
		for _, m := range s.machines {
			m.cutUntil = time.Time{}
			m.aloneUntil = time.Time{}
		}
	})
	const rounds = 30
	var restless string
	for round := range rounds {
		s.repair()
		time.Sleep(5 * time.Second)
		if restless = s.restless(); restless == "" {
			s.judgeAtRest()
			return nil
		}
		if round%4 != 3 {
			continue
		}
		a := s.ledger.accounts[restless]
		if s.mayAsk(restless) {
			s.said(s.rescue(s.subjectOf(restless)), "way out for %s", restless)
		} else if holder := s.heldUpBy(a); holder != nil {
			s.said(s.adoptLeftover(a, holder), "adopt what a move has left of %s", restless)
		}
	}
	s.locked(func() { s.violate(allOrNothing, "%s does not come back", restless) })
	return errNothing
}

// restless returns a service that does not simply run, "" if all do.
func (s *site) restless() string {
	for _, k := range s.file {
		svc := s.deployed(k.service)
		if *svc.Spec.Mode.Replicated.Replicas != k.replicas { // A recovery or a rollback has brought that back.
			_ = s.scaleTo(k.service, k.replicas) // It is tried again in the next round.
			return k.service
		}
		if svc.Spec.TaskTemplate.ContainerSpec.Image == "bad" {
			s.said(s.upgrade(), "deploy over a crashing version")
			return k.service
		}
		var tasks []*store.Task
		s.state.View(func(tx store.ReadTx) { tasks = tx.TasksByService(svc.Id) })
		isChanging := slices.ContainsFunc(tasks, func(t *store.Task) bool {
			return t.Live() && (t.State != api.TaskRunning || t.Desired != api.TaskRunning)
		})
		var running int
		s.locked(func() { running = len(s.running(k.service)) })
		if isChanging || running != int(k.replicas) || s.awaitedBy(k.service) != "" {
			return k.service
		}
	}
	return ""
}

// mayAsk reports whether the cluster has reason not to know which copy a service is to start on.
func (s *site) mayAsk(service string) (may bool) {
	s.locked(func() { may = s.restored || s.hasLeftWrites(s.ledger.accounts[service]) })
	return may
}

// rescue takes a way out for a service that is listed as waiting: it restores a backup, or names a copy.
func (s *site) rescue(sub subject) error {
	name := s.awaitedBy(sub.account.service)
	if name == "" {
		return errNothing
	}
	s.locked(func() { s.counts["way out"]++ })
	if sub.home != nil && !sub.account.disposable && s.restoreOn(s.ctx, sub.home, sub) == nil {
		return nil
	}
	r := volume.Request{Name: name, Force: true}
	with := map[int]*content{}
	s.locked(func() {
		for _, m := range s.machines {
			if m.hasVolume(name) && (r.Node == "" || m == sub.home) {
				r.Node = m.id
				with[max(0, slices.Index(sub.names, name))] = m.disk[name].files.content
				if inner := m.disk[innerFolder]; inner != nil && name == outerFolder {
					with[innerMount] = inner.files.content
				}
			}
		}
	})
	verb := "adopt"
	if r.Node == "" {
		verb = "reset"
	}
	return s.replacing(sub, with, func() error {
		_, err := s.askVolumes(s.ctx, verb, r)
		return err
	})
}

// judgeAtRest checks what the services run on, and that the list has all that was written and left behind.
func (s *site) judgeAtRest() {
	isListed := map[[2]string]bool{}
	for _, v := range s.list() {
		for _, cp := range v.Copies {
			isListed[[2]string{v.Name, cp.NodeID}] = true
		}
	}
	s.locked(func() {
		for _, a := range s.ledger.accounts {
			for _, c := range s.running(a.service) {
				s.judgeRunning(a, c)
			}
		}
		for _, m := range s.machines {
			for name, kept := range m.disk {
				if kept.files.content != nil && !isListed[[2]string{name, m.id}] {
					s.violate(losesNothing, "%s on %s is not listed", name, m.host)
				}
			}
		}
	})
}

// expectedCounts returns what must have taken place in so many histories.
func expectedCounts(histories uint64) (names []string) {
	if histories < 60 {
		return nil
	}
	for _, a := range new(site).acts() {
		names = append(names, a.name)
	}
	for _, how := range slices.Concat(interruptions, interruptionsOfRecovery) {
		names = append(names, string(how))
	}
	for _, k := range otherKinds {
		if k.disposable || k.writesRarely {
			names = append(names, k.service+" runs elsewhere")
		}
		if !k.disposable {
			names = append(names, k.service+" waits")
		}
	}
	for name, stages := range stagesOf {
		for _, at := range stages {
			names = append(names, interruptedAt(name, at))
			for _, how := range interruptions {
				if histories >= 3000 {
					names = append(names, interruptedBy(name, at, how))
				}
			}
		}
	}
	names = append(names, sharesFolder, waitsWhenScaled, boundKind.service+" waits", "switches of nested folders")
	names = append(names, "stop", "backup restore while stopped", "failover while stopped")
	return append(names, "switches", "starts under a given name", "starts after a name was taken away", "handovers", "starts before a first write was reported")
}

func TestStorageHistories(t *testing.T) {
	histories := tier.Sample(t, *seedCount)
	counts := map[string]int{}
	unseen := func() []string {
		return slices.DeleteFunc(expectedCounts(histories), func(name string) bool { return counts[name] > 0 })
	}
	history := judgeStories(keepData, counts)
	seeds.Storage.PlaySample(t, *from, *seedCount, history)
	// The order of goroutines has a say in a history, so it may take more seeds to have seen everything.
	const most = 600
	for played := histories; played < most && len(unseen()) > 0 && !t.Failed(); played++ {
		seeds.Storage.PlayOne(t, *from+played, history)
	}
	for _, name := range slices.Sorted(maps.Keys(counts)) {
		t.Logf("%6d %s", counts[name], name)
	}
	if names := unseen(); len(names) > 0 {
		t.Errorf("no history has: %q", names)
	}
}

// What is planted in these histories.
const (
	eager        defect = "nodes switch before the writers have ended"
	piecemeal    defect = "a restore switches one volume after the other"
	unrepeatable defect = "a switch that was cut short cannot be repeated"
	overwrites   defect = "a switch keeps no spare"
	missesWrites defect = "nodes notice no write"
	marksAll     defect = "nodes report everything as written"
	namesEmpty   defect = "a volume that gets a name starts empty"
)

func TestPlantedDefectsOfStorage(t *testing.T) {
	tier.InCI(t)

	for planted, rule := range map[defect]string{
		eager:        staysMounted,
		piecemeal:    switchesPair,
		unrepeatable: allOrNothing,
		overwrites:   losesNothing,
		missesWrites: waitsForWrites,
		namesEmpty:   namingKeeps,
		marksAll:     waitsForNoMore,
	} {
		t.Run(string(planted), func(t *testing.T) {
			const most = 200
			for seed := range uint64(most) {
				broken, _ := play(t, seed, planted, map[string]int{}, keepData)
				if slices.ContainsFunc(broken, func(violation string) bool { return ruleOf(violation) == rule }) {
					t.Logf("found by seed %d", seed)
					return
				}
			}
			t.Errorf("%d histories show no violation of the rule %q", most, rule)
		})
	}
}
