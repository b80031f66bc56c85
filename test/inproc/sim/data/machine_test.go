package data

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/grpc"

	"skein/agent/task"
	"skein/agent/volumes/lease"
	"skein/agent/volumes/volumesync"
	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/volumes"
)

// machine is a node: a disk, containers, and while its daemon runs the real task manager and the real volumesync.
type machine struct {
	w          *world
	host       string
	id         string // in the cluster; empty after it was removed
	kind       string // of a node that has joined later
	isHeld     bool   // its silence makes it unknown instead of down, as when many nodes are silent at once
	joins      int
	disk       map[string]*stored
	unmounted  map[string]*stored // what it has, and does not see for now
	containers map[string]*container
	reports    map[string]*api.TaskReport
	told       map[string]*api.Assignment // its journal
	daemon     *daemon                    // nil: it does not run
	cutUntil   time.Time
	aloneUntil time.Time // it reaches no other node either
	unheard    bool      // since the state was restored
	fault      partialFault

	leases, fences leaseFile
	standby        *standby
	expected       string // round
	mounted        int    // see storage
}

// stored is a volume or a bind on a disk.
type stored struct {
	id         string
	generation uint64
	files      *files
}

type container struct {
	service        string
	slot           uint64
	names          []string
	has            []*files // while it runs
	running, ended bool
	job, isServer  bool
	unheard        []*machine // when the leader last answered its claim
	told           []string   // the nodes that the leader then knew to have a copy or a standby copy
	claimed        time.Time  // when the leader last got its claim
	mayMissWrite   bool       // no leader had heard of its service's first write by then
	onDisk         bool
	endAt          time.Duration
	endedAt        time.Time
	exit           chan struct{}
}

type daemon struct {
	life    context.Context
	tasks   *task.Manager
	syncer  *volumesync.Syncer
	keeper  *lease.Keeper
	witness *lease.Server
	stop    func()
}

// reaches reports whether the node can talk to a leader. The caller has the lock.
func (m *machine) reaches() bool {
	return m.id != "" && m.daemon != nil && !time.Now().Before(m.cutUntil)
}

func (m *machine) cutFor(d time.Duration) { m.cutUntil = time.Now().Add(d) }

// start runs a daemon, which goes on with what the last one was told.
func (m *machine) start() {
	var member bool
	if m.w.locked(func() { member = m.id != "" }); !member {
		return
	}
	ctx, cancel := context.WithCancel(m.w.ctx)
	var parts sync.WaitGroup
	news := make(chan struct{}, 1)
	m.leases.on = m
	m.fences.on = m
	keeper := lease.NewKeeper(supervisor{m}, &m.leases, quiet)
	d := &daemon{life: ctx, syncer: volumesync.New(disk{m, ctx}, keeper, quiet), keeper: keeper, witness: lease.NewServer(keeper, &m.fences), stop: func() { cancel(); parts.Wait() }}
	d.tasks = task.New(task.Config{Executor: executor{m, d.syncer, keeper}, Report: func(r *api.TaskReport) {
		m.w.locked(func() { m.reports[r.TaskId] = m.w.defect.report(r) })
		select {
		case news <- struct{}{}:
		default:
		}
	}})
	var journal task.Set
	var id string
	m.w.locked(func() {
		journal = task.Set{Assignments: slices.Collect(maps.Values(m.told)), Known: maps.Clone(m.reports)}
		m.daemon, id = d, m.id
	})
	d.tasks.Set(journal)
	parts.Go(func() { _ = d.tasks.Run(ctx) })
	if m.w.rollouts == nil { // those histories have no volumes
		parts.Go(func() { _ = keeper.Run(ctx, m.leaseCluster(id)) })
		parts.Go(func() { keeper.WatchDisks(ctx, m.diskHasFailed) })
		parts.Go(func() {
			_ = d.syncer.Run(ctx, volumesync.Cluster{NodeID: id, Stopping: m.w.defect.stopping(d.tasks.Stopping), Assignments: m.assignments, Leader: func() (volumepb.VolumesClient, func(), error) {
				return toLeader{m}, func() {}, nil
			}})
		})
	}
	parts.Go(func() {
		for m.w.takes(ctx, time.Second) == nil {
			m.session(ctx, d, id, news)
		}
	})
}

// stop ends the daemon, and with reboot the containers.
func (m *machine) stop(reboot bool) {
	var d *daemon
	m.w.locked(func() { d, m.daemon = m.daemon, nil })
	if d != nil {
		d.stop()
	}
	m.w.locked(func() {
		for _, c := range m.containers {
			if reboot {
				c.end()
				m.mounted = 0
			}
		}
	})
}

