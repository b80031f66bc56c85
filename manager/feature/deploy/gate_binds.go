package deploy

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/runtime/errkind"
	"skein/runtime/packed"
)

// This file finds the binds at which tasks would miss the project's files, or keep old ones. Only the nodes know what they have at a
// path, so each rule ends in a pathCheck.

// leaveToNodes is for a bind whose files are not uploaded, so that tasks get the path of their node. former is what formerBind has found.
func (p *planner) leaveToNodes(b project.Bind, former mount.Mount, taken bool) {
	isNew := !p.hadBind(b, former)
	local, hasLocal := p.localFiles(b)
	if b.HasFiles() || len(b.Seeds) > 0 && taken {
		b.Why = "a service binds that, or has bound it"
	}

	gainsReadOnly := p.gainsReadOnly(b, former)
	isUnfilled := p.isUnfilled(b)
	p.recordUnfilled(b, isNew || gainsReadOnly)

	isAsked := false
	switch {
	case b.Decided == project.BindNode, b.Data && taken:
	case b.Data:
		p.noticeAbout(project.Informs, b.Path, "treated as data and not uploaded: tasks get that path on their node, which starts empty if it is missing")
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
func (p *planner) hadBind(b project.Bind, former mount.Mount) (had bool) {
	if former.Source != "" {
		return former.Source == b.Source
	}
	p.view(func(tx store.ReadTx) { had = p.former(tx).bindsPath(b.Source) })
	return had
}

// localFiles returns what the client has at the path of a bind.
func (p *planner) localFiles(b project.Bind) (_ project.LocalFiles, found bool) {
	for _, local := range p.review.LocalFiles {
		if local.Path == b.Path && len(local.Samples) > 0 {
			return local, true
		}
	}
	return project.LocalFiles{}, false
}

// isDatabaseDirectory reports whether the files at a bind are those of a database that has run on the client's machine.
func (p *planner) isDatabaseDirectory(b project.Bind) bool {
	return slices.ContainsFunc(p.Services, func(s project.Service) bool {
		return slices.ContainsFunc(bindsOf(&s.Spec), func(m mount.Mount) bool {
			return sourceIs(b.Source)(m) && volume.HoldsDatabase(s.Spec.TaskTemplate.ContainerSpec, m)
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
	p.noticeAbout(project.Warns, b.Path, "not uploaded, since "+b.Why+". Tasks get the path of their node, an empty folder where it is missing. "+howToDecide(b))
}

// checkHiddenFiles refuses a bind unless the nodes have the client's files there. If it is taken, data of their own will do too.
func (p *planner) checkHiddenFiles(b project.Bind, local project.LocalFiles, taken bool) {
	p.view(func(tx store.ReadTx) { taken = taken && boundBefore(tx, b.Source) })

	p.pathChecks = append(p.pathChecks, pathCheck{
		source:     b.Source,
		needsProof: true,
		isAtRisk: func(node nodePaths) (bool, error) {
			there, err := node.inspect(b.Source, local.Samples)
			isInUse := taken && there.GetHasFiles()
			return !there.GetHasSamples() && !isInUse, err
		},
		risk: func(nodes string) project.Risk { return hiddenFilesRisk(b, local, nodes) },
	})
}

func hiddenFilesRisk(b project.Bind, local project.LocalFiles, nodes string) project.Risk {
	cause := fmt.Sprintf("%s is not uploaded, so tasks on %s would not see its files, such as %s", b.Path, nodes, printable.Line(local.Samples[0].Name))
	setNode := "set " + bindSetting(b, project.BindNode)
	useNode := "To start with the node's folder, " + setNode
	ifWritten := "If they write there, " + setNode + " to start with the node's folder"
	if local.Samples[0].Name == "" {
		cause = fmt.Sprintf("%s is not uploaded, so tasks on %s would not see that file", b.Path, nodes)
		useNode = "To use the node's file, copy it there and " + setNode
		ifWritten = "If they write to it, copy it to the node and " + setNode
	}

	const ifRead = "If tasks only read it, add :ro to upload it. "
	var fix string
	switch {
	case isUploadable(b):
		fix = "To upload it read-only, set " + bindSetting(b, project.BindFiles) + ". " + useNode
	case local.LacksReadOnly && local.SeedsFailed:
		fix = ifRead + ifWritten + ". For tasks that need its files and write there too, it cannot be uploaded, since " + b.Why
	case local.LacksReadOnly:
		fix = ifRead + ifWritten
	default:
		fix = "That is because " + b.Why + ". " + useNode
	}
	return project.Risk{Name: b.Path, Cause: cause, Fix: fix}
}

// checkChangedSource refuses to exchange a path of the nodes that has files for one without. checkAbandonedData judges written data.
func (p *planner) checkChangedSource(b project.Bind, former mount.Mount) {
	if !former.ReadOnly && !isWholeProject(b) {
		return
	}

	fix := "Write the former path to keep what is there"
	if isUploadable(b) {
		fix += ", or set " + bindSetting(b, project.BindFiles) + " to upload the project's files"
	}
	if !p.isGated() {
		p.noticeAbout(project.Warns, b.Path, fmt.Sprintf("it was the path %s of the nodes, and becomes %s, which is empty where it is missing. %s", former.Source, b.Source, fix))
		return
	}

	p.pathChecks = append(p.pathChecks, pathCheck{
		source: b.Source,
		isAtRisk: func(node nodePaths) (bool, error) {
			next, err := node.inspect(b.Source, nil)
			if err != nil || next.HasFiles {
				return false, err
			}
			was, err := node.inspect(former.Source, nil)
			return was.GetHasFiles(), err
		},
		risk: func(nodes string) project.Risk {
			cause := fmt.Sprintf("%s was the path %s of the nodes, and would be %s, which has no files on %s", b.Path, former.Source, b.Source, nodes)
			return project.Risk{Name: b.Path, Cause: cause, Fix: fix}
		},
	})
}

// checkStaleSeeds refuses a deploy after which tasks would keep the seeds of an earlier one, because the folder has grown too large
// or cannot be read. On the server, they need none.
func (p *planner) checkStaleSeeds(b project.Bind) (isAsked bool) {
	i := slices.IndexFunc(p.review.LocalFiles, func(local project.LocalFiles) bool { return local.Path == b.Path && local.SeedsFailed })
	if i < 0 || !p.isGated() {
		return false
	}

	p.pathChecks = append(p.pathChecks, pathCheck{
		source:     b.Source,
		needsProof: true,
		isAtRisk: func(node nodePaths) (bool, error) {
			samples := p.review.LocalFiles[i].Samples
			if len(samples) == 0 {
				return true, nil // The client can read nothing there, so nothing shows that it is on the node.
			}
			there, err := node.inspect(b.Source, samples)
			return !there.GetHasSamples(), err
		},
		risk: func(nodes string) project.Risk {
			return project.Risk{
				Name:  b.Path,
				Cause: fmt.Sprintf("%s cannot be uploaded, so tasks on %s would keep the files of an earlier deploy: %s", b.Path, nodes, b.Why),
				Fix:   "Or set " + bindSetting(b, project.BindNode) + " to keep the node's folder as it is",
			}
		},
	})
	return true
}

// checkReleaseFolder refuses a deploy from a new folder on the node, while a bind of the whole project stays on the first one.
func (p *planner) checkReleaseFolder(b project.Bind) {
	local, hasLocal := p.localFiles(b)
	staysElsewhere := hasLocal && isWholeProject(b) && b.Relative && local.Source != b.Source
	if !staysElsewhere || !p.before.bindsPath(b.Source) || !p.isGated() {
		return
	}

	var bind mount.Mount
	for _, spec := range p.bindersOf(b.Source) {
		mounts := bindsOf(spec)
		bind = mounts[slices.IndexFunc(mounts, sourceIs(b.Source))]
	}

	p.pathChecks = append(p.pathChecks, pathCheck{
		source: b.Source,
		isAtRisk: func(node nodePaths) (bool, error) {
			release, err := node.inspect(local.Source, local.Samples)
			if err != nil || !release.HasSamples {
				return false, err
			}

			// A folder that the node has made for a laptop's deploy gets the tracked files, wherever they come from.
			first, err := node.inspect(b.Source, nil)
			return len(b.Seeds) == 0 || first.GetInCheckout(), err
		},
		risk: func(nodes string) project.Risk {
			return project.Risk{
				Name:  b.Path,
				Cause: fmt.Sprintf("tasks on %s would go on running the code in %s, not that in %s, because %q stands for the stack's first folder", nodes, b.Source, local.Source, b.Path),
				Fix:   fmt.Sprintf("To use the folder of each release, write %q. Files that tasks have written would stay behind", bindOfEachCheckout(b.Path, bind)),
			}
		},
	})
}

// bindOfEachCheckout spells a bind of the whole project so that it follows the folder of the deploy.
func bindOfEachCheckout(inProject string, m mount.Mount) string {
	bind := strings.TrimSuffix("${PWD}/"+inProject, "/.") + ":" + m.Target
	if m.ReadOnly {
		bind += ":ro"
	}
	return bind
}

// howToDecide names the setting that ends a doubt.
func howToDecide(b project.Bind) string {
	if isUploadable(b) {
		return "Decide with " + sharedSetting(project.BindFiles) + ` or "node"`
	}
	return "Set " + sharedSetting(project.BindNode) + " to keep the node's path"
}

// isUploadable reports whether the request shows that "files" would be accepted for a bind. Of other binds, the client says that in Why.
func isUploadable(b project.Bind) bool {
	hasOnlySeeds := len(b.Seeds) > 0 && len(b.Untracked) == 0
	return b.HasFiles() || hasOnlySeeds && len(b.Seeds) <= project.MaxServiceFiles
}

// checkRemainingBinds looks at the binds that did not become files.
func (p *planner) checkRemainingBinds(spec *swarm.ServiceSpec, carried map[string]file) error {
	old := p.before.Services[spec.Name].Spec
	for _, m := range bindsOf(spec) {
		if m.Type == project.MountFiles {
			return errkind.Denied("service %s: %s may not bind %.200s: it is not uploaded, since a service binds or has bound that path: ask an admin for the grant",
				spec.Name, p.author, m.Source)
		}

		source := path.Clean(m.Source)
		if old == nil || slices.ContainsFunc(bindsOf(old), sourceIs(source)) || p.isAnswered(source) {
			continue
		}
		isLost := func(ref *swarm.SecretReference) bool {
			return carried[ref.SecretName].id != "" && project.Within(ref.File.Name, m.Target) && !hasSecretAt(spec, ref.File.Name)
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
		return b.Source == source && (b.Decided == project.BindNode || len(b.Seeds) > 0)
	}
	isAsked := func(c pathCheck) bool { return c.source == source }
	return slices.ContainsFunc(p.Binds, isSettled) || slices.ContainsFunc(p.pathChecks, isAsked)
}

func hasSecretAt(spec *swarm.ServiceSpec, target string) bool {
	return slices.ContainsFunc(spec.TaskTemplate.ContainerSpec.Secrets, func(ref *swarm.SecretReference) bool {
		return ref.File != nil && ref.File.Name == target
	})
}

// checkReplacedUpload refuses a path of the nodes that has no files in the place of uploaded ones.
func (p *planner) checkReplacedUpload(service, source, target string) {
	if !p.isGated() {
		p.notice(project.Warns, "service %s: the path %s of the nodes, an empty folder where it is missing, takes the place of the project's files at %s",
			service, source, target)
		return
	}

	p.pathChecks = append(p.pathChecks, pathCheck{
		source: source,
		isAtRisk: func(node nodePaths) (bool, error) {
			there, err := node.inspect(source, nil)
			return !there.GetHasFiles(), err
		},
		risk: func(nodes string) project.Risk {
			cause := fmt.Sprintf("service %s would lose the project's files at %s, because %s takes their place and has no files on %s", service, target, source, nodes)
			return project.Risk{Name: source, Cause: cause, Fix: "Copy the files there first, or bind them by their path in the project"}
		},
	})
}
