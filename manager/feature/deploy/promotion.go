package deploy

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"skein/manager/api/project"
	"skein/manager/images"
	"skein/manager/store"
	"skein/manager/store/appvars"
	"skein/runtime/errkind"
)

// This file lets a deploy run the images that another stack has built.

// planPromotion checks a promotion, and names its images in the copy of the cluster. So the plan sees them as the deploy will.
func (p *planner) planPromotion(ctx context.Context) (err error) {
	if p.Promotion == nil {
		return nil
	}

	var from goodRevision
	var deployed, lastPromoted project.Source
	p.view(func(tx store.ReadTx) {
		from, err = p.findPromotedRelease(tx)
		if err != nil {
			return
		}

		deployed = appvars.SourceAt(tx, p.stack, appvars.AfterAllRevisions)
		if origin, revision := project.ParseID(deployed.ImagesFrom); origin == from.Stack {
			lastPromoted = appvars.SourceAt(tx, origin, revision)
		}
	})
	if err != nil {
		return err
	}

	if err := p.takeBuilds(from); err != nil {
		return err
	}
	p.addRisk(p.promotionRisks(from, deployed)...)

	if p.Source != nil {
		p.addRisk(p.otherProjectRisks(from, deployed, lastPromoted)...)

		source := *p.Source
		source.Builds = p.promoted
		source.ImagesFrom = from.ID
		if source.Commit.ID != "" && haveDifferentFiles(source, from.source) {
			source.Commit.Dirty = true // The commit is that of the images, and does not have these files.
		}
		p.Source = &source
	}

	_, err = p.cluster.Update(ctx, p.namePromotedImages)
	return err
}

func (p *planner) findPromotedRelease(tx store.ReadTx) (goodRevision, error) {
	stack, number := project.ParseID(p.Promotion.From)
	switch {
	case stack == p.stack:
		return goodRevision{}, errkind.Invalid("stack %s cannot take its own images: name another stack", stack)
	case !p.isGated():
		return goodRevision{}, errkind.Invalid("a preview runs the code of its branch, and takes no images from another stack")
	}

	from, err := findRelease(tx, userOf(tx, p.author), stack, number)
	if err == nil && from.Revision != number {
		err = errkind.Conflict("%.200s is not a revision that has succeeded, or is not kept any more: deploy again", p.Promotion.From)
	}
	return from, err
}

// takeBuilds fills p.promoted with the images of a release, under the names of this stack.
func (p *planner) takeBuilds(from goodRevision) error {
	p.promoted = map[string]project.Build{}
	digests := map[string]string{} // by name

	for _, key := range keys(p.Promotion.Builds) {
		asked := p.Promotion.Builds[key]
		build, isBuilt := from.source.Builds[key]
		if !isBuilt {
			return errkind.Precondition("%s has built no image for service %.200s: deploy these files to stack %s first", from.ID, key, from.Stack)
		}
		if !p.isAvailable(build.Image.Digest) {
			return errkind.Precondition(`no node that is up has the image that %s has built for service %s: run "skein deploy %s" to build it again`,
				from.ID, key, from.Stack)
		}

		for _, name := range asked.Names {
			if other, isTaken := digests[name]; isTaken && other != build.Image.Digest {
				return errkind.Invalid("several services build %.200s, and have different images in %s: give each its own name", name, from.ID)
			}
			digests[name] = build.Image.Digest
		}

		build.Names = asked.Names
		build.Asked = digest(asked.Inputs.Target, asked.Inputs.Platforms, lastingArgs(asked.Inputs))
		p.promoted[key] = build
	}
	return nil
}

// lastingArgs returns a digest for each argument that is the same in every shell.
func lastingArgs(inputs project.BuildInputs) map[string]string {
	digests := map[string]string{}
	for name, arg := range inputs.Args {
		digests[name] = arg.Digest
		if len(arg.FromShell) > 0 {
			digests[name] = arg.Rest
		}
	}
	return digests
}

// namePromotedImages is the one place where a stack gets the images of another. It is part of the transaction that starts the deploy,
// so a refusal moves no name.
func (p *planner) namePromotedImages(tx store.WriteTx) error {
	names := map[string][]string{} // by digest
	built := map[string]project.BuiltImage{}
	for _, build := range p.promoted {
		built[build.Image.Digest] = build.Image
		for _, name := range build.Names {
			names[build.Image.Digest] = withName(names[build.Image.Digest], name)
		}
	}

	for _, image := range keys(built) {
		from, _ := project.ParseID(p.Promotion.From)
		if err := images.Promote(tx, built[image], from, p.stack, names[image], time.Now()); err != nil {
			return fmt.Errorf("take the images of %s: %w", p.Promotion.From, err)
		}
	}
	return nil
}

// haveDifferentFiles reports whether two sources have a Compose file of the same name with other text. Git may change line endings.
func haveDifferentFiles(a, b project.Source) bool {
	textOf := func(f project.SourceFile) string {
		return strings.ReplaceAll(strings.TrimPrefix(f.Text, "\uFEFF"), "\r\n", "\n")
	}

	for _, ours := range a.Files {
		i := slices.IndexFunc(b.Files, func(theirs project.SourceFile) bool { return theirs.Name == ours.Name })
		if i >= 0 && textOf(b.Files[i]) != textOf(ours) {
			return true
		}
	}
	return false
}

// otherProjectRisks finds the images of another app. lastPromoted is the source of the images that this stack runs, if they are from
// the same stack as the release.
func (p *planner) otherProjectRisks(from goodRevision, deployed, lastPromoted project.Source) []project.Risk {
	ours, theirs := p.Source.Inputs.Project, from.source.Inputs.Project
	wasAllowed := ours == deployed.Inputs.Project && theirs == lastPromoted.Inputs.Project
	if ours == theirs || wasAllowed {
		return nil
	}

	return []project.Risk{{
		Name:  from.Stack,
		Cause: fmt.Sprintf("these files are of the Compose project %q, and stack %s would run the images of the project %q", ours, p.stack, theirs),
		Fix:   "Check the name after --images-from",
	}}
}

// promotionRisks compares the builds that the files ask for with those of the release. deployed is this stack's source in force.
func (p *planner) promotionRisks(from goodRevision, deployed project.Source) (risks []project.Risk) {
	for _, key := range keys(p.promoted) {
		build, running := p.promoted[key], deployed.Builds[key]
		isUnchanged := build.Image.Digest == running.Image.Digest && build.Asked == running.Asked
		if isUnchanged {
			continue
		}

		service := p.stack + "_" + key
		for _, difference := range differingInputs(service, p.Promotion.Builds[key].Inputs, build.Inputs) {
			risks = append(risks, project.Risk{
				Name:  difference.name,
				Cause: fmt.Sprintf("service %s would run an image that %s has built with %s", service, from.ID, difference.text),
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
	for _, name := range keys(asked.Args, built.Args) {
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
