// This file judges which version a team's rollbacks return to. Each deploy and update has an image of its own, which stands for its version.

package data

import (
	"slices"

	"skein/manager/api"
	"skein/manager/lineage"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

const skipsRejected = "a rollback never returns to a version that somebody rolled back from"

// rollbackAfterVariable counts the rollbacks of the stack that follow the rollback of a service and then a change of variables.
const rollbackAfterVariable = "stack-rollback after a service's rollback and a variable"

// The verbs of the rollbacks that people ask for.
const (
	ofStack       = "stack-rollback"
	toLastGood    = "last-good"
	ofLastWrite   = "service-rollback" // Docker's
	notByRollback = ""
)

// rejection is a version that somebody has rolled back from.
type rejection struct {
	image            string
	verb             string
	variablesChanged bool // since then
}

// rollBack performs a request, and lets the judge attribute the write of web to it.
func (t *team) rollBack(verb string, request func() error) error {
	t.locked(func() { t.rollingBack = verb })
	defer t.locked(func() { t.rollingBack = notByRollback })
	return request()
}

// judgeVersion looks at a write that gives web another image.
func (t *team) judgeVersion(before, svc *store.Service) {
	verb := t.rollingBack
	if svc.Revisions[len(svc.Revisions)-1].Author == lineage.AuthorSkein {
		verb = notByRollback // The verdict of an earlier change has come during the request.
	}

	isWritten := func(r rejection) bool { return r.image == imageOf(svc) }
	wasRejected := slices.ContainsFunc(t.rejections, isWritten)
	t.rejections = slices.DeleteFunc(t.rejections, isWritten)

	switch {
	case verb == notByRollback:
		// A version may be deployed again, and a deploy that fails returns to what it has found.
	case verb == ofLastWrite && wasRejected:
		// Docker's rollback undoes the last write, even a rollback. That says nothing against the version which that one had chosen.
	case wasRejected:
		t.violate(skipsRejected, "%s brings back %s", verb, imageOf(svc))
	default:
		t.rejections = append(t.rejections, rejection{image: imageOf(before), verb: verb})
	}
}

func (t *team) noteChangedVariable() {
	t.locked(func() {
		for i := range t.rejections {
			t.rejections[i].variablesChanged = true
		}
	})
}

// rejectedBeforeVariable returns the image that web was last rolled back from before a change of variables; empty if there is none.
func (t *team) rejectedBeforeVariable() (image string) {
	t.locked(func() {
		for _, r := range t.rejections {
			if r.verb != ofStack && r.variablesChanged {
				image = r.image
			}
		}
	})
	return image
}

// deployOf returns the revision of the stack in which web last had an image, or the one before for an update by hand.
func (t *team) deployOf(image string) (revision uint64) {
	t.inspect(func(tx store.ReadTx) {
		tx.Revisions(stackService(tx, web).Id, func(r *api.Revision) bool {
			if lineage.DecodeSpec(r.SpecJson).TaskTemplate.ContainerSpec.Image == image {
				revision = appvars.StackRevision(tx, "shop", r)
			}
			return revision == 0
		})
	})
	return revision
}