func (m *machine) leader() (t *term) {
	m.w.locked(func() {
		if m.reaches() {
			t = m.w.term
		}
	})
	return t
}

// session passes assignments and reports for as long as the node reaches the same leader.
func (m *machine) session(ctx context.Context, d *daemon, id string, news <-chan struct{}) {
	t := m.leader()
	if t == nil {
		return
	}
	watcher := t.store.Watch(store.KindTask, store.KindNode)
	defer watcher.Close()
	for first := true; m.leader() == t; first = false {
		watcher.Take()
		set, reports, known := m.exchange(t.store, id)
		if !known {
			return
		}
		d.tasks.Set(task.Set{Assignments: set, Confirmed: true})
		m.w.locked(func() {
			clear(m.told)
			for _, a := range set {
				m.told[a.TaskId] = a
			}
		})
		if first {
			d.syncer.Connected()
			d.keeper.Connected()
		}
		if reports != nil && commit(t.ctx, t.store, reports...) != nil {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-t.ctx.Done():
		case <-watcher.C():
		case <-news:
		}
	}
}

// exchange returns what the node has to know, and the reports that the store does not know.
func (m *machine) exchange(s *store.Store, id string) (set []*api.Assignment, changes []*api.Change, known bool) {
	var reports map[string]*api.TaskReport
	var told map[string]*api.Assignment
	m.w.locked(func() { reports, told = maps.Clone(m.reports), maps.Clone(m.told) })
	s.View(func(tx store.ReadTx) {
		known = tx.Node(id) != nil
		for _, t := range tx.TasksByNode(id) {
			if t.State < api.TaskAssigned || t.State == api.TaskOrphaned {
				continue
			}
			a := &api.Assignment{TaskId: t.ID, NodeId: id, Slot: t.Slot, Desired: uint32(t.Desired), State: uint32(t.State), StartAfter: t.StartAfter, Drained: true}
			if before := told[t.ID]; before != nil {
				a.SpecJson = before.SpecJson
			} else if svc := tx.Service(t.ServiceID); svc != nil {
				a.SpecJson = encode(svc.Revs[t.Revision])
			}
			a.Monitors = orchestrator.MonitorPeriods(tx, t)
			set = append(set, a)
			r := reports[t.ID]
			if m.awaitsCondition(tx, r) {
				continue
			}
			if state := api.TaskState(r.GetState()); r != nil && t.Live() && state >= t.State && (state != t.State || r.Err != t.Status.GetErr() || r.Ran > t.Status.GetRan()) &&
				(r.Err != "" || state == api.TaskReady || state >= api.TaskRunning) {
				changes = append(changes, &api.Change{Kind: &api.Change_ReportTask{ReportTask: asRecorded(tx, t, r)}})
			}
		}
	})
	return set, changes, known
}

var errAway = errors.New("no connection")

// toLeader carries a node's questions, which take time and may be cut off before or after the leader has acted.
type toLeader struct{ m *machine }

func (l toLeader) send(ctx context.Context, f func(*term) (*volumepb.Answer, error)) (*volumepb.Answer, error) {
	if err := l.m.w.takes(ctx, 20*time.Millisecond); err != nil {
		return nil, err
	}
	t := l.m.leader()
	if t == nil {
		return nil, errAway
	}
	answer, err := f(t)
	if l.m.w.takes(ctx, 20*time.Millisecond) != nil || l.m.leader() != t {
		return nil, errAway
	}
	return answer, err
}

func (l toLeader) Report(ctx context.Context, r *volumepb.ReportRequest, _ ...grpc.CallOption) (*volumepb.Answer, error) {
	return l.send(ctx, func(t *term) (*volumepb.Answer, error) {
		answer, err := t.volumes.Report(ctx, r)
		l.m.w.locked(func() {
			if err == nil && t == l.m.w.term {
				l.m.unheard = false
				l.m.noteReported(r.Found)
			}
		})
		return l.m.w.defect.answer(answer), err
	})
}

