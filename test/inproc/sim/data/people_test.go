package data

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/cronjob"
	"skein/manager/api/project"
	"skein/manager/api/rollout"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/store"
	"skein/manager/volumes"
)

// The data of a history. The stack shop has a database on a volume, a service on a bind, and replicas, a hook and a cron job that share
// uploads. Beside it Docker's clients run a single writer, and replicas that have a copy on each node.
const (
	dbVolume      = "shop_pg"
	uploadsVolume = "shop_uploads"
	bindPath      = "/srv/shop/data"
	soloVolume    = "solo"
	cacheVolume   = "cache"
)

var allVolumes = []string{dbVolume, dbVolume, uploadsVolume, bindPath, soloVolume, cacheVolume}

// people play one thing after the other. What they start goes on while they do the next.
type people struct {
	*world
	database string // its name in the file
	backups  [][]byte
	restored bool
}

func pick[T any](p *people, from ...T) T { return from[p.users.IntN(len(from))] }

func (p *people) upTo(d time.Duration) time.Duration { return time.Duration(p.users.Int64N(int64(d))) }

func (p *people) said(err error, format string, args ...any) {
	p.locked(func() { p.note("person: %s: %v", fmt.Sprintf(format, args...), err) })
}

type act struct {
	name   string
	weight int
	do     func() error
}

func (p *people) act() {
	p.draw([]act{
		{"deploy", 6, p.deploy}, {"rename", 3, p.rename}, {"stack rm", 2, p.removeStack}, {"stack rollback", 1, p.rollBackStack},
		{"service create", 3, p.create}, {"service update", 4, p.update}, {"service rollback", 1, p.rollBack}, {"scale", 3, p.scale}, {"service rm", 1, p.removeService},
		{"canary verdict", 2, p.judgeCanary}, {"cron run", 1, p.runCron},
		{"drain", 3, p.drain}, {"partition", 3, p.partition}, {"brief partition", 2, p.briefPartition}, {"daemon restart", 2, p.restart}, {"disk away", 1, p.unmount},
		{"rejoin", 2, p.rejoin}, {"node rm", 2, p.removeNode}, {"leader change", 3, p.changeLeader}, {"backup", 2, p.backUp}, {"restore", 2, p.restoreOld},
		{"move", 3, p.move}, {"way out", 4, p.wayOut}, {"volume rm", 1, p.removeVolume}, {"prune", 2, p.prune},
	})
}

// draw does one thing, and counts it if it took place.
func (p *people) draw(acts []act) {
	var drawn []int
	for i, a := range acts {
		drawn = append(drawn, slices.Repeat([]int{i}, a.weight)...)
	}
	a := acts[pick(p, drawn...)]
	err := a.do()
	p.said(err, "%s", a.name)
	if err == nil {
		p.locked(func() { p.counts[a.name]++ })
	}
}

var errNothing = errors.New("nothing to do it with")

func (p *people) spec(name, data string, replicas uint64) swarm.ServiceSpec {
	m := mount.Mount{Type: mount.TypeVolume, Source: data, Target: "/data"}
	if data == bindPath {
		m.Type = mount.TypeBind
	}
	update := func() *swarm.UpdateConfig {
		return &swarm.UpdateConfig{Parallelism: 1, Monitor: time.Second, Order: pick(p, swarm.UpdateOrderStartFirst, swarm.UpdateOrderStopFirst)}
	}
	return swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: name, Labels: map[string]string{}},
		TaskTemplate: swarm.TaskSpec{
			ContainerSpec: &swarm.ContainerSpec{Image: p.image(), Mounts: []mount.Mount{m}},
			RestartPolicy: &swarm.RestartPolicy{Delay: new(time.Second)},
		},
		Mode:         swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: &replicas}},
		UpdateConfig: update(), RollbackConfig: update(),
	}
}

func (p *people) image() string {
	return pick(p, "v1", "v1", "v1", "v2", "v2", "v2", "v3", "v3", "v3", "bad")
}

