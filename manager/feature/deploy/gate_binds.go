package deploy

import (
	"fmt"
	"path"
	"slices"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/runtime/errkind"
)

// leaveToNodes is for a bind whose files are not uploaded, so that tasks get the path of their node.
func (p *planner) leaveToNodes(b project.Bind, former mount.Mount, taken bool) error {
	switch {
	case former.Source != "" && former.Source != b.Source:
		return p.warnOfChangedSource(b, former)
	case b.Decided == project.BindNode, b.Data && taken:
		return nil
	case b.Data:
		p.noticeAbout(project.Informs, b.Path, "treated as data and not uploaded: tasks get that path on their node, which starts empty if it is missing")
		p.warnOfUntracked(b)
		return nil
	case len(b.Files) > 0, len(b.Seeds) > 0 && taken:
		b.Why = "a service binds that, or has bound it"
	}
	text := "not uploaded, since " + b.Why + ". Tasks get the path of their node, an empty folder where it is missing. " + p.howToDecide(b)
	if p.before.bindsPath(b.Source) || former.Source == b.Source { // it is not new, so StrictBinds has nothing to prevent
		p.noticeAbout(project.Warns, b.Path, text)
		return nil
	}
	if b.Empty || !b.Relative {
		return p.doubt(project.Warns, b, text)
	}
	return p.doubt(project.Breaks, b, text)
}

// howToDecide names the setting that ends a doubt. Binds with the same cause share one notice, which then cannot name a path.
func (p *planner) howToDecide(b project.Bind) string {
	if isUploadable(b) {
		return `Decide with "x-skein: {binds: {PATH: files}}" or "node"`
	}

	sameCause := func(other project.Bind) bool { return other.Path != b.Path && other.Why == b.Why }
	if slices.ContainsFunc(p.Binds, sameCause) {
		b.Path = "PATH"
	}
	return "Set " + bindSetting(b, project.BindNode) + " to keep the node's path"
}

// isUploadable reports whether the request shows that "files" would be accepted for a bind. Of other binds, the client says that in Why.
func isUploadable(b project.Bind) bool {
	hasOnlySeeds := len(b.Seeds) > 0 && len(b.Untracked) == 0
	return len(b.Files) > 0 || hasOnlySeeds && len(b.Seeds) <= project.MaxServiceFiles
}

// warnOfChangedSource is for a bind that takes the place of one with another path of the nodes.
func (p *planner) warnOfChangedSource(b project.Bind, former mount.Mount) error {
	text := fmt.Sprintf("it was the path %s of the nodes, and becomes %s, which is EMPTY where it is missing: write the former path to keep what is there",
		former.Source, b.Source)
	if isUploadable(b) {
		text += ", or set " + bindSetting(b, project.BindFiles) + " to send the project's files"
	}
	return p.doubt(project.Breaks, b, text)
}

// doubt is a notice about a bind, or an error if the project is strict.
func (p *planner) doubt(severity project.Severity, b project.Bind, text string) error {
	if p.StrictBinds {
		return errkind.Invalid("--strict: %s: %s", b.Path, text)
	}
	p.noticeAbout(severity, b.Path, text)
	return nil
}

// checkRemainingBinds looks at the binds that did not become files.
func (p *planner) checkRemainingBinds(spec *swarm.ServiceSpec, carried map[string]file) error {
	old := p.before.Services[spec.Name].Spec
	for _, m := range bindsOf(spec) {
		if m.Type == project.MountFiles {
			return errkind.Denied("service %s: %s may not bind %.200s: it is not uploaded, since a service binds or has bound that path: ask an admin for the grant",
				spec.Name, p.author, m.Source)
		}
		if old == nil || slices.ContainsFunc(bindsOf(old), sourceIs(path.Clean(m.Source))) {
			continue
		}
		for _, ref := range old.TaskTemplate.ContainerSpec.Secrets {
			if carried[ref.SecretName].id != "" && project.Within(ref.File.Name, m.Target) {
				p.notice(project.Breaks, "service %s: the path %s of the nodes, an empty folder where it is missing, takes the place of the project's files at %s",
					spec.Name, m.Source, m.Target)
			}
		}
	}
	return nil
}
