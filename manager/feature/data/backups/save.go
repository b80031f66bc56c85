package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/backuppb"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/decision"
	"skein/manager/store/serving"
	"skein/manager/store/stopstate"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

const (
	// runLimit ends what hangs where no bytes are counted: a snapshot, restic, a check.
	runLimit = 24 * time.Hour
	// recordLimit is for noting the end of a run whose caller has left.
	recordLimit = 10 * time.Second
	maxError    = 1000 // characters
	maxFiles    = 20   // that the history names for a run
)

// record runs f, and notes that in the job's history. The error is that of the store; the run has f's.
func (b *Backups) record(ctx context.Context, j *job, verify bool, f func(context.Context, *backup.Run) error) (backup.Run, error) {
	run := backup.Run{Verify: verify, Started: time.Now().UTC()}
	if err := b.update(ctx, j, func(s *state) { s.begin(run) }); err != nil { // also proves that this manager still leads
		return run, err
	}
	limited, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	if err := f(limited, &run); err != nil {
		run.Error = decision.OneLine(err.Error(), maxError)
		b.Log.Warn("a backup has failed", "of", j.volumes(), "target", j.To, "verify", verify, "err", err)
	}
	run.Ended = time.Now().UTC()
	run.Files = run.Files[:min(len(run.Files), maxFiles)]
	ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), recordLimit)
	defer cancel()
	return run, b.update(ctx, j, func(s *state) {
		s.end(run)
		if verify {
			s.VerifyUnscheduled = !j.verifiesBySchedule()
		}
	})
}

// saver is one run of a job.
type saver struct {
	*Backups
	openTarget
	job     *job
	run     *backup.Run
	cluster string
}

// admit returns the target of a job, or why no run of it can begin.
func (j *job) admit(tx store.ReadTx) (*target, error) {
	if j.Dump != nil && j.isStopped(tx) {
		return nil, fmt.Errorf("a dump needs a running task: %w", stopstate.Refuse(tx, j.stack()))
	}

	t, err := findTarget(tx, j.To)
	if err == nil && t.held(tx) {
		return nil, errkind.Conflict("backups to %s are on hold: %s", j.To, feature.HeldAdvice)
	}
	return t, err
}

// cannotRun reports whether a run that began now would save nothing.
func (j *job) cannotRun(tx store.ReadTx) bool {
	if _, err := j.admit(tx); err != nil {
		return true
	}
	if j.service == nil {
		return false
	}

	byNode, _ := j.reachableData(volumes.Open(tx, nil)) // A run saves what it can reach.
	return len(byNode) == 0
}

// save makes a job's backups, and removes those that are too old. The caller has the target's turn.
func (b *Backups) save(ctx context.Context, j *job, scheduled bool) (backup.Run, error) {
	s := &saver{Backups: b, job: j}
	var before state
	var refused error
	var isStopped bool
	err := b.Store.View(func(tx store.ReadTx) {
		var t *target
		if t, refused = j.admit(tx); refused == nil {
			s.openTarget = b.open(t)
		}
		s.cluster = tx.Cluster().GetId()
		before = states.Get(tx, j.keys()[0]).Value
		isStopped = j.isStopped(tx)
	})
	if err := cmp.Or(err, refused); err != nil {
		return backup.Run{}, err
	}
	return b.record(ctx, j, false, func(ctx context.Context, run *backup.Run) (err error) {
		s.run = run
		since := run.Started
		switch {
		case scheduled && before.interrupted() && s.madeSince(ctx, before.Save.Tried):
			run.Note = "the interrupted run had already made this backup"
			since = before.Save.Tried
		case j.service == nil:
			err = s.saveState(ctx)
		default:
			err = s.saveVolumes(ctx)
		}
		if err != nil {
			return err
		}
		if err := s.markFolders(ctx, since); err != nil { // The backup is good all the same, and the next run tries again.
			run.Note = decision.OneLine("the target has no note of which stack the folder is of: "+err.Error(), maxError)
		}
		if isStopped { // Retention pauses.
			return nil
		}

		left, err := s.expire(ctx, since)
		if i := slices.IndexFunc(left.shrinks, func(s backup.Shrink) bool { return s.Dump }); i >= 0 {
			run.Note = left.shrinks[i].String()
		}

		unremoved := ""
		if err != nil { // the backup is good all the same
			unremoved = decision.OneLine("old backups were not removed: "+err.Error(), maxError)
			run.Note = unremoved
		}
		return b.update(ctx, j, func(st *state) {
			if left.isKnown {
				st.Spared = left.spared
				st.Shrinks = left.shrinks
			}
			st.Unremoved = unremoved
		})
	})
}

// madeSince reports whether the target has all that a run makes from a time on: its leader died before it could say so.
func (s *saver) madeSince(ctx context.Context, since time.Time) bool {
	if s.job.service == nil {
		return false // the state is saved last in its run, and one more of it does no harm
	}
	byNode, err := s.places()
	if err != nil {
		return false
	}
	for _, place := range byNode {
		for _, name := range place.volumes {
			list, _ := s.list(ctx, backup.Name{Kind: s.job.kind(), Subject: name}.Prefix())
			made := func(b backup.Backup) bool {
				return b.Cluster == s.cluster && b.Host == backup.ShortHost(place.host) && !b.Time.Before(since.Truncate(time.Millisecond))
			}
			if !slices.ContainsFunc(list, made) {
				return false
			}
		}
	}
	return true
}

// place is the job's volumes on one node.
type place struct {
	host       string
	volumes    []string
	identities []string // of the volumes
	task       string   // of the service, that runs there
}

func (p *place) add(cp *volumes.Copy) {
	p.volumes = append(p.volumes, cp.Name)
	p.identities = append(p.identities, cp.Identity())
}

