// Package volumesync is a node's side of the cluster's volumes. It reports what the node has, stores the identities that the leader gives, and
// holds a task back until the leader has agreed to its data and no task that was told to stop has that. Services that go on sharing a
// volume do not wait for each other.
//
// It deletes only what a manager names. The engine is its Disk; a simulation has another.
package volumesync

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"google.golang.org/protobuf/proto"

	"skein/agent/task"
	"skein/manager/api"
	"skein/manager/api/volumepb"
)

const (
	// callTimeout bounds one question to the leader.
	callTimeout = 20 * time.Second
	// reportGap gathers the changes of a busy node into one report.
	reportGap = 250 * time.Millisecond
	// retryGap follows a report that failed, and lookAgain one whose answer asks for another.
	retryGap  = 2 * time.Second
	lookAgain = 30 * time.Second
)

// Disk is the data of a node. A name that begins with a slash is a bind's.
type Disk interface {
	// List returns the local volumes that have a name, and the binds that tasks have had. With rescan it also looks for those that it has
	// not known. With measure it takes their sizes, which later calls repeat.
	List(rescan, measure bool) []*volumepb.Found
	// Cleared returns the binds below /tmp that a reboot has removed, by name.
	Cleared() []*volumepb.Stamp
	// Untracked returns the named volumes that List leaves out, or nil if it cannot know them all.
	Untracked() *volumepb.Untracked
	// Find looks at one on the disk. It returns nil for what is no data of this node, such as a directory on a file server.
	// Its error is a task.Waiting for a path that is out of reach for now.
	Find(name string) (*volumepb.Found, error)
	// Stamp stores an identity durably.
	Stamp(*volumepb.Stamp) error
	// Switch puts a spare in the place of a volume, and returns the name under which it has kept the former data, if it had to. It refuses
	// data that is mounted. A call that was cut short anywhere is finished by the next.
	Switch(*volumepb.Switch) (aside string, _ error)
	// CheckSwitch returns what would still be in the way of a switch when the tasks have ended.
	CheckSwitch(*volumepb.Switch) error
	// Remove deletes a volume that no container has, or forgets a bind.
	Remove(ctx context.Context, name string) error
	// Holders returns the tasks whose containers have it and have not ended, and whether each runs.
	Holders(name string) map[string]bool
	// BoundFolders returns the folders that the container of a task may write to through volumes with o=bind.
	BoundFolders(task string) []string
	// Anonymous returns the tasks that run with unnamed volumes which would be deleted with them, and KeepUnnamed gives those to the slot.
	Anonymous() []string
	KeepUnnamed(task string) error
}

// Leases says whether the leases of some volumes go on; agent/volumes/lease implements it.
type Leases interface{ Check(volumes []string) error }

// Cluster is what a node knows of its cluster.
type Cluster struct {
	NodeID string
	// Leader returns an error while the node has no session.
	Leader func() (_ volumepb.VolumesClient, done func(), _ error)
	// Stopping is task.Manager.Stopping.
	Stopping func(task string) (stopping, assigned bool)
	// Assignments returns the tasks that the managers have given to this node.
	Assignments func() []*api.Assignment
}

// Syncer serves one engine, in whichever cluster that is. Its methods are safe for concurrent use.
type Syncer struct {
	volumepb.UnimplementedNodeVolumesServer
	// IsMember reports whether the node belongs to a cluster, also while Run does not run, as on a locked manager. Set it before use.
	IsMember func() bool
	// AddedFiles answers FindAddedFiles, which needs containers and images. Set it before use.
	AddedFiles func(context.Context, *volumepb.AddedFilesQuestion) (examples []string, _ error)

	disk    Disk
	leases  Leases
	log     *slog.Logger
	changed chan struct{} // capacity 1
	urgent  chan struct{} // capacity 1; a command waits, so the next report is not delayed
	// turn is held from a look at the disk until the answer is stored, so that the leader hears of changes in their order.
	turn chan struct{}
	// switchProblems, by volume, go into the next report. turn guards them.
	switchProblems map[string]string

	mu      sync.Mutex
	cluster *Cluster                // nil: none
	removed []*volumepb.Stamp       // that the leader has not heard of
	known   *volumepb.ReportRequest // what the leader has; nil: that is not known
	again   time.Duration           // after which it wants another report; 0: it does not
	uses    map[use]time.Time       // since when the service has no task on this node; zero: it has one
	filled  map[filledVolume]bool   // that the leader has confirmed with files; unlike known, it outlasts a session
	waits   waits
}

