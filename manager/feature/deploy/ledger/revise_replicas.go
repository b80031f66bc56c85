package ledger

import (
	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/revise"
	"skein/manager/store"
	"skein/manager/store/revisionnote"
)

// This file tells which replicas the earlier files of a stack have asked for.

// FileReplicas skips the deploys whose number is not in force. Otherwise the retry of an edit would look like an unchanged file.
func (d pastDeploys) FileReplicas(name string) *uint64 {
	for _, rec := range d.newestFirst() {
		if rec.State == project.RolledBack {
			continue
		}
		if replicas, isKnown := rec.fileReplicas(name); isKnown && !rec.lostItsReplicas(d.tx, name) {
			return replicas
		}
	}
	return nil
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
				byService[name] = replicas
				break
			}
		}
	}
	return byService
}

// fileReplicas returns the number in the deploy's file; nil if that has none. It is not known if the deploy had no file for the service.
func (rec pastDeploy) fileReplicas(name string) (replicas *uint64, isKnown bool) {
	if rec.Source == project.FromEnv || rec.Step(name) == nil {
		return nil, false
	}

	svc := rec.services()[name]
	written := revise.ReplicasIn(svc.Spec)
	switch {
	case svc.FileReplicas != nil:
		return svc.FileReplicas, true
	case svc.NamesReplicas != nil && *svc.NamesReplicas:
		return written, true // Releases before 0.17.0 always wrote the file's number.
	case svc.NamesReplicas != nil:
		return nil, true
	case rec.Source == project.FromRollback:
		return nil, false
	case written != nil && *written == 1:
		return nil, true // Docker's client and releases before 0.9.0 do not say. They write one replica for a file that names none.
	}
	return written, true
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