func (l toLeader) Claim(ctx context.Context, r *volumepb.ClaimRequest, _ ...grpc.CallOption) (*volumepb.Answer, error) {
	return l.send(ctx, func(t *term) (*volumepb.Answer, error) {
		var isOldRelease bool
		l.m.w.locked(func() {
			l.m.noteClaim(r.TaskId)
			isOldRelease = l.m.w.databases != nil && l.m.w.databases.isOldRelease
		})
		if isOldRelease {
			return &volumepb.Answer{}, nil
		}

		answer, err := t.volumes.Claim(ctx, r)
		var told []string
		t.store.View(func(tx store.ReadTx) {
			for _, cp := range volumes.Open(tx, nil).Data(soloVolume) {
				told = append(told, cp.Node, cp.Standby)
			}
		})
		l.m.w.locked(func() {
			if c := l.m.containers[r.TaskId]; c != nil {
				c.told = told
				c.unheard = slices.DeleteFunc(slices.Clone(l.m.w.machines), func(m *machine) bool { return !m.unheard })
			}
		})
		return l.m.w.defect.answer(answer), err
	})
}

func (l toLeader) ResolveSeeds(context.Context, *volumepb.SeedConflicts, ...grpc.CallOption) (*volumepb.SeedResolution, error) {
	panic("simulated tasks have no project files")
}

func (l toLeader) Replace(ctx context.Context, r *volumepb.ReplaceRequest, _ ...grpc.CallOption) (replaced *volumepb.Replaced, err error) {
	_, err = l.send(ctx, func(*term) (*volumepb.Answer, error) {
		return nil, l.m.w.atLeader(ctx, func(ctx context.Context, t *term) (err error) {
			replaced, err = t.volumes.Replace(ctx, r)
			return err
		})
	})
	return replaced, err
}

// toNode carries a manager's requests.
type toNode struct {
	w  *world
	id string
}

func (n toNode) syncer() (s *volumesync.Syncer, err error) {
	n.w.locked(func() {
		if m := n.w.machine(n.id); m != nil && m.reaches() {
			s = m.daemon.syncer
		} else {
			err = errAway
		}
	})
	return s, err
}

func (n toNode) Refresh(ctx context.Context, r *volumepb.RefreshRequest, _ ...grpc.CallOption) (*volumepb.Done, error) {
	before, after := stagesAround(r)
	n.w.reach(before)
	s, err := n.syncer()
	if err != nil {
		return nil, err
	}
	defer n.w.reach(after)
	return s.Refresh(ctx, r)
}

func (n toNode) Remove(ctx context.Context, r *volumepb.RemoveRequest, _ ...grpc.CallOption) (*volumepb.Done, error) {
	n.w.reach(decided)
	s, err := n.syncer()
	if err != nil {
		return nil, err
	}
	return s.Remove(ctx, r)
}

func (toNode) InspectPath(context.Context, *volumepb.PathQuestion, ...grpc.CallOption) (*volumepb.PathAnswer, error) {
	return nil, errors.New("a model machine has no paths")
}

func (toNode) FindAddedFiles(context.Context, *volumepb.AddedFilesQuestion, ...grpc.CallOption) (*volumepb.AddedFiles, error) {
	return nil, errors.New("a model machine has no files")
}

// machine finds one by its id in the cluster. The caller has the lock.
func (w *world) machine(id string) *machine {
	if i := slices.IndexFunc(w.machines, func(m *machine) bool { return m.id == id }); i >= 0 {
		return w.machines[i]
	}
	return nil
}

// disk is volumesync.Disk.
type disk struct {
	*machine
	life context.Context // of the daemon
}

func (d disk) found(name string) *volumepb.Found {
	f := &volumepb.Found{Name: name, Kind: string(volume.Named), Absent: true, Size: -1}
	if strings.HasPrefix(name, "/") {
		f.Kind = string(volume.Bind)
	} else if volume.IsUnnamedName(name) && d.hasVolume(name) {
		f.Kind = string(volume.Unnamed)
	}
	if s := d.disk[name]; s != nil {
		f.Absent, f.Id, f.Generation, f.Empty = false, s.id, s.generation, !s.files.written
		f.Unwritten = d.w.defect.isUnwritten(name, s.files)
	}
	return f
}

func (d disk) List(_, _ bool) (list []*volumepb.Found) {
	d.w.locked(func() {
		for _, name := range slices.Sorted(maps.Keys(d.disk)) {
			f := d.found(name)
			for _, id := range slices.Sorted(maps.Keys(d.containers)) {
				if c := d.containers[id]; c.running && slices.Contains(c.names, name) && name != boundFolder && !volume.IsBelowEtc(name) {
					f.Tasks = append(f.Tasks, id)
				}
			}
			list = append(list, f)
		}
	})
	return list
}

