package plan

import (
	"fmt"
	"path"
	"slices"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/review"
	"skein/manager/store"
	"skein/runtime/errkind"
	"skein/runtime/packed"
)

// This file finds the binds at which tasks may miss the project's files, or keep old ones. Only the nodes know what they have at a
// path, so each doubt ends in a PathCheck.

// leaveToNodes is for a bind whose files are not uploaded, so that tasks get the path of their node. former is what formerBind has found.
func (p *planner) leaveToNodes(b project.Bind, former mount.Mount, taken bool) {
	isNew := !p.hadBind(b, former)
	local, hasLocal := p.localFiles(b)
	outcome := b.Outcome()
	if b.HasFiles() || outcome == project.BindSeeded && taken {
		b.Why = "a service binds that, or has bound it"
	}

	gainsReadOnly := p.gainsReadOnly(b, former)
	isUnfilled := p.isUnfilled(b)
	p.recordUnfilled(b, isNew || gainsReadOnly)

	// A client sends samples of a folder for data only if it has the output of a build, such as ./dist beside its .gitkeep.
	isData := outcome == project.BindData && !(hasLocal && p.isGated())

	isAsked := false
	switch {
	case outcome == project.BindLeftToNode, isData && taken:
	case isData:
		p.NoticeAbout(project.Informs, b.Path, "treated as data and not uploaded: tasks get that path on their node, which starts empty if it is missing")
		p.warnOfUntracked(b)
	case p.isDatabaseDirectory(b), p.getsSeedsFromAbove(b):
	case hasLocal && p.isGated():
		if (isNew || isUnfilled) && !p.hasReportedData(b) {
			p.checkHiddenFiles(b, local, taken)
			isAsked = true
		}
	case isNew, gainsReadOnly, b.HasFiles():
		p.warnOfNodePath(b)
	}

	if !isAsked && former.Source != "" && former.Source != b.Source {
		p.checkChangedSource(b, former)
	}
}

// hadBind reports whether the stack has the path of a bind, or had it before its removal.
func (p *planner) hadBind(b project.Bind, former mount.Mount) bool {
	if former.Source != "" {
		return former.Source == b.Source
	}
	return p.read(func(tx store.ReadTx) bool { return bindsPath(p.former(tx), b.Source) })
}

// localFiles returns what the client has at the path of a bind.
func (p *planner) localFiles(b project.Bind) (_ project.LocalFiles, found bool) {
	for _, local := range p.Client.LocalFiles {
		if local.Path == b.Path && len(local.Samples) > 0 {
			return local, true
		}
	}
	return project.LocalFiles{}, false
}

// isDatabaseDirectory reports whether the files at a bind are those of a database that has run on the client's machine.
func (p *planner) isDatabaseDirectory(b project.Bind) bool {
	return slices.ContainsFunc(p.Services, func(s project.Service) bool {
		return slices.ContainsFunc(ledger.BindsOf(&s.Spec), func(m mount.Mount) bool {
			return ledger.SourceIs(b.Source)(m) && volume.HoldsDatabase(s.Spec.TaskTemplate.ContainerSpec, m)
		})
	})
}

// getsSeedsFromAbove reports whether the node copies tracked files to the path of a bind, as a part of a writable folder around it.
func (p *planner) getsSeedsFromAbove(b project.Bind) bool {
	return slices.ContainsFunc(p.Binds, func(outer project.Bind) bool {
		isWithin := func(f project.File) bool { return project.Within(path.Join(outer.Source, f.Name), b.Source) }
		return !project.Within(outer.Source, b.Source) && slices.ContainsFunc(outer.Seeds, isWithin)
	})
}

// warnOfNodePath is for what the gate cannot judge: the client has no files there, or the plan is not gated.
func (p *planner) warnOfNodePath(b project.Bind) {
	p.NoticeAbout(project.Warns, b.Path, "not uploaded, since "+b.Why+". Tasks get the path of their node, an empty folder where it is missing. "+howToDecide(b))
}

func (p *planner) checkHiddenFiles(b project.Bind, local project.LocalFiles, taken bool) {
	p.view(func(tx store.ReadTx) { taken = taken && boundBefore(tx, b.Source) })

	p.askNodes(review.MissingFiles(b, local, taken))
}

// checkBuildOutput is for a folder that gets the files which git tracks, and so none of its dist.
func (p *planner) checkBuildOutput(b project.Bind, former mount.Mount) {
	local, _ := p.localFiles(b)
	if len(local.Built) == 0 || !p.isGated() || !ledger.IsPath(b.Source) {
		return
	}

	if !p.hadBind(b, former) && !p.hasReportedData(b) {
		p.askNodes(review.MissingBuild(b, local))
	}
}

