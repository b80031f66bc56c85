package deploy

import (
	"context"
	"fmt"
	"path"
	"slices"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// copyFileFirst ends the advice to leave a bind to the nodes, which would make a folder in the place of a missing file.
const copyFileFirst = ". If you set that for a file, copy it to the same absolute path on the node first"

// planBinds decides for each bound path of the project whether its files take the place of the bind. It changes the services of the request.
func (p *planner) planBinds(ctx context.Context) error {
	if p.single || p.earlier != nil { // stored specs are past that
		return nil
	}
	if err := checkBinds(p.Binds); err != nil {
		return err
	}
	p.Services, p.ofProject = clone(p.Services), map[string]bool{}
	if err := p.settlePaths(); err != nil {
		return err
	}

	var carried map[string]file
	var seeded map[string]bool
	p.view(func(tx store.ReadTx) { carried, seeded = deployedFiles(tx, p.stack, p.before) })
	for _, b := range p.Binds {
		p.ofProject[b.Source] = p.ofProject[b.Source] || b.Relative
		if err := p.planBind(ctx, b, carried, seeded[b.Path], formerBind(p.Services, b, p.past)); err != nil {
			return err
		}
	}
	for _, s := range p.Services {
		p.completeSeeds(&s.Spec)
		if err := p.checkRemainingBinds(&s.Spec, carried); err != nil {
			return err
		}
	}
	return nil
}

func checkBinds(binds []project.Bind) error {
	files := 0
	for _, b := range binds {
		files += len(b.Files) + len(b.Seeds)
		isFolder := len(b.Files) > 1 || len(b.Seeds) > 0
		for _, f := range slices.Concat(b.Files, b.Seeds) {
			if f.Name == "" && isFolder || f.Name != "" && path.Clean("/"+f.Name) != "/"+f.Name {
				return errkind.Invalid("bind %.200q: %.200q is no name of a file in it", b.Path, f.Name)
			}
		}
	}
	if files > project.MaxFiles || len(binds) > project.MaxObjects {
		return errkind.Invalid("the stack has more than %d files or %d binds: split it", project.MaxFiles, project.MaxObjects)
	}
	return nil
}

// planBind decides about one path, and has the plan say why one does not travel. former is what formerBind has found.
func (p *planner) planBind(ctx context.Context, b project.Bind, carried map[string]file, seeded bool, former mount.Mount) error {
	if staysUploaded(b, carried) {
		if len(b.Files) == 0 {
			return errkind.Invalid("%s was uploaded with earlier deploys of stack %s, but cannot be now: %s. Fix that, or set %s to mount a path of the nodes, which is empty where it is missing",
				b.Path, p.stack, b.Why, bindSetting(b, project.BindNode))
		}
		return p.carry(ctx, b)
	}
	if b.Decided == "" && (seeded || p.mayBeginSeeds(b)) {
		return p.planSeeds(ctx, b, former)
	}
	if !isPath(b.Source) {
		return nil // It is the volume of a preview that has had no seeds so far.
	}
	var taken bool
	p.view(func(tx store.ReadTx) { taken = isTaken(tx, b, former) })
	switch {
	case len(b.Files) > 0 && !taken:
		if b.Decided == "" && mayWrite(p.Services, b) {
			p.noticeAbout(project.Warns, b.Path, `uploaded and mounted read-only, although the bind has no :ro. If tasks write there, set "x-skein: {binds: {PATH: node}}"`+copyFileFirst)
		}
		return p.carry(ctx, b)
	case len(b.Files) > 0 && b.Decided == project.BindFiles:
		p.warn(fmt.Sprintf("the files of %s take the place of a path of the nodes: what is there stays, but the stack no longer sees it", b.Path))
		return p.carry(ctx, b)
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

// isTaken reports whether the files of a bind could hide something that the nodes have.
func isTaken(tx store.ReadTx, b project.Bind, former mount.Mount) bool {
	if former.Source != "" && former.Source != b.Source {
		return true
	}
	if isFolderForFile(tx, b, b.Source) {
		return false
	}
	return former.Source != "" || boundBefore(tx, b.Source)
}

// isFolderForFile reports whether a bind is a file in the project, and a path only the empty folder that nodes make for a missing file.
func isFolderForFile(tx store.ReadTx, b project.Bind, hostPath string) bool {
	catalog := volumes.Open(tx, nil)
	isFile := len(b.Files) == 1 && b.Files[0].Name == ""
	if !isFile || !catalog.IsEmptyFolder(hostPath) {
		return false
	}

	// Nodes do not report a path that tasks only read, so one without a record may have the real file.
	isUnreported := func(t *store.Task) bool {
		return t.Desired <= api.TaskRunning && t.NodeID != "" && catalog.On(hostPath, t.NodeID) == nil
	}
	return !slices.ContainsFunc(tx.Services(), func(svc *store.Service) bool {
		return slices.ContainsFunc(bindsOf(svc.Spec), sourceIs(hostPath)) && slices.ContainsFunc(tx.TasksByService(svc.Id), isUnreported)
	})
}

// omitFoldersForFiles keeps the plan from warning that such a folder is left unused.
func (p *planner) omitFoldersForFiles(tx store.ReadTx) {
	p.plan.Volumes = slices.DeleteFunc(p.plan.Volumes, func(v volume.Planned) bool {
		return v.Effect == volume.LeftUnused && slices.ContainsFunc(p.Binds, func(b project.Bind) bool {
			return endsAlike(b, mount.Mount{Source: v.Name}) && isFolderForFile(tx, b, v.Name)
		})
	})
}

// staysUploaded reports whether the stack has files in the place of a bind, and is to keep it so.
func staysUploaded(b project.Bind, carried map[string]file) bool {
	return b.Decided != project.BindNode && slices.ContainsFunc(keys(carried), func(name string) bool { return carried[name].bind == b.Path })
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

// mayWrite reports whether a service of the project binds a path without :ro.
func mayWrite(services []project.Service, b project.Bind) bool {
	writable := func(m mount.Mount) bool { return sourceIs(b.Source)(m) && !m.ReadOnly }
	return slices.ContainsFunc(services, func(s project.Service) bool { return slices.ContainsFunc(bindsOf(&s.Spec), writable) })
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

// bindSetting is the key of a Compose file that decides about a bind.
func bindSetting(b project.Bind, value string) string {
	return fmt.Sprintf(`"x-skein: {binds: {%s: %s}}"`, printable.YAMLPath(b.Path), value)
}

// doubt is a notice about a bind, or an error if the project is strict.
func (p *planner) doubt(severity project.Severity, b project.Bind, text string) error {
	if p.StrictBinds {
		return errkind.Invalid("--strict: %s: %s", b.Path, text)
	}
	p.noticeAbout(severity, b.Path, text)
	return nil
}

func isBind(m mount.Mount) bool { return m.Type == mount.TypeBind || m.Type == project.MountFiles }

func bindsOf(spec *swarm.ServiceSpec) []mount.Mount {
	if spec == nil || spec.TaskTemplate.ContainerSpec == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(spec.TaskTemplate.ContainerSpec.Mounts), func(m mount.Mount) bool { return !isBind(m) })
}

func sourceIs(source string) func(mount.Mount) bool {
	return func(m mount.Mount) bool { return isBind(m) && path.Clean(m.Source) == source }
}

// boundBefore reports whether a service binds a path of the nodes, or whether a task may have written to it.
func boundBefore(tx store.ReadTx, hostPath string) bool {
	binds := func(svc *store.Service) bool { return slices.ContainsFunc(bindsOf(svc.Spec), sourceIs(hostPath)) }
	return slices.ContainsFunc(tx.Services(), binds) || writtenBefore(tx, hostPath)
}

// writtenBefore reports whether a task has written to a path of the nodes, or to one in or above it, or a service or a kept revision may have.
func writtenBefore(tx store.ReadTx, hostPath string) bool {
	writes := func(m mount.Mount) bool {
		overlaps := project.Within(m.Source, hostPath) || project.Within(hostPath, m.Source)
		return !m.ReadOnly && overlaps && m.Source != "/" // an agent that has the whole node says nothing about one path
	}
	for _, svc := range tx.Services() {
		if slices.ContainsFunc(bindsOf(svc.Spec), writes) {
			return true
		}
	}
	for _, cp := range volumes.Open(tx, nil).All() {
		if cp.Kind == volume.Bind && writes(mount.Mount{Source: cp.Name}) {
			return true
		}
	}
	for _, doc := range revisions.List(tx, "") {
		for _, svc := range doc.Value.Services {
			if slices.ContainsFunc(bindsOf(svc.Spec), writes) {
				return true
			}
		}
	}
	return false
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