// New returns a Syncer that is in no cluster until Run.
func New(disk Disk, leases Leases, log *slog.Logger) *Syncer {
	return &Syncer{
		IsMember: func() bool { return false }, disk: disk, leases: leases, log: log,
		changed: make(chan struct{}, 1), urgent: make(chan struct{}, 1), turn: make(chan struct{}, 1),
		uses: map[use]time.Time{}, waits: waits{progress: make(chan struct{})},
	}
}

// Changed says that the disk may have something else. It does not block.
func (s *Syncer) Changed() {
	select {
	case s.changed <- struct{}{}:
	default:
	}
}

// Connected says that the node has a new session, whose leader may know nothing of it. It does not block.
func (s *Syncer) Connected() {
	s.mu.Lock()
	s.known = nil
	s.mu.Unlock()
	s.Changed()
}

// Removed says that a person has deleted a volume. If the leader never hears of that, the volume is missing, and its tasks wait.
func (s *Syncer) Removed(stamp *volumepb.Stamp) {
	s.mu.Lock()
	if s.cluster != nil && len(s.removed) < volumepb.MaxFound {
		s.removed = append(s.removed, stamp)
	}
	s.mu.Unlock()
	s.Changed()
}

// Run reports to a cluster until ctx ends.
func (s *Syncer) Run(ctx context.Context, c Cluster) error {
	s.mu.Lock()
	s.cluster, s.known = &c, nil
	s.mu.Unlock()
	defer func() {
		s.mu.Lock()
		s.cluster = nil
		s.filled = nil
		s.waits.inVain = false
		s.waits.wake()
		s.mu.Unlock()
	}()
	for {
		var again <-chan time.Time
		gap := time.After(reportGap)
		if err := s.reportForWaits(ctx); err != nil && !errors.Is(err, errNoLeader) { // the next session is news, and urgent
			s.log.Debug("report volumes", "err", err)
			gap = time.After(retryGap)
		}
		s.mu.Lock()
		if s.again > 0 {
			again = time.After(s.again)
		}
		s.mu.Unlock()
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-again:
			s.Connected()
		case <-s.changed:
		case <-s.urgent:
			continue
		}
		select {
		case <-ctx.Done():
		case <-s.urgent:
		case <-gap:
		}
	}
}

var errNoLeader = errors.New("no leader")

// ask looks at the disk and puts a question to the leader, both in f, and stores the identities of the answer. A leader of an older version
// agrees to everything.
func (s *Syncer) ask(ctx context.Context, f func(context.Context, volumepb.VolumesClient, string, []*volumepb.Stamp) (*volumepb.Answer, error)) (*volumepb.Answer, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	s.mu.Lock()
	cluster, removed := s.cluster, s.removed
	s.mu.Unlock()
	if cluster == nil {
		return nil, api.ErrNoCluster
	}
	leader, done, err := cluster.Leader()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", errNoLeader, err)
	}
	defer done()
	answer, err := f(ctx, leader, cluster.NodeID, removed)
	switch err = api.FromGRPC(err); {
	case errdefs.IsNotImplemented(err):
		return &volumepb.Answer{}, nil
	case err != nil:
		s.Connected() // it may have been applied, or may yet be
		return nil, err
	}
	s.mu.Lock()
	s.removed = s.removed[len(removed):]
	s.mu.Unlock()
	for _, stamp := range answer.Stamps {
		if err := s.disk.Stamp(stamp); err != nil {
			s.Connected() // The disk has no news, and only another report brings the stamp again.
			return nil, fmt.Errorf("store the identity of volume %s: %w", stamp.Name, err)
		}
		s.Changed()
	}
	return answer, nil
}

