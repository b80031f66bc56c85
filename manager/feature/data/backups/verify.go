package backups

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/docker/go-units"
	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/backuppb"
	"skein/manager/api/printable"
	"skein/manager/api/rotation"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/decision"
	"skein/manager/store/versions"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

func errNoPolicy(j *job) error {
	return errkind.NotFound("no service has a backup for volume %.200s: give it one with x-skein: {backup: {to: TARGET}}", j.Volume)
}

// runNow makes backups outside their schedules.
func (b *Backups) runNow(ctx context.Context, _ feature.Request, sel backup.Selection) (outcomes []backup.Outcome, _ error) {
	list, err := b.selected(sel, true)
	for _, j := range list {
		run, err := b.runInTurn(ctx, j)
		done := fmt.Sprintf("saved in %s: %s", j.To, units.HumanSize(float64(run.Size)))
		if run.Paused > 0 {
			done += fmt.Sprintf(", the app stood still for %v", printable.Duration(run.Paused))
		}
		outcomes = append(outcomes, runOutcome(j, run, done, err))
	}
	return outcomes, err
}

func (b *Backups) runInTurn(ctx context.Context, j *job) (backup.Run, error) {
	if j.To == "" {
		return backup.Run{}, errNoPolicy(j)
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
		return nil, errkind.Invalid("a verification keeps no volume: restore it under another name")
	}
	list, err := b.selected(r.Selection, true)
	for _, j := range slices.DeleteFunc(list, (*job).isState) {
		run, err := b.verify(ctx, j, r)
		outcomes = append(outcomes, runOutcome(j, run, "verified", err))
	}
	return outcomes, err
}

// verify proves a backup. Only one of the newest, by the policy's own check, counts for the job's status and alert.
func (b *Backups) verify(ctx context.Context, j *job, r backup.Restore) (run backup.Run, err error) {
	if j.To == "" {
		return run, errNoPolicy(j)
	}
	prove := func(ctx context.Context, run *backup.Run) error {
		c, err := b.choose(ctx, j, r.Selection)
		if err != nil {
			return err
		}
		proof, err := b.prove(ctx, j, c, r)
		if err != nil {
			return fmt.Errorf("%s: %w", c, err)
		}
		run.Files, run.Note = c.files(), fmt.Sprintf("%s: %s", c, proof)
		return nil
	}
	if r.At.IsZero() && r.Check == nil && r.Target+r.Cluster == "" {
		return b.record(ctx, j, true, prove)
	}
	err = prove(ctx, &run)
	return run, err
}

func (b *Backups) prove(ctx context.Context, j *job, c chosen, r backup.Restore) (string, error) {
	if name := c.backups[0].Name; name.Kind == backup.Dump {
		if r.Check != nil {
			return "", errkind.Invalid("it is a dump, which is not started, so no check can run")
		}
		err := c.get(ctx, name, r.Key, func(dump io.Reader) error { return copyFrom(dump)(io.Discard) })
		return "the dump opens and is whole; it was not loaded", err
	}
	req := &backuppb.RestoreRequest{}
	for _, name := range j.volumes() {
		req.Volumes = append(req.Volumes, &backuppb.RestoredVolume{Name: name})
	}
	var node *store.Node
	var err error
	undecodable := b.Store.View(func(tx store.ReadTx) {
		if node, err = b.stage(tx, j, r.Node); err == nil {
			req.Rehearsal, err = rehearsal(tx, j, node)
		}
	})
	if err := cmp.Or(undecodable, err); err != nil {
		return "", err
	}
	if r.Check != nil {
		req.Rehearsal.Check = r.Check
	}
	answer, err := b.send(ctx, node.Id, c, req, r.Key)
	return decision.OneLine(answer.GetProof(), maxError), err
}

// stage returns the node for a rehearsal: the one that is named, else one that has the data and so the image and its secrets, else this one.
func (b *Backups) stage(tx store.ReadTx, j *job, named string) (*store.Node, error) {
	if named != "" {
		return tx.FindNode(named)
	}
	for _, cp := range copies(volumes.Open(tx, nil), j.Volume) {
		if n := tx.Node(cp.Node); feature.IsReady(n) {
			return n, nil
		}
	}
	return tx.FindNode(b.NodeID)
}

func rehearsal(tx store.ReadTx, j *job, node *store.Node) (_ *backuppb.Rehearsal, err error) {
	spec := j.service.Spec
	a := &api.Assignment{ServiceId: j.service.Id, ServiceName: spec.Name, Slot: 1, NodeId: node.Id}
	a.SpecJson, _ = json.Marshal(spec.TaskTemplate) // it was JSON before
	a.ServiceLabelsJson, _ = json.Marshal(spec.Labels)
	r := &backuppb.Rehearsal{Check: j.Check, Timeout: int64(j.CheckTimeout)}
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
