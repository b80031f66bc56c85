package plan

import (
	"context"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/volume"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/review"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// copyFileFirst ends the advice to leave a bind to the nodes, which would make a folder in the place of a missing file.
const copyFileFirst = ". If you set that for a file, copy it to the same absolute path on the node first"

// planBinds decides for each bound path of the project whether its files take the place of the bind. It changes the services of the request.
func (p *planner) planBinds(ctx context.Context) error {
	if !p.Intent.BringsFiles() { // stored specs are past that
		return nil
	}
	if err := CheckBinds(p.Binds); err != nil {
		return err
	}
	p.Services, p.facts.OfProject = ledger.Clone(p.Services), map[string]bool{}
	if err := p.settlePaths(); err != nil {
		return err
	}

	p.knownFiles = p.files()
	carried, seeded := deployedFiles(p.knownFiles, p.before)
	for _, b := range p.Binds {
		p.facts.OfProject[b.Source] = p.facts.OfProject[b.Source] || b.Relative
		p.checkReleaseFolder(b)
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
	p.nameSinglePaths()
	return nil
}

func CheckBinds(binds []project.Bind) error {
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
func (p *planner) planBind(ctx context.Context, b project.Bind, carried map[string]File, seeded bool, former mount.Mount) error {
	if staysUploaded(b, carried) {
		if !b.HasFiles() {
			return errkind.Invalid("%s was uploaded with earlier deploys of stack %s, but cannot be now: %s. Fix that, or set %s to mount a path of the nodes, which is empty where it is missing",
				b.Path, p.Stack, b.Why, review.BindSetting(b, project.BindNode))
		}
		return p.carry(ctx, b)
	}
	if !b.IsDecided() && (seeded || p.mayBeginSeeds(b)) {
		return p.planSeeds(ctx, b, former)
	}
	if !ledger.IsPath(b.Source) {
		return nil // It is the volume of a preview that has had no seeds so far.
	}
	taken := p.read(func(tx store.ReadTx) bool { return isTaken(tx, b, former) })
	switch outcome := b.Outcome(); {
	case b.HasFiles() && !taken:
		if outcome == project.BindUploadOffered && mayWrite(p.Services, b) {
			p.NoticeAbout(project.Warns, b.Path, `uploaded and mounted read-only, although the bind has no :ro. If tasks write there, set `+review.SharedSetting(project.BindNode)+copyFileFirst)
		}
		return p.carry(ctx, b)
	case outcome == project.BindUploadForced:
		p.warn(fmt.Sprintf("the files of %s take the place of a path of the nodes: what is there stays, but the stack no longer sees it", b.Path))
		return p.carry(ctx, b)
	case p.isLateReadOnly(b, former):
		return p.planLateReadOnly(ctx, b)
	}
	p.leaveToNodes(b, former, taken)
	return nil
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
	if !b.HasSingleFile() || !catalog.IsEmptyFolder(hostPath) {
		return false
	}

	// Nodes do not report a path that tasks only read, so one without a record may have the real file.
	isUnreported := func(t *store.Task) bool {
		return t.Desired <= api.TaskRunning && t.NodeID != "" && catalog.On(hostPath, t.NodeID) == nil
	}
	return !slices.ContainsFunc(tx.Services(), func(svc *store.Service) bool {
		return slices.ContainsFunc(ledger.BindsOf(svc.Spec), ledger.SourceIs(hostPath)) && slices.ContainsFunc(tx.TasksByService(svc.Id), isUnreported)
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
func staysUploaded(b project.Bind, carried map[string]File) bool {
	isOfBind := func(name string) bool { return carried[name].Bind == b.Path }
	return b.Outcome() != project.BindLeftToNode && slices.ContainsFunc(ledger.SortedKeys(carried), isOfBind)
}

// mayWrite reports whether a service of the project binds a path without :ro.
func mayWrite(services []project.Service, b project.Bind) bool {
	writable := func(m mount.Mount) bool { return ledger.SourceIs(b.Source)(m) && !m.ReadOnly }
	return slices.ContainsFunc(services, func(s project.Service) bool { return slices.ContainsFunc(ledger.BindsOf(&s.Spec), writable) })
}

// nameSinglePaths fills in each review.SharedSetting whose notice has turned out to be about only one bind.
func (p *planner) nameSinglePaths() {
	for i := range p.states {
		notice := &p.states[i]
		if len(notice.subjects) != 1 {
			continue
		}
		for _, value := range []string{project.BindFiles, project.BindNode} {
			notice.Text = strings.ReplaceAll(notice.Text, review.SharedSetting(value), review.BindSetting(project.Bind{Path: notice.subjects[0]}, value))
		}
	}
}

// boundBefore reports whether a service binds a path of the nodes, or whether a task may have written to it.
func boundBefore(tx store.ReadTx, hostPath string) bool {
	binds := func(svc *store.Service) bool {
		return slices.ContainsFunc(ledger.BindsOf(svc.Spec), ledger.SourceIs(hostPath))
	}
	return slices.ContainsFunc(tx.Services(), binds) || writtenBefore(tx, hostPath)
}

// writesAround matches the writable binds of a path of the nodes, and of those in or above it.
func writesAround(hostPath string) func(mount.Mount) bool {
	return func(m mount.Mount) bool {
		overlaps := project.Within(m.Source, hostPath) || project.Within(hostPath, m.Source)
		return !m.ReadOnly && overlaps && m.Source != "/" // an agent that has the whole node says nothing about one path
	}
}

// writtenBefore reports whether a task has written to a path of the nodes, or to one in or above it, or a service or a kept revision may have.
func writtenBefore(tx store.ReadTx, hostPath string) bool {
	writes := writesAround(hostPath)
	for _, svc := range tx.Services() {
		if slices.ContainsFunc(ledger.BindsOf(svc.Spec), writes) {
			return true
		}
	}
	for _, cp := range volumes.Open(tx, nil).All() {
		if cp.Kind == volume.Bind && writes(mount.Mount{Source: cp.Name}) {
			return true
		}
	}
	for _, doc := range ledger.Revisions.List(tx, "") {
		for _, svc := range doc.Value.Services {
			if slices.ContainsFunc(ledger.BindsOf(svc.Spec), writes) {
				return true
			}
		}
	}
	return false
}
