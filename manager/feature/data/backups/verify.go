package backups

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/docker/go-units"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/backuppb"
	"skein/manager/api/printable"
	"skein/manager/api/rotation"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/lineage"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/store/decision"
	"skein/manager/store/versions"
	"skein/manager/volumes"
	"skein/manager/volumes/history"
	"skein/runtime/errkind"
	"skein/runtime/reason"
	"skein/runtime/shellquote"
)

// runNow makes backups outside their schedules.
func (b *Backups) runNow(ctx context.Context, _ feature.Request, sel backup.Selection) (outcomes []backup.Outcome, _ error) {
	list, err := b.selectedJobs(sel)
	for _, j := range list {
		if sel.All {
			if note := b.reasonToSkip(j); note != "" {
				outcomes = append(outcomes, outcome(j.volumes(), note, nil))
				continue
			}
		}

		run, err := b.runInTurn(ctx, j)
		done := fmt.Sprintf("backed up %s to %q", units.HumanSizeWithPrecision(float64(run.Size), 3), j.To)
		if run.Paused > 0 {
			done += fmt.Sprintf(" (app paused for %v)", printable.Duration(run.Paused))
		}
		outcomes = append(outcomes, runOutcome(j, run, done, err))
	}
	return outcomes, err
}

func (b *Backups) runInTurn(ctx context.Context, j *job) (backup.Run, error) {
	if j.To == "" {
		return backup.Run{}, b.explainNoJob(j.Volume)
	}
	done, err := b.turn(ctx, j.To)
	if err != nil {
		return backup.Run{}, err
	}
	defer done()
	return b.save(ctx, j, false)
}

func runOutcome(j *job, run backup.Run, done string, err error) backup.Outcome {
	if run.Error != "" {
		err = errors.New(run.Error)
	}
	if run.Note != "" {
		done += "; " + run.Note
	}
	return outcome(j.volumes(), done, err)
}

func (b *Backups) verifyNow(ctx context.Context, _ feature.Request, r backup.Restore) (outcomes []backup.Outcome, _ error) {
	if r.As != "" {
		return nil, errkind.Invalid("a verification keeps no volume: to keep one, use \"skein backup restore --as\"")
	}
	list, err := b.selectedJobs(r.Selection)
	for _, j := range slices.DeleteFunc(list, (*job).isState) {
		run, err := b.verify(ctx, j, r)
		done := "verified"
		if run.Proof == volume.ProofOpened {
			done = "verified (archive only)"
		}
		outcomes = append(outcomes, runOutcome(j, run, done, err))
	}
	return outcomes, err
}

// verify proves a backup. Only the policy's own check counts for the job's status and alert. With a time, only a pass counts, and only
// one of the newest backup or of the one that has failed.
func (b *Backups) verify(ctx context.Context, j *job, r backup.Restore) (run backup.Run, err error) {
	if j.To == "" {
		return run, b.explainNoJob(j.Volume)
	}

	isNewest := false
	prove := func(ctx context.Context, run *backup.Run) error {
		found, point, err := b.newestBackup(ctx, j, j.volumes(), r.Selection, true)
		if err != nil {
			return err
		}
		run.Files = point.Files()

		atAnyTime := backup.Selection{From: r.From}
		newest, _ := found.Newest(j.volumes(), history.Restore{Allows: func(p volume.Point) bool { return allows(atAnyTime, p) }})
		isNewest = slices.Equal(newest.Files(), run.Files)

		if err := found.opened[point.Target].measureDumps(ctx, found.History, j.volumes()); err != nil {
			return err
		}

		proof, err := b.prove(ctx, j, found, point, r)
		if err != nil {
			return fmt.Errorf("%s: %w", point, err)
		}
		run.Proof = proof.how
		run.Note = fmt.Sprintf("%s: %s", point, proof.words)
		if err := b.markVerified(ctx, found, point, proof.how); err != nil {
			run.Note += decision.OneLine("; the result could not be recorded in the target: "+err.Error(), maxError)
			return nil
		}
		return b.settleShrinks(ctx, j, found, point, proof.how)
	}

	followsPolicy := r.Check == nil && r.Target+r.Cluster == ""
	if followsPolicy && r.At.IsZero() {
		return b.record(ctx, j, true, prove)
	}

	run = backup.Run{Verify: true, Started: time.Now().UTC()}
	if err := prove(ctx, &run); err != nil || !followsPolicy {
		return run, err
	}
	return run, b.recordPass(ctx, j, run, isNewest)
}