// report tells the leader what the node has, if that is news or always is set.
func (s *Syncer) report(ctx context.Context, always bool) (*volumepb.Answer, error) {
	return s.ask(ctx, func(ctx context.Context, leader volumepb.VolumesClient, node string, removed []*volumepb.Stamp) (*volumepb.Answer, error) {
		s.mu.Lock()
		known := s.known
		// Connected removes this placeholder. So if it is still there afterwards, the session that got the report has lasted.
		pending := &volumepb.ReportRequest{}
		s.known = pending
		s.mu.Unlock()
		found := s.disk.List(always || known == nil, false)
		s.refreshUses(found)
		filled := filledAmong(found)
		s.forgetEmptied(filled)
		r := &volumepb.ReportRequest{NodeId: node, Found: found[:min(len(found), volumepb.MaxFound)], Removed: removed, Anonymous: s.disk.Anonymous()}
		r.Cleared = s.disk.Cleared()
		r.Untracked = s.disk.Untracked()
		r.SwitchProblems = s.switchProblems
		answer := &volumepb.Answer{}
		if always || !proto.Equal(r, known) {
			var err error
			if answer, err = leader.Report(ctx, r); err != nil {
				return nil, err
			}
			s.carryOut(answer.Switches)
			s.scheduleNextReport(answer)
		}
		s.mu.Lock()
		if s.known == pending {
			s.known = r
		}
		s.filled = filled
		s.mu.Unlock()
		for _, id := range answer.KeepUnnamed {
			if err := s.disk.KeepUnnamed(id); err != nil {
				s.log.Error("keep the unnamed volumes of a task for its slot", "task", id, "err", err)
			}
		}
		return answer, nil
	})
}