func (p *people) deploy() error {
	specs := []swarm.ServiceSpec{p.spec("shop_"+p.database, dbVolume, 1), p.spec("shop_web", uploadsVolume, 1+p.users.Uint64N(3))}
	if p.users.IntN(3) == 0 {
		maps.Copy(specs[1].Labels, map[string]string{
			rollout.LabelCanary: "on", rollout.LabelCanary + ".promote": "manual", "skein.routes": "shop.example", volume.LabelWriters: "many",
		})
	}
	job := func(name, label, value string) {
		spec := p.spec(name, uploadsVolume, 1)
		spec.Mode, spec.UpdateConfig, spec.RollbackConfig = swarm.ServiceMode{ReplicatedJob: &swarm.ReplicatedJob{}}, nil, nil
		spec.Labels[label] = value
		specs = append(specs, spec)
	}
	if p.users.IntN(2) == 0 {
		job("shop_migrate", project.LabelHook, pick(p, project.HookBefore, project.HookAfter))
	}
	if p.users.IntN(2) == 0 {
		job("shop_report", cronjob.LabelSchedule, "* * * * *")
	}
	if p.users.IntN(2) == 0 {
		specs = append(specs, p.spec("shop_"+pick(p, "blog", "blog", "wiki"), bindPath, 1))
	}
	shop := project.Project{Prune: true, Options: project.Options{Supersede: p.users.IntN(2) == 0, Timeout: 40 * time.Second}}
	for _, spec := range specs {
		spec.Labels[api.StackLabel], spec.Labels[project.LabelReader] = "shop", project.ReaderCompose
		shop.Services = append(shop.Services, project.Service{Spec: spec})
	}
	return p.applyAsMeant("shop", shop)
}

func (p *people) rename() error {
	p.database = map[string]string{"db": "postgres", "postgres": "db"}[p.database]
	return p.deploy()
}

func (p *people) rollBackStack() error {
	return p.call("POST /skein/stacks/{id}/rollback", "shop", project.Rollback{}, nil)
}

func (p *people) services() (list []*store.Service) {
	p.state.View(func(tx store.ReadTx) { list = tx.Services() })
	slices.SortFunc(list, func(a, b *store.Service) int { return strings.Compare(a.Name, b.Name) })
	return list
}

func (p *people) removeStack() (err error) {
	for _, svc := range p.services() {
		if svc.Spec.Labels[api.StackLabel] == "shop" {
			_, failed := p.term.control.RemoveService(p.ctx, &api.RemoveRequest{Ref: svc.Id})
			err = errors.Join(err, failed)
		}
	}
	return err
}

func (p *people) create() error {
	spec := pick(p, p.spec("solo", soloVolume, 1), p.spec("cache", cacheVolume, 3))
	_, err := p.term.control.CreateService(p.ctx, &api.CreateRequest{SpecJson: encode(spec)})
	return err
}

// change updates a service that is no job.
func (p *people) change(f func(*swarm.ServiceSpec, *api.UpdateRequest)) error {
	list := slices.DeleteFunc(p.services(), (*store.Service).Job)
	if len(list) == 0 {
		return errNothing
	}
	return p.changeService(pick(p, list...), f)
}

func (p *people) changeService(svc *store.Service, f func(*swarm.ServiceSpec, *api.UpdateRequest)) error {
	var spec swarm.ServiceSpec
	if err := json.Unmarshal(svc.SpecJson, &spec); err != nil {
		return err
	}
	r := &api.UpdateRequest{Ref: svc.Id, Version: svc.Meta.Version}
	f(&spec, r)
	r.SpecJson = encode(spec)
	_, err := p.term.control.UpdateService(p.ctx, r)
	p.said(err, "update %s: image %s, mode %s, rollback %q", svc.Name, spec.TaskTemplate.ContainerSpec.Image, encode(spec.Mode), r.Rollback)
	return err
}

func (p *people) update() error {
	return p.change(func(s *swarm.ServiceSpec, _ *api.UpdateRequest) {
		s.TaskTemplate.ContainerSpec.Image = p.image()
		s.TaskTemplate.ForceUpdate++
	})
}

func (p *people) rollBack() error {
	return p.change(func(_ *swarm.ServiceSpec, r *api.UpdateRequest) { r.Rollback = "previous" })
}

