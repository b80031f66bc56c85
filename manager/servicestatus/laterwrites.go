package servicestatus

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"skein/manager/api"
	"skein/manager/api/specfields"
	"skein/manager/lineage"
	"skein/manager/store/revisionnote"
)

// This file says what later writes have made of an update. The update status cannot tell: each write clears it.

// maxNamedFields bounds the fields that a message names.
const maxNamedFields = 3

// fateKind is what has become of an update.
type fateKind int

const (
	stands     fateKind = iota // its fields are as it wrote them, or were until its version was out
	reinstated                 // the service has left its version, and has it again
	rolledBack                 // by the managers, or by a rollback command
	undone                     // some of its fields are as before it, and none has a third value
	overtaken                  // some of its fields have a third value
)

// fate is what has become of an update, and why.
type fate struct {
	kind   fateKind
	by     *api.Revision // the later write; nil if the update stands or is reinstated
	fields []string      // those that are undone or overtaken
}

// updateHistory is the revision before an update, that of the update, and all later ones.
type updateHistory struct {
	revisions []*api.Revision // the oldest first
	lineage   *api.Lineage    // nil if the cluster keeps none
}

// readFate returns what has become of the update that is judged.
func (r *reading) readFate() fate {
	// Without the time of the update, any revision could be its own. Each revision of a job is a run, and nothing says how earlier ones ended.
	if r.svc.Job() || r.recent(r.svc.Meta.GetCreated()) {
		return fate{}
	}

	var history updateHistory
	r.tx.Revisions(r.svc.Id, func(revision *api.Revision) bool {
		history.revisions = append(history.revisions, revision)
		return r.recent(revision.Created)
	})
	slices.Reverse(history.revisions)

	if lineage.HasLineage(r.svc) {
		history.lineage = r.svc.Lineage
	}

	lacksBeginning := r.recent(history.revisions[0].Created) // The oldest revisions go when a history gets too large.
	if !lacksBeginning && history.isReinstated() {
		return fate{kind: reinstated}
	}

	// A rollback ends an update whatever that has changed, also if it was only a label.
	if rollback := history.lastingRollback(); rollback != nil {
		return fate{kind: rolledBack, by: rollback}
	}

	if lacksBeginning {
		return fate{}
	}
	return history.fateOfFields()
}

// isReinstated reports whether the service has had another version since the update, and now has that of the update again.
func (h updateHistory) isReinstated() bool {
	if len(h.revisions) < 4 {
		return false // Leaving and returning take two later writes.
	}

	own := lineage.DecodeSpec(h.revisions[1].SpecJson)
	differs := func(revision *api.Revision) bool {
		return !lineage.SameVersion(own, lineage.DecodeSpec(revision.SpecJson))
	}

	later := h.revisions[2:]
	return !differs(later[len(later)-1]) && slices.ContainsFunc(later, differs)
}

// lastingRollback returns the newest rollback, unless the service has got the version again that it undid.
func (h updateHistory) lastingRollback() *api.Revision {
	newest := len(h.revisions) - 1

	for i := newest; i > 0; i-- {
		if revisionnote.CauseOf(h.revisions[i]).Kind != revisionnote.Rollback {
			continue
		}

		rejected := lineage.DecodeSpec(h.revisions[i-1].SpecJson)
		current := lineage.DecodeSpec(h.revisions[newest].SpecJson)
		isBack := lineage.SameVersion(rejected, current) && !lineage.ReplacesTasks(rejected, current)
		if isBack {
			return nil
		}
		return h.revisions[i]
	}
	return nil
}