// scheduleNextReport has Run report again, without news, if an answer leaves something open.
func (s *Syncer) scheduleNextReport(answer *volumepb.Answer) {
	var again time.Duration
	switch {
	case len(s.switchProblems) > 0:
		again = retryGap
	case len(answer.Switches) > 0:
		again = reportGap // The app is down until the switch is done.
	case answer.Again:
		again = lookAgain
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if again != s.again {
		s.again = again
		s.Changed() // Run may be waiting with the former time.
	}
}

// InUse returns the volumes of this node on which services start their tasks.
func (s *Syncer) InUse(ctx context.Context) ([]string, error) {
	answer, err := s.report(ctx, true)
	if !errors.Is(err, api.ErrNoCluster) {
		return answer.GetInUse(), err
	}

	if s.IsMember() {
		return nil, errors.New(`this node is locked, has lost its certificate, or cannot take part in its cluster: see "skein info"`)
	}
	return nil, nil
}

// Refresh implements volumepb.NodeVolumesServer.
func (s *Syncer) Refresh(ctx context.Context, r *volumepb.RefreshRequest) (*volumepb.Done, error) {
	if r.Name != "" {
		if err := s.lookFor(r); err != nil {
			return nil, api.ToGRPC(err)
		}
	}
	if r.Check != nil {
		if err := s.disk.CheckSwitch(r.Check); err != nil {
			return nil, api.ToGRPC(err)
		}
	}
	if r.Measure {
		s.disk.List(false, true) // the long part, while tasks may still start
	}
	_, err := s.report(ctx, true)
	return &volumepb.Done{KnowsInner: true}, api.ToGRPC(err)
}

// Remove implements volumepb.NodeVolumesServer.
func (s *Syncer) Remove(ctx context.Context, r *volumepb.RemoveRequest) (*volumepb.Done, error) {
	if err := s.disk.Remove(ctx, r.Name); err != nil {
		return nil, api.ToGRPC(err)
	}
	_, err := s.InUse(ctx) // so the leader knows before the answer
	return &volumepb.Done{}, api.ToGRPC(err)
}

// FindAddedFiles implements volumepb.NodeVolumesServer.
func (s *Syncer) FindAddedFiles(ctx context.Context, q *volumepb.AddedFilesQuestion) (*volumepb.AddedFiles, error) {
	examples, err := s.AddedFiles(ctx, q)
	return &volumepb.AddedFiles{Examples: examples}, api.ToGRPC(err)
}

// Prepare returns nil when a task may have a container with this data, and what is absent of it may be created. The leader's answer is nil
// if none was needed. Its error is a task.Waiting, unless the disk cannot be read.
func (s *Syncer) Prepare(ctx context.Context, id string, names []string) (*volumepb.Answer, error) {
	return s.claim(ctx, id, names, false, nil)
}

// Start returns nil when a task may start: the cluster has a record of its data, and no task that was told to stop has any of it, unless
// their services go on sharing that. database is nil unless the task is a database server, which also needs its directory for itself.
func (s *Syncer) Start(ctx context.Context, id string, names []string, database *volumepb.Database) error {
	folders, err := s.foldersToClaim(ctx, id, names)
	if err != nil {
		return err
	}
	names = slices.Concat(names, folders)

	if err := s.checkVacated(id, names); err != nil {
		return err
	}
	if _, err := s.claim(ctx, id, names, true, database); err != nil {
		return err
	}
	if err := s.checkVacated(id, names); err != nil { // the answer may have taken long
		return err
	}
	s.recordUses(id, names)
	return nil
}

// checkVacated returns a task.Waiting if a lease of the volumes has ended, or another task that should not run still has one of them.
func (s *Syncer) checkVacated(id string, names []string) error {
	if s.currentCluster() == nil {
		return task.Waiting(api.ErrNoCluster.Error())
	}
	if err := s.leases.Check(names); err != nil {
		return task.Waiting(err.Error())
	}
	for _, name := range names {
		if holder := s.endingHolder(id, name); holder != "" {
			return task.Waiting(fmt.Sprintf("task %s still has volume %s", holder, name))
		}
	}
	return nil
}

// endingHolder returns another task than id that should not run and still has a volume, "" if there is none. It passes over those
// that id may start beside; without an id, over none.
func (s *Syncer) endingHolder(id, name string) (holder string) {
	cluster := s.currentCluster()
	if cluster == nil {
		return ""
	}
	for other, runs := range s.disk.Holders(name) {
		stopping, assigned := cluster.Stopping(other)
		isLeftOver := runs && !assigned
		isInTheWay := stopping && !s.goOnSharing(cluster, id, other, name)
		if other != id && (isInTheWay || isLeftOver) {
			holder = max(holder, other) // A message names the same one each time.
		}
	}
	return holder
}

// runningOn returns the tasks whose containers run with one of some volumes. The managers hear of a start only once the task is healthy.
func (s *Syncer) runningOn(names []string) (tasks []string) {
	for _, name := range names {
		for id, runs := range s.disk.Holders(name) {
			if runs && !slices.Contains(tasks, id) {
				tasks = append(tasks, id)
			}
		}
	}
	return tasks
}

// HasEnded reports whether a task has ended, or is not assigned to this node. It is false while Run does not run, since nothing is known.
func (s *Syncer) HasEnded(id string) bool {
	cluster := s.currentCluster()
	if cluster == nil {
		return false
	}

	_, assigned := cluster.Stopping(id)
	return !assigned
}

func (s *Syncer) currentCluster() *Cluster {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.cluster
}

func (s *Syncer) claim(ctx context.Context, id string, names []string, start bool, database *volumepb.Database) (*volumepb.Answer, error) {
	look := func() (found []*volumepb.Found, _ error) {
		for _, name := range names {
			f, err := s.disk.Find(name)
			if err != nil {
				return nil, err
			}
			if f != nil {
				found = append(found, f)
			}
		}
		return found, nil
	}
	found, err := look()
	if errors.As(err, new(Unmounted)) {
		s.Changed() // The cluster may still take the data for present.
	}
	needsLeader := len(found) > 0 || database != nil
	if err != nil || !needsLeader {
		return nil, err
	}
	answer, err := s.ask(ctx, func(ctx context.Context, leader volumepb.VolumesClient, node string, removed []*volumepb.Stamp) (_ *volumepb.Answer, err error) {
		if found, err = look(); err != nil {
			return nil, err
		}

		r := &volumepb.ClaimRequest{NodeId: node, TaskId: id, Found: found, Removed: removed, Start: start, Database: database}
		if database != nil {
			r.Running = s.runningOn(names)
		}
		return leader.Claim(ctx, r)
	})
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case err != nil && len(names) == 0:
		return nil, task.Waiting(fmt.Sprintf("the managers have not confirmed its data directory: %v", err))
	case err != nil:
		return nil, task.Waiting(fmt.Sprintf("the managers have not confirmed volume %s: %v", names[0], err))
	case answer.Wait != "":
		if answer.Again {
			s.Connected() // The next report is sent even though it has no news.
		}
		s.Changed()
		return nil, task.Waiting(answer.Wait)
	case answer.MissingFolder != nil:
		return nil, missingFolderError(answer.MissingFolder)
	}
	if i := slices.IndexFunc(found, (*volumepb.Found).GetAbsent); start && i >= 0 {
		return nil, fmt.Errorf("volume %s has vanished since the container was made", found[i].Name)
	}
	return answer, nil
}
