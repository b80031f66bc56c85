package deploy

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/drive"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
	"skein/manager/feature/deploy/review"
	"skein/manager/store"
)

// maxWithheld bounds a record: a global service can have every file withheld on every node.
const maxWithheld = project.MaxFiles

// recordWithheld notes the edits that a task starts without on the running deploy of its stack, if that deploy has brought them. The node
// waits for that before it starts the task, so the verdict cannot come first.
func recordWithheld(tx store.WriteTx, task *store.Task, withheld []seedConflict) {
	svc := tx.Service(task.ServiceID)
	rec := ledger.LoadLatest(tx, svc.Spec.Labels[api.StackLabel])
	if len(withheld) == 0 || rec == nil || rec.State.Done() {
		return
	}

	node := tx.Node(task.NodeID).GetHostname()
	before, after := map[string]bool{}, map[string]bool{}
	ledger.Fallbacks.Get(tx, rec.Stack).Value.MarkData(before)
	ledger.Revisions.Get(tx, rec.ID).Value.MarkData(after)
	if rec.State == project.RollingBack {
		before, after = after, before
	}

	var changed, inCheckout []plan.File
	var otherCure string
	for _, c := range withheld {
		isOwnEdit := c.isAmong(after) && !c.isAmong(before)
		switch {
		case !isOwnEdit:
			// The deploy that brought this content has reported it, and the node's file may be the app's data by now.
		case !c.equalsKeptRevision():
			changed = append(changed, c.wanted)
		default:
			inCheckout = append(inCheckout, c.wanted)
			otherCure = cmp.Or(otherCure, checkoutCure(svc.Revs[task.Revision], c))
		}
	}

	unchanged := ledger.Digest(rec)
	if added := addWithheld(rec, inCheckout, node, project.WithheldCheckout); len(added) > 0 {
		rec.Warnings = append(rec.Warnings, "warning: "+describeCheckout(added, node))
		noteLostEdit(rec, svc.Name, node, added, fmt.Sprintf(`update the Git checkout there, and run "skein restart %s"%s`, svc.Name, otherCure))
	}
	if added := addWithheld(rec, changed, node, project.WithheldChanged); len(added) > 0 {
		rec.Warnings = append(rec.Warnings, "warning: "+describeChanged(added, node, svc.Name))
		noteLostEdit(rec, svc.Name, node, added, fmt.Sprintf(`move the node's version away, and run "skein restart %s"`, svc.Name))
	}
	if ledger.Digest(rec) != unchanged {
		rec.Save(tx)
	}
}

// noteLostEdit has the deploy end as failed, once it has made all its changes.
func noteLostEdit(r *ledger.Record, service, node string, files []plan.File, cure string) {
	// A rollback is the way out of trouble, so it goes through with what it can bring back.
	mayFail := r.Source == project.FromProject && r.State == project.Running
	st := r.Step(service)
	if !mayFail || st == nil || st.LostEdit != nil {
		return
	}

	st.LostEdit = drive.Causef("service %s did not get the edit of %.500s on node %s: %s", service, listPaths(files), node, cure)
	st.LostEdit.Service = service
	st.LostEdit.Node = node
}

// checkoutCure returns further sentences about a file in a bind of the whole project, whose checkout may be that of an earlier release.
func checkoutCure(spec *swarm.ServiceSpec, c seedConflict) string {
	folder, _, _ := project.ParseSeedTarget(c.Target)
	for _, m := range ledger.BindsOf(spec) {
		if path.Clean(m.Target) == folder && review.IsWholeProject(project.Bind{Path: c.wanted.Bind}) {
			return ". " + plan.DescribeFixedCheckout(c.wanted.Bind, m)
		}
	}
	return ""
}

// addWithheld returns the files that are new to the record. Each task that shares a folder reports the same ones.
func addWithheld(r *ledger.Record, files []plan.File, node, reason string) (added []plan.File) {
	for _, f := range files {
		entry := project.WithheldFile{Path: f.Path, Node: node, Reason: reason}
		if len(r.Withheld) < maxWithheld && !slices.Contains(r.Withheld, entry) {
			r.Withheld = append(r.Withheld, entry)
			added = append(added, f)
		}
	}
	return added
}

func describeChanged(files []plan.File, node, service string) string {
	return fmt.Sprintf("%s: not updated on node %s, where the file was changed or is being written. "+
		`To get the project's version, delete the file there and run "skein restart %s". To keep the node's, copy it into the project`,
		listPaths(files), node, service)
}

// describeCheckout is for files of one folder.
func describeCheckout(files []plan.File, node string) string {
	return fmt.Sprintf("%s: not updated on node %s, where the file is part of a Git checkout. "+
		"Update that checkout. Or, if the folder has at most %d files and no task writes to it, bind it with :ro and set %s",
		listPaths(files), node, project.MaxServiceFiles, review.BindSetting(project.Bind{Path: files[0].Bind}, project.BindFiles))
}

func listPaths(files []plan.File) string {
	var paths []string
	for _, f := range files {
		paths = append(paths, f.Path)
	}
	return strings.Join(paths, ", ")
}