// recordPass notes a verification of a chosen backup, if that is the newest or the one that has failed.
func (b *Backups) recordPass(ctx context.Context, j *job, run backup.Run, isNewest bool) error {
	run.Ended = time.Now().UTC()
	run.Files = run.Files[:min(len(run.Files), maxFiles)]

	return b.update(ctx, j, func(s *state) {
		// One that has begun later may be of a newer backup, and has the last word.
		isOvertaken := s.Verify.Tried.After(run.Started)
		if isOvertaken || !isNewest && !slices.Equal(s.Unproven, run.Files) {
			return
		}

		s.begin(run)
		s.end(run)
		s.VerifyUnscheduled = !j.verifiesBySchedule()
	})
}

// proof is what a backup has passed.
type proof struct {
	how   volume.Proof
	words string
}

func (b *Backups) prove(ctx context.Context, j *job, found survey, point volume.Point, r backup.Restore) (proof, error) {
	if shrinkage := found.Shrinkage(point); shrinkage != "" && !r.At.Equal(point.Time) {
		return proof{}, errkind.Conflict(`it has shrunk sharply: %s. If that is right, run "skein backup verify --at %s %s"`, shrinkage, volume.ExactTime(point.Time), shellquote.Word(j.Volume))
	}
	if point.Kind == volume.DumpPoint && j.Load == nil {
		if r.Check != nil {
			return proof{}, errkind.Invalid(`it is a dump, and no check can run unless it is loaded: add "load" to the backup setting`)
		}
		err := found.opened[point.Target].get(ctx, nameOf(point.Members[0]), r.Key, func(dump io.Reader) error { return copyFrom(dump)(io.Discard) })
		return proof{volume.ProofOpened, `the dump is readable and complete; it was not loaded into a database, because the backup setting has no "load"`}, err
	}

	var needed []string
	if err := b.Store.View(func(tx store.ReadTx) { needed = runningDependencies(tx, j) }); err != nil {
		return proof{}, err
	}
	// The restore of a dump starts the service in isolation too, so a failure to start is no false alarm there.
	mustStart := point.Kind == volume.DumpPoint || j.Check != nil || r.Check != nil || r.Node != ""
	if mustStart || len(needed) == 0 {
		return b.proveByStarting(ctx, j, found, point, r)
	}

	why := fmt.Sprintf("service %s was not started on it, because it depends on %s", j.service.Name, strings.Join(needed, ", "))
	if revision, hasStarted := lastStart(found.Of(point.Names()...)); hasStarted {
		// The service has done without its dependencies before. Unless it has changed since, a failure is the backup's.
		passed, err := b.proveByStarting(ctx, j, found, point, r)
		if err == nil || revision >= lineage.UpdateRevision(j.service) {
			return passed, err
		}
		why = fmt.Sprintf("service %s has changed, and did not pass without %s: %v", j.service.Name, strings.Join(needed, ", "), err)
	}

	err := found.opened[point.Target].readArchives(ctx, point, r.Key)
	return proof{volume.ProofOpened, decision.OneLine("the archive is readable and complete; "+why, maxError)}, err
}

// proveByStarting runs the service on a backup, on the first node that has room for it.
func (b *Backups) proveByStarting(ctx context.Context, j *job, found survey, point volume.Point, r backup.Restore) (proof, error) {
	var nodes []*store.Node
	var err error
	undecodable := b.Store.View(func(tx store.ReadTx) { nodes, err = b.stages(tx, j, r.Node) })
	if err := cmp.Or(undecodable, err); err != nil {
		return proof{}, err
	}
	var tooFull error
	for _, node := range nodes {
		passed, err := b.rehearseOn(ctx, node, j, found, point, r)
		if api.ReasonOf(err).Code != reason.DiskFull {
			return passed, err
		}
		tooFull = errors.Join(tooFull, err)
	}
	return proof{}, suggestOtherNode(tooFull)
}