func (d disk) Find(name string) (f *volumepb.Found, _ error) {
	if strings.HasPrefix(name, volume.LocalName("")) {
		return nil, nil
	}
	d.w.locked(func() { f = d.found(name) })
	return f, nil
}

func (d disk) Stamp(stamp *volumepb.Stamp) (err error) {
	d.w.locked(func() {
		if s := d.disk[stamp.Name]; s != nil {
			s.id, s.generation = stamp.Id, stamp.Generation
		} else {
			err = errors.New("no such volume")
		}
	})
	return err
}

func (d disk) Remove(_ context.Context, name string) (err error) {
	d.w.locked(func() { err = d.remove(name) })
	d.w.reach(deleted)
	return err
}

// remove deletes a volume for a person. The caller has the lock.
func (m *machine) remove(name string) error {
	s := m.disk[name]
	if s == nil || m.holds(name) || m.isMounted(name) || m.daemon == nil {
		return errors.New("no such volume, or it is in use")
	}
	if len(m.namesInside(name)) > 0 {
		return errors.New("the person removes the folders inside it first")
	}
	m.w.truth.deleted(name, s.files)
	m.w.note("%s: %s is deleted", m.host, name)
	m.unlink(name)
	if m.w.ledger != nil {
		m.w.judgeRemoval(name, s.files.content)
		for _, inner := range s.files.inner {
			m.w.judgeRemoval(name, inner.files.content)
		}
	}
	m.daemon.syncer.Removed(&volumepb.Stamp{Name: name, Id: s.id, Generation: s.generation})
	return nil
}

// reportNow is the wait for the managers with which a command on this node ends. The caller does not have the lock.
func (m *machine) reportNow(ctx context.Context, volumes ...string) {
	var d *daemon
	m.w.locked(func() { d = m.daemon })
	if d != nil {
		d.syncer.ReportNow(ctx, volumes...)
	}
}

func (m *machine) holds(name string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(m.containers)), func(c *container) bool { return !c.ended && slices.Contains(c.names, name) })
}

func (m *machine) assignments() (all []*api.Assignment) {
	m.w.locked(func() { all = slices.Collect(maps.Values(m.told)) })
	return all
}

func (d disk) Holders(name string) map[string]bool {
	holders := map[string]bool{}
	d.w.locked(func() {
		for id, c := range d.containers {
			if !c.ended && slices.Contains(c.names, name) {
				holders[id] = c.running
			}
		}
	})
	return holders
}

func (disk) Cleared() []*volumepb.Stamp { return nil }

// Untracked is unknown, as on a node with a plugin. The files here do not declare their volumes, which would pass for mistyped external ones.
func (disk) Untracked() *volumepb.Untracked { return nil }

func (disk) Anonymous() []string      { return nil }
func (disk) KeepUnnamed(string) error { return nil }

// put makes a volume with an identity of its own. The caller has the lock.
func (m *machine) put(name string, generation uint64, written bool) *stored {
	m.w.counts["volumes made"]++
	serial := m.w.counts["volumes made"]
	m.disk[name] = &stored{id: fmt.Sprint("id", serial), generation: generation, files: &files{serial: serial, written: written}}
	return m.disk[name]
}

// executor is task.Executor, as agent/engine/tasks is.
type executor struct {
	*machine
	syncer *volumesync.Syncer
	keeper *lease.Keeper
}

func (executor) Describe(context.Context) ([]byte, error) { return nil, nil }

func (x executor) Tasks(context.Context) (ids []string, _ error) {
	x.w.locked(func() { ids = slices.Sorted(maps.Keys(x.containers)) })
	return ids, nil
}

func (x executor) RemoveTask(_ context.Context, id string) error {
	x.w.locked(func() {
		x.containers[id].end()
		delete(x.containers, id)
	})
	return nil
}

func (x executor) Controller(a *api.Assignment, _ map[string]*api.NetworkRecord, _ task.Dependency) (task.Controller, error) {
	c := &controller{executor: x, a: a}
	if json.Unmarshal(a.SpecJson, &c.spec) != nil || c.spec.TaskTemplate.ContainerSpec == nil {
		return nil, task.Fatal{Err: errors.New("its service is gone")}
	}
	for _, m := range c.spec.TaskTemplate.ContainerSpec.Mounts {
		c.names = append(c.names, nameOf(m, c.spec.Name, a.Slot))
		c.onDisk = m.Type == mount.TypeCluster
	}
	if x.w.rollouts != nil {
		return appController{c}, nil
	}
	return c, nil
}

