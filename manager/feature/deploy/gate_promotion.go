package deploy

import (
	"fmt"

	"skein/manager/api/project"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// failedReleaseRisks finds a promotion that follows a failed deploy of the other stack. It takes the images from before that deploy,
// while the checkout probably has the files of the failed one. The other stack has never run that mix.
func (p *planner) failedReleaseRisks(tx store.ReadTx) []project.Risk {
	if p.Promotion == nil || p.Source == nil {
		return nil
	}

	stack, number := project.ParseID(p.Promotion.From)
	good := appvars.SourceAt(tx, stack, number)
	latest, tried := latestJudgedFiles(tx, stack)
	if latest == nil || latest.ID == good.Deploy {
		return nil
	}
	// One that has succeeded was undone by hand, unless it has ended since the client asked for the images.
	if latest.State == project.Succeeded && latest.Revision > number {
		return nil
	}

	isAtGoodCommit := good.Commit.ID != "" && p.review.CheckoutCommit == good.Commit.ID
	hasFailedEdits := haveDifferentFiles(*p.Source, good) && !haveDifferentFiles(*p.Source, tried) // which were never committed
	if isAtGoodCommit && !hasFailedEdits {
		return nil
	}

	outcome := "was rolled back"
	if latest.State == project.Failed {
		outcome = "has failed"
	}
	fix := fmt.Sprintf("Fix stack %s and deploy it first", stack)
	if good.Commit.ID != "" {
		fix += fmt.Sprintf(", or promote from a clean checkout of commit %s", project.Commit{ID: good.Commit.ID}.Short())
	}
	return []project.Risk{{
		Name:  latest.ID,
		Cause: fmt.Sprintf("deploy %s %s, so stack %s would run the older images of %s with the files of this folder", latest.ID, outcome, p.stack, p.Promotion.From),
		Fix:   fix,
	}}
}

// latestJudgedFiles returns the newest deploy of a stack that has brought files and has its verdict, or nil.
func latestJudgedFiles(tx store.ReadTx, stack string) (*record, project.Source) {
	for _, rec := range history(tx, stack) {
		if !rec.State.Done() && rec.State != project.RollingBack {
			continue
		}

		// A rollback stores the files of an earlier deploy.
		if source := sources.Get(tx, rec.ID).Value; source.Deploy == rec.ID {
			return rec, source
		}
	}
	return nil, project.Source{}
}