func (b *Backups) rehearseOn(ctx context.Context, node *store.Node, j *job, found survey, point volume.Point, r backup.Restore) (proof, error) {
	request := &backuppb.RestoreRequest{}
	for _, name := range point.Names() {
		request.Volumes = append(request.Volumes, &backuppb.RestoredVolume{Name: name})
	}
	var err error
	undecodable := b.Store.View(func(tx store.ReadTx) { request.Rehearsal, err = rehearsal(tx, j, node, point) })
	if err := cmp.Or(undecodable, err); err != nil {
		return proof{}, err
	}
	if r.Check != nil {
		request.Rehearsal.Check = r.Check
	}
	answer, err := b.send(ctx, node.Id, found, point, request, r.Key)
	return proof{volume.Proof(answer.GetHow()), decision.OneLine(answer.GetProof(), maxError)}, err
}

// maxStages bounds the nodes that are asked for room.
const maxStages = 5

// stages returns the nodes for a rehearsal, each for the case that those before it have no room. First comes one that has the data, and so
// the image and its secrets, else this one. The others are nodes that could get the service's tasks anyway.
func (b *Backups) stages(tx store.ReadTx, j *job, named string) ([]*store.Node, error) {
	if named != "" {
		node, err := tx.FindNode(named)
		return []*store.Node{node}, err
	}
	catalog := volumes.Open(tx, nil)
	firstID := b.NodeID
	sources := copies(catalog, j.Volume)
	if i := slices.IndexFunc(sources, func(cp *volumes.Copy) bool { return feature.IsReady(tx.Node(cp.Node)) }); i >= 0 {
		firstID = sources[i].Node
	}
	first, err := tx.FindNode(firstID)
	nodes := []*store.Node{first}
	for _, n := range tx.Nodes() {
		fits := takesTasks(n) && catalog.HasReported(n.Id) && placement.Fits(j.service.Spec, n)
		if fits && n.Id != firstID && len(nodes) < maxStages {
			nodes = append(nodes, n)
		}
	}
	return nodes, err
}

// markVerified notes a proof in the target, where it survives the service and the cluster. A drill writes nothing to the original's target.
func (b *Backups) markVerified(ctx context.Context, found survey, point volume.Point, how volume.Proof) error {
	s := found.opened[point.Target]
	mayWrite := false
	err := b.Store.View(func(tx store.ReadTx) {
		mayWrite = !s.held(tx) && found.cluster == tx.Cluster().GetId()
	})
	if err != nil || !mayWrite {
		return err
	}
	mark := backup.Name{Kind: backup.Verified, Subject: point.Members[0].Name, Host: point.Node, Time: point.Time, Cluster: found.cluster, Proof: how}
	if there, err := s.list(ctx, s.file(mark)); err != nil || len(there) > 0 {
		return err
	}
	_, err = s.put(ctx, mark, func(w io.Writer) error {
		_, err := fmt.Fprintf(w, "Verified at %s: %s\n", time.Now().UTC().Format(time.RFC3339), strings.Join(point.Files(), " "))
		return err
	})
	return err
}

func rehearsal(tx store.ReadTx, j *job, node *store.Node, point volume.Point) (_ *backuppb.Rehearsal, err error) {
	r := &backuppb.Rehearsal{Check: j.Check, Timeout: int64(j.CheckTimeout)}
	if point.Kind == volume.DumpPoint {
		r.Load = j.Load
	}
	spec := j.service.Spec
	a := &api.Assignment{ServiceId: j.service.Id, ServiceName: spec.Name, Slot: max(1, j.slot), NodeId: node.Id}
	a.SpecJson, _ = json.Marshal(spec.TaskTemplate) // it was JSON before
	a.ServiceLabelsJson, _ = json.Marshal(spec.Labels)
	for _, ref := range rotation.References(spec) {
		d := versions.ForNode(tx, ref.Key())
		if d == nil {
			return nil, errkind.NotFound("%s %s of service %s is gone", ref.Kind, ref.Name, spec.Name)
		}
		d.Id = ref.ID
		encoded, err := proto.Marshal(d)
		if err != nil {
			return nil, err
		}
		r.Dependencies = append(r.Dependencies, encoded)
	}
	r.Assignment, err = proto.Marshal(a)
	return r, err
}
