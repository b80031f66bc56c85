package backups

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/rotation"
	"skein/manager/api/volume"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/manager/volumes/history"
	"skein/runtime/errkind"
	"skein/runtime/shellquote"
)

// restoration is a request to restore, with what is to be done for it.
type restoration struct {
	backup.Restore
	found survey
	jobOf map[string]*job // by volume, for those that have a policy today
	plans []volume.Plan
}

func (b *Backups) answerPlan(ctx context.Context, _ feature.Request, r backup.Restore) ([]volume.Plan, error) {
	planned, err := b.planRestore(ctx, r)
	return planned.plans, err
}

// planRestore changes nothing. Today's policies say which volumes are meant and where to look first. All else is the backups' to say.
func (b *Backups) planRestore(ctx context.Context, request backup.Restore) (r restoration, err error) {
	switch {
	case request.As != "" && len(request.Volumes) != 1 || request.Check != nil:
		return r, errkind.Invalid("--as needs exactly one volume, and only \"skein backup verify\" takes a check command")
	case request.Into != "" && (len(request.Volumes) != 1 || request.As != ""):
		return r, errkind.Invalid("--into needs exactly one volume whose backup is restored, and no --as")
	case strings.Contains(request.As, "/"):
		return r, errkind.Invalid("--as takes the name of a new volume, and no path")
	case request.Together && (request.Only || request.As != ""):
		return r, errkind.Invalid("--together restores all volumes of a backup: leave out --only and --as")
	}
	if err := checkSelection(request.Selection); err != nil {
		return r, err
	}
	r = restoration{Restore: request, jobOf: map[string]*job{}}
	names := slices.Clone(r.Volumes)
	var folders []string
	err = b.Store.View(func(tx store.ReadTx) {
		folders = r.selectedFolders(tx)
		for _, j := range slices.DeleteFunc(jobs(tx), (*job).isState) {
			for _, name := range j.volumes() {
				r.jobOf[name] = j
			}
			if r.All || r.Stack != "" && j.stack() == r.Stack {
				names = append(names, j.volumes()...)
			}
		}
	})
	if err != nil {
		return r, err
	}
	needed := func(target string) bool {
		return len(names) == 0 || slices.ContainsFunc(names, func(name string) bool { return r.needs(name, target) })
	}
	if r.found, err = b.survey(ctx, r.Selection, needed); err != nil {
		return r, err
	}
	for _, name := range r.Volumes {
		if present := r.found.presentNames[name]; present != "" {
			return r, errkind.Conflict("volume %s is called %s now, and so are its backups: restore that", name, present)
		}
	}
	if r.Stack != "" && len(names) == 0 {
		if err := b.Store.View(func(tx store.ReadTx) { names = r.savedOfStack(tx) }); err != nil {
			return r, err
		}
	}
	var anonymous []string
	if err := b.Store.View(func(tx store.ReadTx) { anonymous = r.unwrittenAnonymous(tx) }); err != nil {
		return r, err
	}
	for _, name := range slices.Concat(folders, anonymous) {
		if r.hasBackupOf(name) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}

	// The sizes serve only a note, so a restore goes on without them.
	for _, target := range r.found.opened {
		if needed(target.Name) {
			_ = target.measureDumps(ctx, r.found.History, names)
		}
	}

	r.plan(names)
	err = b.Store.View(func(tx store.ReadTx) {
		for i := range r.plans {
			r.nameOtherClusters(&r.plans[i])
			r.review(tx, &r.plans[i])
			b.noteHooks(tx, r, &r.plans[i])
		}
		r.planNested(tx)
		r.nameOtherPaths(tx, folders)
		r.nameLeftOut(tx)
	})
	if err == nil && len(r.plans) == 0 && !r.All {
		return r, cmp.Or(r.found.failure(), errNothingSelected)
	}
	return r, err
}

// homeOf returns the target in which the backups of a volume are looked for first, or "" if all are alike.
func (r *restoration) homeOf(name string) string {
	if j := r.jobOf[name]; j != nil && r.Target == "" {
		return j.To
	}
	return r.Target
}

// needs reports whether a volume cannot be restored without the list of a target, which may have its newest backup.
func (r *restoration) needs(name, target string) bool {
	return r.homeOf(name) == "" || r.homeOf(name) == target
}

// savedOfStack returns the volumes of a stack that has no policy any more, as after it was removed with its volumes.
func (r *restoration) savedOfStack(tx store.ReadTx) []string {
	catalog := volumes.Open(tx, nil)
	var names []string
	for _, p := range slices.Concat(r.found.History, r.found.ofOtherClusters) {
		if !p.IsBackup() {
			continue
		}
		// Anonymous volumes come back with the others of their backup, if it has any.
		leading := slices.DeleteFunc(p.Names(), volume.IsUnnamedName)
		if len(leading) == 0 {
			leading = p.Names()
		}
		names = append(names, leading...)
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool {
		if known := catalog.Copies(name); len(known) > 0 {
			return catalog.StackOf(known[0]) != r.Stack
		}
		// The name is all that is left to go by, and no data is replaced if it misleads.
		return !strings.HasPrefix(name, r.Stack+"_")
	})
}

