package ledger

import (
	"cmp"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/store/revisionnote"
)

// This file tells which replicas the earlier files of a stack have asked for.

// FileReplicas skips the deploys whose number is not in force. Otherwise the retry of an edit would look like an unchanged file.
func (d pastDeploys) FileReplicas(name string) revise.FileReplicas {
	for _, rec := range d.newestFirst() {
		if rec.State == project.RolledBack {
			continue
		}
		if replicas, isKnown := rec.fileReplicas(name); isKnown && !rec.lostItsReplicas(d.tx, name) {
			return replicas
		}
	}
	return revise.FileReplicas{}
}

// FileReplicasAt returns, by service, the replicas in the files that a revision goes back to. A rollback to it stands for those files.
func FileReplicasAt(tx store.ReadTx, stack string, revision uint64, services []string) map[string]*uint64 {
	byService := map[string]*uint64{}
	past := pastDeploysOf(tx, stack).newestFirst()

	for _, name := range services {
		for _, rec := range past {
			leadsToRevision := rec.Revision == revision || rec.Revision < revision && rec.State != project.RolledBack
			if !leadsToRevision {
				continue
			}
			if replicas, isKnown := rec.fileReplicas(name); isKnown {
				byService[name] = replicas.Number
				break
			}
		}
	}
	return byService
}

// fileReplicas returns what the deploy's file has said. That is not known if the deploy had no file for the service.
func (rec pastDeploy) fileReplicas(name string) (_ revise.FileReplicas, isKnown bool) {
	// docker stack deploy has no content while it is sending.
	if rec.Source == project.FromEnv || rec.Step(name) == nil || rec.services() == nil {
		return revise.FileReplicas{}, false
	}

	svc := rec.services()[name]
	if svc.NamesReplicas == nil && svc.FileReplicas == nil && rec.Source == project.FromRollback {
		return revise.FileReplicas{}, false
	}
	if svc.NamesReplicas != nil && !*svc.NamesReplicas {
		return revise.FileReplicas{}, true
	}

	// Docker's client and releases before 0.17.0 store no number of their own, but always write the file's.
	number := cmp.Or(svc.FileReplicas, revise.ReplicasIn(svc.Spec))
	isOne := number != nil && *number == 1
	return revise.FileReplicas{Number: number, MayBeDefault: isOne && svc.NamesReplicas == nil}, true
}

// lostItsReplicas reports whether a service has another number than the deploy meant it to have, although nobody has scaled it.
//
// Say that a file goes from 5 replicas to 2. The deploy fails before it comes to the service, or "skein rollback SERVICE" undoes it.
// The 5 replicas are then those of the earlier file, and must not be kept as if they were set by hand.
func (rec pastDeploy) lostItsReplicas(tx store.ReadTx, name string) bool {
	svc := RealService(tx, name)
	meant, isReplicated := ReplicasOfSpec(rec.services()[name].Spec)
	if svc == nil || !isReplicated {
		return false
	}

	current, _ := ReplicasOfSpec(svc.Spec)
	return current != meant && !rec.mayBeScaledSince(tx, svc)
}

// mayBeScaledSince reports whether a client has scaled a service since the deploy began, or its history is too short to tell.
func (r *Record) mayBeScaledSince(tx store.ReadTx, svc *store.Service) bool {
	mayBeScaled := true
	var later *api.Revision
	laterReplicas := 0

	tx.Revisions(svc.Id, func(written *api.Revision) bool {
		replicas, _ := ReplicasOfSpec(serviceAt(svc, written).Spec)
		if later != nil && replicas != laterReplicas && revisionnote.CauseOf(later).Kind == revisionnote.Client {
			return false
		}
		if !r.precedes(svc, written) {
			mayBeScaled = false
			return false
		}

		later = written
		laterReplicas = replicas
		return true
	})
	return mayBeScaled
}