type controller struct {
	executor
	a      *api.Assignment
	spec   swarm.ServiceSpec
	names  []string
	onDisk bool
}

// end is the end of the container's process, if there is a container. The caller has the lock.
func (c *container) end() {
	if c != nil && !c.ended {
		c.running, c.ended, c.has = false, true, nil
		c.endedAt = time.Now()
		close(c.exit)
	}
}

func (c *controller) State(context.Context) (s task.State, _ error) {
	c.w.locked(func() {
		if own := c.containers[c.a.TaskId]; own != nil {
			s = task.State{Created: true, Running: own.running, Ended: own.ended, Exit: task.Exit{Code: 137}}
		}
	})
	return s, nil
}

func (c *controller) Prepare(ctx context.Context) error {
	if s, _ := c.State(ctx); s.Created {
		return nil
	}
	if err := c.w.takes(ctx, time.Second); err != nil { // the pull
		return err
	}
	if err := c.writeRecord(ctx); err != nil {
		return err
	}
	if c.onDisk {
		name, err := c.use(ctx, false)
		if err != nil {
			return err
		}
		c.names = []string{name}
	} else if _, err := c.syncer.Prepare(ctx, c.a.TaskId, c.claimedNames()); err != nil {
		return err
	}
	c.w.locked(func() {
		for _, name := range c.names {
			if c.disk[name] == nil && !c.onDisk {
				c.create(name)
			}
		}
		c.containers[c.a.TaskId] = &container{service: c.spec.Name, slot: c.a.Slot, names: c.names, onDisk: c.onDisk, job: c.spec.Mode.ReplicatedJob != nil, exit: make(chan struct{})}
		c.containers[c.a.TaskId].isServer = c.database() != nil
	})
	return nil
}

func (c *controller) Start(ctx context.Context) (err error) {
	c.w.locked(func() {
		if own := c.containers[c.a.TaskId]; own != nil {
			c.names = own.names
		}
	})
	if err = c.syncer.Start(ctx, c.a.TaskId, c.claimedNames(), c.database()); err == nil && c.onDisk {
		_, err = c.use(ctx, true)
	}
	if err == nil {
		err = c.keeper.Admit(ctx, c.a.TaskId, c.names)
	}
	if err != nil {
		return err
	}
	c.w.locked(func() {
		own := c.containers[c.a.TaskId]
		if err = ctx.Err(); err != nil {
			return
		}
		if own == nil || own.ended || !c.onDisk && slices.ContainsFunc(c.names, func(name string) bool { return c.disk[name] == nil }) {
			err = errors.New("its container or a volume is gone")
			return
		}
		c.w.starts(c.machine, c.a.TaskId, own)
	})
	c.syncer.Changed()
	return err
}

func (c *controller) Ready(ctx context.Context) (string, error) {
	return "", c.w.takes(ctx, 500*time.Millisecond)
}

// Wait lets a job complete, and the image "bad" crash.
func (c *controller) Wait(ctx context.Context) (task.Exit, error) {
	var own *container
	c.w.locked(func() { own = c.containers[c.a.TaskId] })
	var over <-chan time.Time
	exit := task.Exit{}
	if c.spec.TaskTemplate.ContainerSpec.Image == "bad" {
		over, exit.Code = time.After(500*time.Millisecond), 1
	} else if own != nil && own.job {
		over = time.After(time.Second)
	}
	if own == nil {
		return task.Exit{Code: 137}, nil
	}
	select {
	case <-ctx.Done():
		return exit, ctx.Err()
	case <-own.exit:
		return task.Exit{Code: 137}, nil
	case <-over:
		c.w.locked(own.end)
		return exit, nil
	}
}

func (*controller) Quiet(context.Context, time.Duration, bool) error { return nil }

// Shutdown takes seconds, as that of a database does.
func (c *controller) Shutdown(ctx context.Context) error {
	if s, _ := c.State(ctx); s.Running {
		if err := c.w.takes(ctx, 5*time.Second); err != nil {
			return err
		}
	}
	c.w.locked(func() { c.containers[c.a.TaskId].end() })
	return nil
}

func (c *controller) Remove(ctx context.Context) error { return c.RemoveTask(ctx, c.a.TaskId) }
func (*controller) Info() task.Info                    { return task.Info{} }

// Alive is always true, because Wait learns of a model container's end at once.
func (*controller) Alive() bool { return true }

func (*controller) Activity() string { return "" }
