package deploy

import (
	"bytes"
	"context"
	"crypto/sha256"
	"fmt"
	"slices"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/feature/deploy/plan"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// This file decides about the files that a node finds in the place of a project's, in a writable folder.

// seedConflict is one such file.
type seedConflict struct {
	*volumepb.SeedConflict
	wanted   plan.File   // what the task should get
	versions []plan.File // the contents of that path in the kept revisions, wanted included
}

// SeedResolver returns the leader's handler of volumepb.VolumesServer.ResolveSeeds.
func SeedResolver(env feature.Env) func(context.Context, *volumepb.SeedConflicts) (*volumepb.SeedResolution, error) {
	return (&server{Env: env}).resolveSeeds
}

func (s *server) resolveSeeds(ctx context.Context, r *volumepb.SeedConflicts) (answer *volumepb.SeedResolution, err error) {
	if len(r.Files) > project.MaxFiles {
		return nil, errkind.Invalid("a folder has at most %d files of a project", project.MaxFiles)
	}

	err = s.update(ctx, func(tx store.WriteTx) error {
		task := tx.Task(r.TaskId)
		if task == nil || task.NodeID != r.NodeId || tx.Service(task.ServiceID) == nil {
			return errkind.NotFound("this node has no task %.100q", r.TaskId)
		}

		answer = &volumepb.SeedResolution{}
		var withheld []seedConflict
		for _, c := range seedConflictsOf(tx, task, r.Files) {
			if c.equalsKeptRevision() && !c.InCheckout {
				answer.Replace = append(answer.Replace, c.Target)
			} else {
				withheld = append(withheld, c)
			}
		}
		recordWithheld(tx, task, withheld)
		return nil
	})
	return answer, err
}

// seedConflictsOf leaves out what is no file of the task, so a node learns nothing about other secrets.
func seedConflictsOf(tx store.ReadTx, task *store.Task, reported []*volumepb.SeedConflict) (conflicts []seedConflict) {
	svc := tx.Service(task.ServiceID)
	spec := svc.Revs[task.Revision]
	if spec == nil || spec.TaskTemplate.ContainerSpec == nil {
		return nil
	}

	// A content is stored for as long as a kept revision has it: see neededData.
	stored := plan.StoredFiles(tx, svc.Spec.Labels[api.StackLabel])
	byPath := map[string][]plan.File{}
	for _, f := range stored {
		byPath[f.Path] = append(byPath[f.Path], f)
	}
	byTarget := map[string]plan.File{}
	for _, ref := range spec.TaskTemplate.ContainerSpec.Secrets {
		if f, ofProject := stored[ref.SecretName]; ofProject && plan.SeedFolder(ref) != "" {
			byTarget[ref.File.Name] = f
		}
	}

	for _, found := range reported {
		if wanted, ofTask := byTarget[found.Target]; ofTask {
			conflicts = append(conflicts, seedConflict{SeedConflict: found, wanted: wanted, versions: byPath[wanted.Path]})
		}
	}
	return conflicts
}

// equalsKeptRevision reports whether the node's file came from the project, and nobody has changed it.
func (c seedConflict) equalsKeptRevision() bool {
	return slices.ContainsFunc(c.versions, func(f plan.File) bool {
		content := f.Content
		if string(content) == plan.EmptyTemplate {
			content = nil
		}
		return fmt.Sprintf("%x", sha256.Sum256(content)) == c.Digest
	})
}

// isAmong reports whether one of some secrets, given by their ids, is the file with the wanted content.
func (c seedConflict) isAmong(secrets map[string]bool) bool {
	return slices.ContainsFunc(c.versions, func(f plan.File) bool { return secrets[f.ID] && bytes.Equal(f.Content, c.wanted.Content) })
}
