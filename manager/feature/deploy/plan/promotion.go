package plan

import (
	"context"
	"fmt"
	"time"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/review"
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

	var from GoodRevision
	var deployed, lastPromoted project.Source
	p.view(func(tx store.ReadTx) {
		from, err = p.findPromotedRelease(tx)
		if err != nil {
			return
		}

		deployed = appvars.SourceAt(tx, p.Stack, appvars.AfterAllRevisions)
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
	p.facts.Release = &review.Release{ID: from.ID, Stack: from.Stack, Source: from.Files, Builds: p.promoted, Deployed: deployed, LastPromoted: lastPromoted}

	if p.Source != nil {
		source := *p.Source
		source.Builds = p.promoted
		source.ImagesFrom = from.ID
		if source.Commit.ID != "" && ledger.HaveDifferentFiles(source, from.Files) {
			source.Commit.Dirty = true // The commit is that of the images, and does not have these files.
		}
		p.Source = &source
	}

	_, err = p.cluster.Update(ctx, p.namePromotedImages)
	return err
}

func (p *planner) findPromotedRelease(tx store.ReadTx) (GoodRevision, error) {
	stack, number := project.ParseID(p.Promotion.From)
	switch {
	case stack == p.Stack:
		return GoodRevision{}, errkind.Invalid("stack %s cannot take its own images: name another stack", stack)
	case !p.isGated():
		return GoodRevision{}, errkind.Invalid("a preview runs the code of its branch, and takes no images from another stack")
	}

	from, err := FindRelease(tx, review.UserOf(tx, p.Author), stack, number)
	if err == nil && from.Revision != number {
		err = errkind.Conflict("%.200s is not a revision that has succeeded, or is not kept any more: deploy again", p.Promotion.From)
	}
	return from, err
}

// takeBuilds fills p.promoted with the images of a release, under the names of this stack.
func (p *planner) takeBuilds(from GoodRevision) error {
	p.promoted = map[string]project.Build{}
	digests := map[string]string{} // by name

	for _, key := range ledger.SortedKeys(p.Promotion.Builds) {
		asked := p.Promotion.Builds[key]
		build, isBuilt := from.Files.Builds[key]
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
		build.Asked = ledger.Digest(asked.Inputs.Target, asked.Inputs.Platforms, lastingArgs(asked.Inputs))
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
			names[build.Image.Digest] = ledger.WithName(names[build.Image.Digest], name)
		}
	}

	for _, image := range ledger.SortedKeys(built) {
		from, _ := project.ParseID(p.Promotion.From)
		if err := images.Promote(tx, built[image], from, p.Stack, names[image], time.Now()); err != nil {
			return fmt.Errorf("take the images of %s: %w", p.Promotion.From, err)
		}
	}
	return nil
}