// fateOfFields follows the fields that the update has changed through the later writes.
func (h updateHistory) fateOfFields() fate {
	// Only the lineage says whether the update had completed before the next write.
	hasLaterWrites := len(h.revisions) > 2
	if !hasLaterWrites || h.lineage == nil {
		return fate{}
	}

	// An update that changes nothing makes no revision, so the first one may be somebody else's.
	before, own, later := h.revisions[0], h.revisions[1], h.revisions[2:]
	if revisionnote.CauseOf(own).Kind != revisionnote.Client {
		return fate{}
	}

	update := newFieldEdit(taskFieldsOf(before.SpecJson), taskFieldsOf(own.SpecJson))

	var result fate
	for _, revision := range later {
		// A spec that needs no new tasks counts as good at once, also while its command still waits.
		wasOut := result.kind == stands && update.replacesTasks() && h.followsCompletedUpdate(revision)
		if wasOut {
			return fate{}
		}

		// Writes that leave the fate as it is, such as scaling, do not get the blame.
		kind, fields := update.fateIn(taskFieldsOf(revision.SpecJson))
		if kind != result.kind {
			result = fate{kind: kind, by: revision, fields: fields}
		}
	}

	if result.kind == stands {
		return fate{}
	}
	return result
}

// followsCompletedUpdate reports whether the spec before a revision was out when that was written.
func (h updateHistory) followsCompletedUpdate(revision *api.Revision) bool {
	return slices.ContainsFunc(h.lineage.Changes, func(change *api.SpecChange) bool {
		return change.Revision == revision.Number && change.FromGood
	})
}

// fieldEdit is what one write has done to the fields of tasks.
type fieldEdit struct {
	before, written specfields.Fields
	changed         map[string]specfields.Change
}

func newFieldEdit(before, written specfields.Fields) fieldEdit {
	return fieldEdit{before: before, written: written, changed: differing(before, written)}
}

func (e fieldEdit) replacesTasks() bool {
	return specfields.Changes(slices.Collect(maps.Values(e.changed))).ReplacesTasks()
}

// fateIn compares the changed fields with those of a later spec. It also returns those that decide.
func (e fieldEdit) fateIn(later specfields.Fields) (fateKind, []string) {
	sinceBefore, sinceWritten := differing(e.before, later), differing(e.written, later)

	// A port's number is part of its name, so one that gets a third number looks as if it were only closed.
	hasThirdPort := false
	for name, c := range sinceWritten {
		isNew := c.Action == specfields.Added && sinceBefore[name].Action == specfields.Added
		hasThirdPort = hasThirdPort || c.Kind == specfields.Port && isNew
	}

	var restored, replaced []string
	for _, name := range slices.Sorted(maps.Keys(e.changed)) {
		c, wasChangedAgain := sinceWritten[name]
		_, differsFromBefore := sinceBefore[name]
		switch {
		case !wasChangedAgain:
		case differsFromBefore || c.Kind == specfields.Port && hasThirdPort:
			replaced = append(replaced, name)
		default:
			restored = append(restored, name)
		}
	}

	// Whoever writes a third value has moved on, as the next run of a CI does. That is no return to the old version.
	switch {
	case len(replaced) > 0:
		return overtaken, replaced
	case len(restored) > 0:
		return undone, restored
	}
	return stands, nil
}

// describeFate explains a fate that a later write has caused. It names no values, since they may be credentials.
func (r *reading) describeFate(f fate) string {
	service := r.svc.Name
	if f.kind == rolledBack {
		return "service " + service + ": " + f.by.Note
	}

	writer := r.describeWrite(f.by)
	fields := strings.Join(f.fields[:min(len(f.fields), maxNamedFields)], ", ")
	if more := len(f.fields) - maxNamedFields; more > 0 {
		fields += fmt.Sprintf(" and %d more", more)
	}

	history := fmt.Sprintf(`see "skein service history %s"`, service)
	if f.kind == undone {
		return fmt.Sprintf("%s has restored the former %s: %s", writer, fields, history)
	}
	return fmt.Sprintf("%s has overtaken this update of %s, and changed %s again: %s", writer, service, fields, history)
}

// describeWrite returns a text such as "deploy shop.7 by user ann".
func (r *reading) describeWrite(revision *api.Revision) string {
	write := fmt.Sprintf("revision %d", revision.Number)
	if deploy := revisionnote.CauseOf(revision).DeployID; deploy != "" {
		write = "deploy " + deploy
	}

	// A write through a node's socket has the id of that node as its author.
	author := revision.Author
	if _, id, found := strings.Cut(author, "node "); found && r.tx.Node(id) != nil {
		author = strings.TrimSuffix(author, id) + r.tx.Node(id).Hostname
	}

	if author == "" {
		return write
	}
	return write + " by " + author
}