func (p *people) scale() error {
	return p.change(func(s *swarm.ServiceSpec, _ *api.UpdateRequest) {
		most := uint64(1)
		if s.Name == "shop_web" || s.Name == "cache" {
			most = 4
		}
		s.Mode.Replicated.Replicas = new(p.users.Uint64N(most + 1))
	})
}

func (p *people) removeService() error {
	_, err := p.term.control.RemoveService(p.ctx, &api.RemoveRequest{Ref: pick(p, "solo", "cache")})
	return err
}

func (p *people) judgeCanary() error {
	return p.call("POST /skein/canaries/{id}/"+pick(p, "promote", "abort"), "shop_web", nil, nil)
}

func (p *people) runCron() error { return p.call("POST /skein/cron/{id}/run", "shop_report", nil, nil) }

func (p *people) nodes() (list []*store.Node) {
	p.state.View(func(tx store.ReadTx) { list = tx.Nodes() })
	return list
}

func (p *people) setAvailability(n *store.Node, to swarm.NodeAvailability) error {
	_, err := p.term.control.UpdateNode(p.ctx, &api.UpdateRequest{Ref: n.Id, Version: n.Meta.Version, SpecJson: encode(swarm.NodeSpec{Availability: to, Role: swarm.NodeRoleWorker})})
	p.said(err, "%s is to be %s", n.Id, to)
	return err
}

func (p *people) drain() error {
	nodes := p.nodes()
	if len(nodes) == 0 {
		return errNothing
	}
	if i := slices.IndexFunc(nodes, func(n *store.Node) bool { return n.Availability == "drain" }); i >= 0 {
		return p.setAvailability(nodes[i], swarm.NodeAvailabilityActive)
	}
	return p.setAvailability(pick(p, nodes...), swarm.NodeAvailabilityDrain)
}

func (p *people) partition() error {
	m, d := pick(p, p.machines...), pick(p, p.upTo(15*time.Second), p.upTo(15*time.Second), p.upTo(4*time.Minute))
	p.locked(func() {
		p.note("%s is cut off for %v", m.host, d)
		m.cutFor(d)
	})
	return nil
}

// briefPartition cuts off the node of a database that is left alone, which must run on.
func (p *people) briefPartition() error {
	time.Sleep(10 * time.Second)
	var id string
	var m *machine
	p.state.View(func(tx store.ReadTx) {
		if svc := tx.ServiceByName("solo"); svc != nil {
			for _, t := range tx.TasksByService(svc.Id) {
				if t.Desired <= api.TaskRunning && (id != "" || t.State != api.TaskRunning || t.Revision != svc.Revision || tx.Node(t.NodeID).GetAvailability() != "active") {
					id = ""
					return
				} else if t.Desired <= api.TaskRunning && svc.Spec.TaskTemplate.ContainerSpec.Image != "bad" {
					id = t.ID
				}
			}
		}
	})
	p.locked(func() {
		calm := !slices.ContainsFunc(p.machines, func(m *machine) bool { return m.id != "" && (!m.reaches() || m.unheard) })
		if i := slices.IndexFunc(p.machines, func(m *machine) bool { return m.containers[id] != nil && m.containers[id].running }); i >= 0 && calm {
			m = p.machines[i]
			m.cutFor(5*time.Second + p.upTo(10*time.Second))
		}
	})
	if m == nil {
		return errNothing
	}
	time.Sleep(25 * time.Second)
	p.locked(func() {
		if c := m.containers[id]; c == nil || !c.running {
			p.violate(oneWriter, "task %.5s was replaced while %s was briefly away", id, m.host)
		}
	})
	return nil
}

func (p *people) restart() error {
	m, reboot := pick(p, p.machines...), p.users.IntN(2) == 0
	p.said(nil, "the daemon of %s ends; reboot: %v", m.host, reboot)
	m.stop(reboot)
	time.Sleep(p.upTo(10 * time.Second))
	m.start()
	return nil
}