// unwrittenAnonymous returns the selected anonymous volumes that were backed up by themselves. One that has started empty since has no
// job until a task writes to it.
func (r *restoration) unwrittenAnonymous(tx store.ReadTx) (names []string) {
	ps := readPolicies(tx)
	for _, cp := range ps.catalog.Readable() {
		isSelected := r.All && r.Cluster != "" || r.Stack != "" && cp.Stack == r.Stack
		users := ps.catalog.Users(cp)
		if !isSelected || len(users) == 0 {
			continue
		}

		// Who names a former cluster asks for its data, whatever the settings are here.
		policy, _ := ps.of(mounted{name: cp.Name, kind: cp.Kind, service: users[0]})
		isCovered := cp.Unwritten && policy.To != ""
		if !isCovered && r.Cluster == "" {
			continue
		}

		newest, found := r.found.Newest([]string{cp.Name}, history.Restore{Allows: func(p volume.Point) bool { return allows(r.Selection, p) }})
		if found && len(slices.DeleteFunc(newest.Names(), volume.IsUnnamedName)) == 0 {
			names = append(names, cp.Name)
		}
	}
	return names
}

// nameLeftOut lists the volumes that the stack mounts and that have a backup, but that its restore leaves alone.
func (r *restoration) nameLeftOut(tx store.ReadTx) {
	if r.Stack == "" || len(r.plans) == 0 { // To restore nothing stays an error.
		return
	}

	catalog := volumes.Open(tx, nil)
	isOfStack := func(svc *store.Service) bool { return svc.Spec.Labels[api.StackLabel] == r.Stack }
	for _, cp := range catalog.Readable() {
		isLeftOut := slices.ContainsFunc(catalog.Users(cp), isOfStack) && r.planOf(cp.Name) == nil
		if isLeftOut && r.hasBackupOf(cp.Name) {
			why := fmt.Sprintf(`it has a backup, but is not in the present backups of stack %s; to restore it, name it: see "skein volume history %s"`, r.Stack, shellquote.Word(cp.Name))
			r.plans = append(r.plans, volume.Plan{Action: volume.Restore, Volumes: []string{cp.Name}, Skipped: why})
		}
	}
}

func (r *restoration) plan(names []string) {
	hasAtHome := map[string]bool{}
	var listed []string
	for _, name := range names {
		if err := r.unlistedFor(name); err != nil {
			r.plans = append(r.plans, volume.Plan{Action: volume.Restore, Volumes: []string{name}, Refusal: err.Error()})
			continue
		}
		listed = append(listed, name)
		hasAtHome[name] = slices.ContainsFunc(r.found.Of(name), func(p volume.Point) bool { return p.IsBackup() && p.Target == r.homeOf(name) })
	}
	goesBack := !r.At.IsZero() || r.Target != "" || r.Cluster != ""
	request := history.Restore{
		Volumes:  listed,
		Together: r.Together || r.Volumes == nil && !r.Only,
		Only:     r.Only,
		As:       r.As != "",
		Gathered: r.Volumes == nil,
		Missing:  r.All && !goesBack,
		Chosen:   !r.At.IsZero() || r.Confirmed != nil,
		Allows: func(p volume.Point) bool {
			isAway := slices.ContainsFunc(p.Names(), func(name string) bool { return hasAtHome[name] && p.Target != r.homeOf(name) })
			isConfirmed := r.Confirmed == nil || slices.ContainsFunc(p.Files(), func(file string) bool { return slices.Contains(r.Confirmed, file) })
			return allows(r.Selection, p) && !isAway && isConfirmed
		},
	}
	r.plans = append(r.plans, r.found.PlanRestore(request)...)
}

func (r *restoration) unlistedFor(name string) error {
	if home := r.homeOf(name); home != "" {
		return r.found.unlisted[home]
	}
	return r.found.failure()
}

// serviceOf returns the service that has a policy for any of some volumes, or nil.
func (r *restoration) serviceOf(names []string) *store.Service {
	for _, name := range names {
		if j := r.jobOf[name]; j != nil {
			return j.service
		}
	}
	return nil
}

