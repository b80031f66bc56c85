package review

import (
	"fmt"
	"slices"
	"strings"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/manager/store/appvars"
)

// Release is the revision of another stack whose images a promotion takes.
type Release struct {
	ID, Stack string
	Source    project.Source
	// Builds has its images under the names of this stack, by the key of the service.
	Builds map[string]project.Build
	// Deployed is this stack's source in force. LastPromoted is the source of the images that it runs, if they are from the same stack.
	Deployed, LastPromoted project.Source
}

// failedReleaseRisks finds a promotion that follows a failed deploy of the other stack. It takes the images from before that deploy,
// while the checkout probably has the files of the failed one. The other stack has never run that mix.
//
// A plan without changes counts too. Production may run those images already, and a pipeline would take a failed commit for live.
func (c *Change) failedReleaseRisks() []project.Risk {
	if c.Project.Promotion == nil || c.Project.Source == nil {
		return nil
	}

	stack, number := project.ParseID(c.Project.Promotion.From)
	good := appvars.SourceAt(c.Cluster, stack, number)
	latest, tried := latestJudgedFiles(c.Cluster, stack)
	if latest == nil || latest.ID == good.Deploy {
		return nil
	}
	// One that has succeeded was undone by hand, unless it has ended since the client asked for the images.
	if latest.State == project.Succeeded && latest.Revision > number {
		return nil
	}

	isAtGoodCommit := good.Commit.ID != "" && c.Client.CheckoutCommit == good.Commit.ID

	// The edits that have failed may never have been committed.
	hasFailedComposeFiles := ledger.HaveDifferentFiles(*c.Project.Source, good) && !ledger.HaveDifferentFiles(*c.Project.Source, tried)
	if isAtGoodCommit && !hasFailedComposeFiles && !c.hasFailedUpload(stack, c.Project.Promotion.From, latest.ID) {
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
		Cause: fmt.Sprintf("deploy %s %s, so stack %s would run the older images of %s with the files of this folder", latest.ID, outcome, c.Stack, c.Project.Promotion.From),
		Fix:   fix,
	}}
}

// latestJudgedFiles returns the newest deploy of a stack that has brought files and has its verdict, or nil.
func latestJudgedFiles(tx store.ReadTx, stack string) (*ledger.Record, project.Source) {
	for _, rec := range ledger.History(tx, stack) {
		if !rec.State.Done() && rec.State != project.RollingBack {
			continue
		}

		// A rollback stores the files of an earlier deploy.
		if source := ledger.Sources.Get(tx, rec.ID).Value; source.Deploy == rec.ID {
			return rec, source
		}
	}
	return nil, project.Source{}
}

// otherProjectRisks finds the images of another app.
func (c *Change) otherProjectRisks() []project.Risk {
	if c.Release == nil || c.Project.Source == nil {
		return nil
	}

	ours, theirs := c.Project.Source.Inputs.Project, c.Release.Source.Inputs.Project
	wasAllowed := ours == c.Release.Deployed.Inputs.Project && theirs == c.Release.LastPromoted.Inputs.Project
	if ours == theirs || wasAllowed {
		return nil
	}

	return []project.Risk{{
		Name:  c.Release.Stack,
		Cause: fmt.Sprintf("these files are of the Compose project %q, and stack %s would run the images of the project %q", ours, c.Stack, theirs),
		Fix:   "Check the name after --images-from",
	}}
}

// otherBuildRisks compares the builds that the files ask for with those of the release.
func (c *Change) otherBuildRisks() (risks []project.Risk) {
	if c.Release == nil {
		return nil
	}

	for _, key := range ledger.SortedKeys(c.Release.Builds) {
		build, running := c.Release.Builds[key], c.Release.Deployed.Builds[key]
		isUnchanged := build.Image.Digest == running.Image.Digest && build.Asked == running.Asked
		if isUnchanged {
			continue
		}

		service := c.Stack + "_" + key
		for _, difference := range differingInputs(service, c.Project.Promotion.Builds[key].Inputs, build.Inputs) {
			risks = append(risks, project.Risk{
				Name:  difference.name,
				Cause: fmt.Sprintf("service %s would run an image that %s has built with %s", service, c.Release.ID, difference.text),
				Fix:   "Make it the same in both stacks, or deploy without --images-from",
			})
		}
	}
	return risks
}

// inputDifference never has a value of an argument.
type inputDifference struct {
	name string // for --allow
	text string
}

func differingInputs(service string, asked, built project.BuildInputs) (differences []inputDifference) {
	for _, name := range ledger.SortedKeys(asked.Args, built.Args) {
		ours, theirs := asked.Args[name], built.Args[name]
		differsOnlyInShell := theirs.Rest != "" && ours.Rest == theirs.Rest
		if ours.Digest != theirs.Digest && !differsOnlyInShell {
			differences = append(differences, inputDifference{name, "another value of the build argument " + name})
		}
	}

	if asked.Target != built.Target {
		text := fmt.Sprintf("the target %q instead of %q", built.Target, asked.Target)
		differences = append(differences, inputDifference{service + ".target", text})
	}
	if !slices.Equal(asked.Platforms, built.Platforms) {
		text := fmt.Sprintf("the platforms [%s] instead of [%s]", strings.Join(built.Platforms, ", "), strings.Join(asked.Platforms, ", "))
		differences = append(differences, inputDifference{service + ".platforms", text})
	}
	return differences
}