// unmount reboots a machine without its disk, or with it again. What was made meanwhile is hidden then.
func (p *people) unmount() error {
	m := pick(p, p.machines...)
	if i := slices.IndexFunc(p.machines, func(m *machine) bool { return len(m.unmounted) > 0 }); i >= 0 {
		m = p.machines[i]
	}
	m.stop(true)
	p.locked(func() {
		p.note("%s: its disk is mounted or not", m.host)
		for name := range m.unmounted {
			p.hidden[name] = p.hidden[name] || p.counts["restore"] > 0
		}
		m.disk, m.unmounted = m.unmounted, m.disk
	})
	m.start()
	return nil
}

// rejoin has a machine leave, or notice that it was removed, and join as a new node.
func (p *people) rejoin() error {
	m := pick(p, p.machines...)
	p.leave(m)
	time.Sleep(p.upTo(10 * time.Second))
	p.join(m)
	return nil
}

func (p *people) leave(m *machine) {
	m.stop(true)
	var id string
	p.locked(func() {
		id, m.id = m.id, ""
		clear(m.containers)
		clear(m.told)
		clear(m.reports)
	})
	_ = commit(p.ctx, p.state, &api.Change{Kind: &api.Change_NodeStatus{NodeStatus: &api.NodeStatus{NodeId: id, State: "down"}}}) // refused if it was removed
}

func (p *people) join(m *machine) {
	p.locked(func() {
		m.joins++
		m.id, m.cutUntil = fmt.Sprint(m.host, "-", m.joins), time.Time{}
		p.note("%s joins", m.id)
	})
	m.start()
}

// mounts has "SERVICE VOLUME" for all services.
func (p *people) mounts() map[string]bool {
	all := map[string]bool{}
	for _, svc := range p.services() {
		all[svc.Name+" "+svc.Spec.TaskTemplate.ContainerSpec.Mounts[0].Source] = true
	}
	return all
}

func (p *people) removeNode() error {
	nodes := p.nodes()
	if len(nodes) < 3 {
		return errNothing
	}
	n, force, mounts := pick(p, nodes...), p.users.IntN(2) == 0, p.mounts()
	if i := slices.IndexFunc(nodes, func(n *store.Node) bool { return n.Status.GetState() == "down" }); i >= 0 {
		n = nodes[i]
	}
	_, err := p.term.control.RemoveNode(p.ctx, &api.RemoveRequest{Ref: n.Id, Force: force})
	p.said(err, "remove node %s; force: %v", n.Id, force)
	var m *machine
	p.locked(func() { m = p.machine(n.Id) })
	if err != nil || m == nil {
		return err
	}
	p.locked(func() {
		for name, s := range m.disk {
			if user := p.needed(name, s.files, mounts); user != "" && !force {
				p.violate(onlyPerson, "node %s was removed without force, with the data of %s", n.Id, user)
			}
		}
	})
	p.leave(m)
	return nil
}

func (p *people) changeLeader() error {
	p.resign()
	time.Sleep(p.upTo(3 * time.Second))
	p.elect()
	return nil
}

func (p *people) backUp() error {
	p.backups = append(p.backups, p.backup())
	return nil
}

func (p *people) restoreOld() error {
	if len(p.backups) == 0 {
		return errNothing
	}
	p.locked(func() { p.counts["restore"]++ }) // before the first task starts under it
	p.restore(pick(p, p.backups...))
	known := map[string]bool{}
	p.state.View(func(tx store.ReadTx) {
		for _, n := range tx.Nodes() {
			known[n.Id] = tx.Document("volume-nodes/"+n.Id) != nil
		}
	})
	p.locked(func() {
		p.counts["restore"]--
		p.known = known
	})
	return nil
}