// checkChangedSource leaves written data to the gate's rule on replaced storage.
func (p *planner) checkChangedSource(b project.Bind, former mount.Mount) {
	if !former.ReadOnly && !review.IsWholeProject(b) {
		return
	}

	if !p.isGated() {
		p.NoticeAbout(project.Warns, b.Path, fmt.Sprintf("it was the path %s of the nodes, and becomes %s, which is empty where it is missing. %s", former.Source, b.Source,
			review.FixForChangedSource(b)))
		return
	}

	p.askNodes(review.ChangedSource(b, former))
}

// checkStaleSeeds is for a folder whose seeds have grown too large, or cannot be read.
func (p *planner) checkStaleSeeds(b project.Bind) (isAsked bool) {
	i := slices.IndexFunc(p.Client.LocalFiles, func(local project.LocalFiles) bool { return local.Path == b.Path && local.SeedsFailed })
	if i < 0 || !p.isGated() {
		return false
	}

	p.askNodes(review.StaleSeeds(b, p.Client.LocalFiles[i]))
	return true
}

// checkReleaseFolder is for a bind of the whole project that stays on another folder than the one of this deploy.
func (p *planner) checkReleaseFolder(b project.Bind) {
	local, hasLocal := p.localFiles(b)
	staysElsewhere := hasLocal && review.IsWholeProject(b) && b.Relative && local.Source != b.Source
	if !staysElsewhere || !bindsPath(p.before, b.Source) || !p.isGated() {
		return
	}

	var bind mount.Mount
	for _, spec := range p.bindersOf(b.Source) {
		mounts := ledger.BindsOf(spec)
		bind = mounts[slices.IndexFunc(mounts, ledger.SourceIs(b.Source))]
	}

	p.askNodes(review.ReleaseFolder(b, local, bind))
}

// howToDecide names the setting that ends a doubt.
func howToDecide(b project.Bind) string {
	if review.IsUploadable(b) {
		return "Decide with " + review.SharedSetting(project.BindFiles) + ` or "node"`
	}
	return "Set " + review.SharedSetting(project.BindNode) + " to keep the node's path"
}

// checkRemainingBinds looks at the binds that did not become files.
func (p *planner) checkRemainingBinds(spec *swarm.ServiceSpec, carried map[string]File) error {
	old := p.before.Services[spec.Name].Spec
	for _, m := range ledger.BindsOf(spec) {
		if m.Type == project.MountFiles {
			return errkind.Denied("service %s: %s may not bind %.200s: it is not uploaded, since a service binds or has bound that path: ask an admin for the grant",
				spec.Name, p.Author, m.Source)
		}

		source := path.Clean(m.Source)
		if old == nil || slices.ContainsFunc(ledger.BindsOf(old), ledger.SourceIs(source)) || p.isAnswered(source) {
			continue
		}
		isLost := func(ref *swarm.SecretReference) bool {
			return carried[ref.SecretName].ID != "" && project.Within(ref.File.Name, m.Target) && !hasSecretAt(spec, ref.File.Name)
		}
		isPackedThere := func(was mount.Mount) bool { return packed.PathOf(was) != "" && was.Target == path.Clean(m.Target) }
		if slices.ContainsFunc(old.TaskTemplate.ContainerSpec.Secrets, isLost) || slices.ContainsFunc(mountsIn(old), isPackedThere) {
			p.checkReplacedUpload(spec.Name, source, m.Target)
		}
	}
	return nil
}

// isAnswered reports whether the file leaves a path to the nodes, the nodes copy files there, or another rule asks them about it.
func (p *planner) isAnswered(source string) bool {
	isSettled := func(b project.Bind) bool {
		return b.Source == source && b.Outcome().Is(project.BindLeftToNode, project.BindSeeded)
	}
	isAsked := func(c *review.PathCheck) bool { return c.Source == source }
	return slices.ContainsFunc(p.Binds, isSettled) || slices.ContainsFunc(p.facts.PathChecks, isAsked)
}

func hasSecretAt(spec *swarm.ServiceSpec, target string) bool {
	return slices.ContainsFunc(spec.TaskTemplate.ContainerSpec.Secrets, func(ref *swarm.SecretReference) bool {
		return ref.File != nil && ref.File.Name == target
	})
}

func (p *planner) checkReplacedUpload(service, source, target string) {
	if !p.isGated() {
		p.Notice(project.Warns, "service %s: the path %s of the nodes, an empty folder where it is missing, takes the place of the project's files at %s",
			service, source, target)
		return
	}

	p.askNodes(review.ReplacedUpload(service, source, target))
}