// reachableData returns the copies of the job's volumes, by node. The error names the data that cannot be reached.
func (j *job) reachableData(c *volumes.Catalog) (byNode map[string]*place, err error) {
	byNode = map[string]*place{}
	for _, name := range j.volumes() {
		used := copies(c, name)
		if len(used) == 0 {
			err = errors.Join(err, errkind.Conflict("volume %s has no data: no task has started with it", name))
		}
		for _, cp := range used {
			if state := c.State(cp); state != volume.Ready {
				err = errors.Join(err, errkind.Unavailable(`volume %s on node %s is %s: see "skein volume ls --cluster"`, name, cp.Hostname, state))
				continue
			}
			byNode[cp.Node] = cmp.Or(byNode[cp.Node], &place{host: cp.Hostname})
			byNode[cp.Node].add(cp)
		}
	}
	return byNode, err
}

// places adds the job's anonymous volumes and its tasks to its reachable data.
func (s *saver) places() (byNode map[string]*place, err error) {
	undecodable := s.Store.View(func(tx store.ReadTx) {
		c := volumes.Open(tx, nil)
		byNode, err = s.job.reachableData(c)
		for _, cp := range s.anonymousVolumes(c) {
			if p := byNode[cp.Node]; p != nil {
				p.add(cp)
			}
		}
		for _, t := range tx.TasksByService(s.job.service.Id) {
			runs := serving.LastHeard.Task(tx, t)
			isOfJob := s.job.slot == 0 || t.Slot == s.job.slot
			if p := byNode[t.NodeID]; p != nil && runs && isOfJob {
				p.task = t.ID
			}
		}
	})
	return byNode, cmp.Or(undecodable, err)
}

// anonymousVolumes returns those that the job's tasks have. Where a named volume is mounted just above a VOLUME of the image, the data is
// in one of these.
func (s *saver) anonymousVolumes(c *volumes.Catalog) []*volumes.Copy {
	if !s.job.takesAnonymous {
		return nil
	}
	svc := s.job.service
	return slices.DeleteFunc(c.Unnamed(svc.Spec), func(cp *volumes.Copy) bool {
		ofOtherSlot := s.job.slot != 0 && !slices.Contains(cp.Users[svc.Name], s.job.slot)
		return ofOtherSlot || c.State(cp) != volume.Ready
	})
}

// saveVolumes saves what it can, also if a copy is out of reach.
func (s *saver) saveVolumes(ctx context.Context) error {
	byNode, failed := s.places()
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		if d, ok := s.Folder.(*directory); ok {
			d.avoid = node
		}
		before := len(s.run.Files)
		err := s.nodes.Call(ctx, node, func(ctx context.Context, c backuppb.NodeBackupsClient) error {
			if s.job.Dump != nil {
				return s.saveDump(ctx, c, byNode[node])
			}
			return s.saveSnapshot(ctx, c, byNode[node])
		})
		// What was saved of a failed snapshot is removed. It would not fit the older backups of the snapshot's other volumes.
		if err != nil {
			failed = errors.Join(failed, err, s.remove(ctx, s.run.Files[before:]))
			s.run.Files = s.run.Files[:before]
		}
	}
	return failed
}

func (s *saver) saveSnapshot(ctx context.Context, c backuppb.NodeBackupsClient, p *place) error {
	asked := time.Now()
	request := &backuppb.SaveRequest{
		Volumes: p.volumes, Freeze: int64(s.job.Freeze), Time: asked.UnixNano(), Repository: s.repository(), Cluster: s.cluster, Host: p.host,
		Identities: p.identities, Revision: s.job.service.Revision,
	}
	stream, err := c.SaveVolumes(ctx, request)
	if err != nil {
		return err
	}
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	moment := time.Unix(0, first.Moment.GetTime())
	// A backup with a time far ahead would stay the newest for ever.
	if moment.Before(asked) || time.Until(moment) > time.Minute {
		return errkind.Invalid("it reports the snapshot time %s, which cannot be right", moment.UTC().Format(time.RFC3339))
	}
	s.run.Paused = max(s.run.Paused, time.Duration(first.Moment.GetPaused()))
	for i := range p.volumes {
		name := request.NameOf(i, first.Moment)
		if s.restic == nil {
			err = s.keep(ctx, name, copyFrom(backuppb.Content(stream)))
		} else {
			var end *backuppb.Piece
			if end, err = stream.Recv(); err == nil {
				s.note(name, end.Added)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (s *saver) saveDump(ctx context.Context, c backuppb.NodeBackupsClient, p *place) error {
	if p.task == "" {
		return errkind.Conflict(`no task of service %s runs, so nothing can dump volume %s: see "skein why %[1]s"`, s.job.service.Name, s.job.Volume)
	}
	name := backup.Name{Kind: backup.Dump, Subject: s.job.Volume, Host: p.host, Time: time.Now(), Cluster: s.cluster}
	name.Facts = backup.Facts{Identity: p.identities[0], Unpacked: -1, Members: 1, Revision: s.job.service.Revision}
	stream, err := c.SaveDump(ctx, &backuppb.DumpRequest{TaskId: p.task, Command: s.job.Dump})
	if err != nil {
		return err
	}
	return s.keep(ctx, name, func(w io.Writer) error { return copyDump(w, backuppb.Content(stream), s.job.Dump) })
}

// keep stores one backup of the run.
func (s *saver) keep(ctx context.Context, name backup.Name, write func(io.Writer) error) error {
	size, err := s.put(ctx, name, write)
	if err == nil {
		s.note(name, size)
	}
	return err
}

func (s *saver) note(name backup.Name, size int64) {
	s.run.Files = append(s.run.Files, s.file(name))
	s.run.Size += size
}