// move does what the daemon of a manager does. It may break off after the copy, or before the source is deleted.
func (p *people) move() error {
	name, to := pick(p, dbVolume, uploadsVolume, soloVolume), pick(p, p.machines...)
	for _, svc := range p.services() {
		if !svc.Job() && p.mounts()[svc.Name+" "+name] && p.users.IntN(4) > 0 {
			_ = p.changeService(svc, func(s *swarm.ServiceSpec, _ *api.UpdateRequest) { s.Mode.Replicated.Replicas = new(uint64) }) // the move says what is in its way
			time.Sleep(6 * time.Second)
		}
	}
	r := &api.VolumeMoveRequest{Volumes: []string{name}, To: to.id, Here: to.id}
	plan, err := p.term.control.MoveVolumes(p.ctx, r)
	if err != nil {
		return err
	}
	var from *machine
	var sent, got *stored
	p.locked(func() {
		if from = p.machine(plan.FromNode); from != nil && from.reaches() && to.reaches() && from.disk[name] != nil && !from.holds(name) && to.disk[name] == nil {
			sent, got = from.disk[name], to.put(name, 0, true)
			to.daemon.syncer.Changed()
		}
	})
	breaks := p.users.IntN(6)
	if got == nil || breaks == 0 {
		return errAway
	}
	r.From, r.Apply = plan.FromNode, true
	p.locked(func() { sent.files, got.files = got.files, sent.files }) // nothing starts on the source meanwhile
	if _, err = p.term.control.MoveVolumes(p.ctx, r); err != nil {
		p.locked(func() {
			sent.files = got.files
			delete(to.disk, name)
		})
		return err
	}
	p.said(nil, "%s moves from %s to %s", name, from.host, to.host)
	_, _ = toNode{p.world, to.id}.Refresh(p.ctx, &volumepb.RefreshRequest{}) // as there
	if breaks != 1 {
		p.locked(func() { delete(from.disk, name) })
	}
	return nil
}

// wayOut takes one for a volume that a task waits for.
func (p *people) wayOut() error {
	var waits []volumes.Wait
	p.state.View(func(tx store.ReadTx) { waits = volumes.Open(tx, nil).Waiting() })
	if len(waits) == 0 {
		return errNothing
	}
	wait := pick(p, waits...)
	if strings.HasSuffix(wait.Why, volumes.ErrTied.Error()) { // a person reads it
		_, removed := p.term.control.RemoveService(p.ctx, &api.RemoveRequest{Ref: wait.Service.Id})
		_, created := p.term.control.CreateService(p.ctx, &api.CreateRequest{SpecJson: wait.Service.SpecJson})
		return errors.Join(removed, created)
	}
	name := wait.Volume
	r := volume.Request{Name: name, Force: true}
	p.state.View(func(tx store.ReadTx) {
		c := volumes.Open(tx, nil)
		if i := slices.IndexFunc(c.Data(name), func(cp *volumes.Copy) bool { return !c.State(cp).Usable() }); i >= 0 && name == cacheVolume {
			r.From = c.Data(name)[i].Node
		}
	})
	var holder *machine
	p.locked(func() {
		for _, m := range p.machines {
			if m.reaches() && m.disk[name] != nil && m.disk[name].files.written && (holder == nil || m.disk[name].files == p.truth.real[name]) {
				holder = m
			}
		}
	})
	switch way := p.users.IntN(4); {
	case way > 1 && holder != nil:
		r.Node = holder.id
		return p.decide("adopt", r, holder)
	case way == 0:
		return p.decide("reset", r, nil)
	}
	return p.restoreVolume(r)
}

func (p *people) restoreVolume(r volume.Request) error {
	var to volume.Outcome
	r.Force = false
	if err := p.call("POST "+volume.Path+"/place", "", r, &to); err != nil || !to.Replaces {
		return errors.Join(err, errNothing)
	}
	r.Spare = to.Spare
	restored := cmp.Or(r.Spare, r.Name)
	var m *machine
	p.locked(func() {
		if m = p.machine(to.NodeID); m == nil || !m.reaches() || m.disk[restored] != nil {
			m = nil
			return
		}
		p.note("%s: %s is restored as #%d", m.host, restored, m.put(restored, 1, true).files.serial)
	})
	if m == nil {
		return errAway
	}
	m.reportNow(p.ctx, restored)
	r.Node = to.NodeID
	return p.decide("adopt", r, m)
}