// review adds to a plan what the planner cannot know: what the cluster's state says of the service.
func (r *restoration) review(tx store.ReadTx, plan *volume.Plan) {
	if plan.Point == nil || plan.Refusal != "" {
		return
	}
	if r.Into != "" {
		if err := r.redirect(tx, plan); err != nil {
			plan.Refusal = err.Error()
			return
		}
	}
	if loadsDump(*plan) {
		if _, err := r.loaderOf(tx, *plan); err != nil {
			plan.Refusal = err.Error()
			return
		}
		if r.Together {
			plan.Notes = append(plan.Notes, "each further volume that the service writes to while it loads the dump is replaced too, and kept as a spare")
		}
	}
	svc := r.serviceOf(plan.Volumes)
	isGone := !slices.ContainsFunc(r.found.Of(plan.Volumes...), func(p volume.Point) bool { return p.Kind == volume.LivePoint })
	switch {
	case r.As != "" || r.Into != "":
	case svc != nil:
		plan.Notes = append(plan.Notes, stateMismatches(tx, svc, *plan.Point)...)
	case isGone && r.Node == "":
		plan.Notes = append(plan.Notes, "no service is configured for it now; if its service has placement constraints, choose a matching node with --node")
	}
	plan.Notes = append(plan.Notes, formerPaths(*plan.Point)...)
	plan.Notes = append(plan.Notes, r.found.gaps()...)
}

// stackOf returns the stack of some volumes, or "".
func (r *restoration) stackOf(tx store.ReadTx, names []string) string {
	for _, name := range names {
		if svc, _ := r.writerOf(tx, name); svc != nil {
			return svc.Spec.Labels[api.StackLabel]
		}
	}
	return r.Stack
}

// noteHooks says which migrations the restored data lacks. A deploy of unchanged files would not run them again.
func (b *Backups) noteHooks(tx store.ReadTx, r restoration, plan *volume.Plan) {
	stack := r.stackOf(tx, plan.Volumes)
	if plan.Point == nil || r.As != "" || stack == "" {
		return
	}
	since, cause := plan.Point.Time, "the backup is from before a deploy that ran the hook"
	if r.Into != "" {
		since, cause = time.Time{}, "the data of another volume has not been through the hook"
	}
	// A record of a deploy that does not decode must not stand in the way of a restore.
	_ = store.Try(func() {
		inForce, abandoned := b.HooksRunSince(tx, stack, since)
		for _, hook := range abandoned {
			plan.Notes = append(plan.Notes, fmt.Sprintf("do not run the hook %s again as it is: its last deploy has failed or was followed by a rollback, "+
				"and it still has that deploy's code; if the restored data needs a migration, deploy a good release", hook))
		}
		for _, hook := range inForce {
			plan.Notes = append(plan.Notes, fmt.Sprintf(`%s %s; if that migrates this data, run it again after the restore: "skein service update --force %[2]s"`, cause, hook))
		}
	})
}

// stateMismatches says how a service differs from what it was when a backup was made.
func stateMismatches(tx store.ReadTx, svc *store.Service, from volume.Point) (notes []string) {
	if svc.Meta.GetCreated() > from.Time.UnixNano() { // It was created again, and its revisions count from 1.
		return nil
	}
	if from.Revision > svc.Revision {
		return []string{fmt.Sprintf("the data is newer than the cluster's state: it was saved under revision %d of service %s, which has revision %d; "+
			"deploy it again, and check its secrets", from.Revision, svc.Name, svc.Revision)}
	}
	then := specOf(tx, svc, from.Revision)
	if then == nil && from.Revision != 0 {
		notes = append(notes, fmt.Sprintf("it was saved under revision %d of service %s, which has revision %d now", from.Revision, svc.Name, svc.Revision))
	}
	if then != nil && !slices.Equal(api.ImagesOf(then), api.ImagesOf(svc.Spec)) {
		notes = append(notes, fmt.Sprintf("when it was saved, service %s had the image %s", svc.Name, strings.Join(api.ImagesOf(then), ", ")))
	}
	for _, is := range rotation.References(svc.Spec) {
		isSame := func(was rotation.Reference) bool { return was.Key() == is.Key() }
		wasOther := then != nil && !slices.ContainsFunc(rotation.References(then), isSame)
		// A file that changes in running containers needs no new revision.
		d := tx.Dependency(is.ID)
		changedInPlace := is.Version == 0 && d != nil && d.Meta.GetUpdated() > from.Time.UnixNano()
		if wasOther || changedInPlace {
			notes = append(notes, fmt.Sprintf("the %s %s of service %s has changed since it was saved", is.Kind, is.Name, svc.Name))
		}
	}
	return notes
}

// specOf returns a revision of a service, or nil if that is not kept.
func specOf(tx store.ReadTx, svc *store.Service, number uint64) (spec *swarm.ServiceSpec) {
	tx.Revisions(svc.Id, func(revision *api.Revision) bool {
		if revision.Number == number {
			_ = json.Unmarshal(revision.SpecJson, &spec) // The store has decoded it before.
		}
		return revision.Number > number
	})
	return spec
}
