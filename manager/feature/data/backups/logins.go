// This file notices that a restore gives a database credentials which its app does not have: those of another stack, or earlier ones.

package backups

import (
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/backup"
	"skein/manager/api/volume"
	"skein/manager/dblogin"
	"skein/manager/store"
)

// loginFix returns what to do after a plan has replaced the data of one service by that of another. Only admins restore, so it may name both.
func (r *restoration) loginFix(tx store.ReadTx, plan volume.Plan) *backup.LoginFix {
	if plan.Source == "" {
		return r.fixOfEarlierLogin(tx, plan)
	}
	source, _ := r.writerOf(tx, plan.Source)
	target, _ := r.writerOf(tx, r.Into)
	if source == nil || target == nil || isBesideData(target.Spec.TaskTemplate.ContainerSpec, plan.Volumes) {
		return nil
	}
	return dblogin.AfterRestore(tx, source.Spec, target.Spec, loadsDump(plan))
}

// fixOfEarlierLogin is loginFix for a service's own backup, which may be from before a rotation.
func (r *restoration) fixOfEarlierLogin(tx store.ReadTx, plan volume.Plan) *backup.LoginFix {
	if plan.Point == nil || r.As != "" {
		return nil
	}

	for _, name := range plan.Volumes {
		svc, _ := r.writerOf(tx, name)
		if svc == nil || isBesideData(svc.Spec.TaskTemplate.ContainerSpec, plan.Volumes) {
			continue
		}
		if fix := dblogin.AfterOwnRestore(tx, svc, plan.Point.Time, loadsDump(plan)); fix != nil {
			return fix
		}
	}
	return nil
}

// isBesideData reports whether a database mounts some volumes only for other things than its data, such as dumps.
func isBesideData(container *swarm.ContainerSpec, names []string) bool {
	_, directory := volume.DatabaseDirectory(container)
	isNamed := func(m mount.Mount) bool { return slices.Contains(names, m.Source) }
	holdsData := func(m mount.Mount) bool {
		return isNamed(m) && strings.HasPrefix(directory+"/", path.Clean(m.Target)+"/")
	}

	return directory != "" && slices.ContainsFunc(container.Mounts, isNamed) && !slices.ContainsFunc(container.Mounts, holdsData)
}