// decide has the leader take a person's word. Tasks may start on the result before the answer is back, so the person expects nothing meanwhile.
func (p *people) decide(verb string, r volume.Request, on *machine) error {
	var before *files
	p.locked(func() {
		before = p.truth.real[r.Name]
		p.chose(r.Name, nil)
	})
	var out volume.Outcome
	err := p.call("POST "+volume.Path+"/"+verb, "", r, &out)
	p.said(err, "%s %+v", verb, r)
	p.locked(func() {
		if err != nil || !r.Force && !out.Replaces && len(out.Users) == 0 && verb == "adopt" { // a restore says so if the former copy has come back meanwhile
			p.truth.real[r.Name] = before
		} else if on != nil {
			p.chose(r.Name, on.disk[r.Name].files)
		}
	})
	return err
}

func (p *people) removeVolume() error {
	m, name := pick(p, p.machines...), pick(p, allVolumes...)
	err := p.call("POST "+volume.Path+"/remove", "", volume.Request{Name: name, Node: m.host}, nil)
	p.locked(func() {
		for _, s := range []*stored{m.unmounted[name], m.disk[name]} {
			if err == nil && s != nil { // it was missing or lost, and is given up
				p.truth.deleted(name, s.files)
			}
		}
	})
	return err
}

// prune does what the engine does for "volume prune --all".
func (p *people) prune() error {
	m := pick(p, p.machines...)
	syncer, err := toNode{p.world, m.id}.syncer()
	if err != nil {
		return err
	}
	mounts := p.mounts()
	var candidates []string
	p.locked(func() { candidates = slices.DeleteFunc(slices.Sorted(maps.Keys(m.disk)), m.holds) })
	inUse, err := syncer.InUse(p.ctx)
	if err != nil {
		return err
	}
	still := p.mounts()
	maps.DeleteFunc(mounts, func(key string, _ bool) bool { return !still[key] })
	var deleted []string
	p.locked(func() {
		for _, name := range candidates {
			if slices.Contains(inUse, name) || name == bindPath || m.holds(name) {
				continue
			}
			if user := p.needed(name, m.disk[name].files, mounts); user != "" {
				p.violate(onlyPerson, "prune on %s deletes the data of %s", m.host, user)
			}
			_ = m.remove(name) // it is there, and free
			deleted = append(deleted, name)
		}
	})
	if len(deleted) > 0 {
		syncer.ReportNow(p.ctx, deleted...)
	}
	return nil
}

// heal ends all faults and takes the ways out that are named. Then every replica must run.
func (p *people) heal() {
	for _, m := range p.machines {
		p.locked(func() { m.cutUntil = time.Time{} })
		if m.id == "" {
			p.join(m)
		}
	}
	var missing string
	for range 40 {
		time.Sleep(8 * time.Second)
		if missing = p.repair(); missing == "" {
			return
		}
		p.said(p.wayOut(), "way out for %s", missing)
	}
	p.locked(func() { p.violate(comesBack, "%s does not run", missing) })
}

// repair undoes what else keeps tasks from running, and returns a service that lacks one.
func (p *people) repair() (missing string) {
	for _, n := range p.nodes() {
		var gone bool
		p.locked(func() { gone = p.machine(n.Id) == nil })
		if gone {
			_, _ = p.term.control.RemoveNode(p.ctx, &api.RemoveRequest{Ref: n.Id, Force: true}) // again in the next round
		} else if n.Availability != "active" {
			_ = p.setAvailability(n, swarm.NodeAvailabilityActive)
		}
	}
	for _, svc := range slices.DeleteFunc(p.services(), (*store.Service).Job) {
		running, crashes := map[uint64]bool{}, false
		p.state.View(func(tx store.ReadTx) {
			for _, t := range tx.TasksByService(svc.Id) {
				if t.Desired <= api.TaskRunning {
					crashes = crashes || svc.Revs[t.Revision].TaskTemplate.ContainerSpec.Image == "bad"
				}
				if t.Desired == api.TaskRunning && t.State == api.TaskRunning {
					running[t.Slot] = true
				}
			}
		})
		if crashes || svc.Spec.TaskTemplate.ContainerSpec.Image == "bad" {
			continue
		}
		if len(running) != int(*svc.Spec.Mode.Replicated.Replicas) {
			missing = svc.Name
		}
	}
	return missing
}
