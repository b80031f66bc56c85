package plan

import (
	"context"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
)

// This file plans the writable folders that nodes copy the project's files into. Such a folder is data like any other bind, and
// agent/engine/tasks/seeds never replaces what a task has written there.

// maxAdvisedFiles bounds the untracked files for which a warning spells out a bind.
const maxAdvisedFiles = 8

// SeedFolder returns the folder of the container that a secret is copied into, "" if it is mounted.
func SeedFolder(ref *swarm.SecretReference) string {
	if ref.File == nil {
		return ""
	}
	folder, _, _ := project.ParseSeedTarget(ref.File.Name)
	return folder
}

func seedsAt(c *swarm.ContainerSpec, m mount.Mount) []*swarm.SecretReference {
	return slices.DeleteFunc(slices.Clone(c.Secrets), func(ref *swarm.SecretReference) bool { return SeedFolder(ref) != path.Clean(m.Target) })
}

// deployedFiles returns the files that the stack has in the place of binds, and the paths of the project that it has as seeds.
func deployedFiles(all map[string]File, deployed ledger.Revision) (carried map[string]File, seeded map[string]bool) {
	carried, seeded = map[string]File{}, map[string]bool{}
	for _, svc := range deployed.Services {
		for _, ref := range svc.Spec.TaskTemplate.ContainerSpec.Secrets {
			f, ofProject := all[ref.SecretName]
			if ofProject && SeedFolder(ref) != "" {
				seeded[f.Bind] = true
			} else if ofProject {
				carried[ref.SecretName] = f
			}
		}
	}

	for inProject, image := range packedPathsOf(deployed) {
		carried[image] = File{Bind: inProject, Path: inProject}
	}
	return carried, seeded
}

// mayBeginSeeds reports whether a folder is new, and is not where another stack has its files or data.
func (p *planner) mayBeginSeeds(b project.Bind) bool {
	// A preview has a volume in the place of the folder.
	written := !ledger.IsPath(b.Source) || mayWrite(p.Services, b)
	if b.Outcome() != project.BindSeeded || !written || formerBind(p.Services, b, []ledger.Revision{p.before}).Source != "" {
		return false
	}
	free := true
	p.view(func(tx store.ReadTx) {
		for _, svc := range tx.Services() {
			foreign := svc.Spec.Labels[api.StackLabel] != p.Stack
			for _, m := range svc.Spec.TaskTemplate.ContainerSpec.Mounts {
				writesWithin := ledger.IsBind(m) && !m.ReadOnly && project.Within(m.Source, b.Source)
				if path.Clean(m.Source) == b.Source || foreign && writesWithin {
					free = false
				}
			}
		}
	})
	return free
}

// planSeeds gives the files of a folder to the services that mount it. Those that only read it get them too, so that an edit restarts them.
func (p *planner) planSeeds(ctx context.Context, b project.Bind, former mount.Mount) error {
	names, err := p.storeFiles(ctx, b.Path, b.Seeds)
	if err != nil {
		return err
	}
	for _, s := range p.Services {
		c := s.Spec.TaskTemplate.ContainerSpec
		for _, m := range c.Mounts {
			if path.Clean(m.Source) != b.Source {
				continue
			}
			for i, f := range b.Seeds {
				to := &swarm.SecretReferenceFileTarget{Name: project.SeedTarget(m.Target, f.Name), UID: strconv.Itoa(f.UID), GID: strconv.Itoa(f.GID), Mode: f.Mode}
				c.Secrets = append(c.Secrets, &swarm.SecretReference{SecretName: names[i], File: to})
			}
		}
	}

	changesSource := former.Source != "" && former.Source != b.Source
	switch {
	case b.Outcome() != project.BindSeeded && changesSource:
		p.leaveToNodes(b, former, true)
	case p.gainsReadOnly(b, former) && p.isLateReadOnly(b, former):
		// The nodes have the seeds of earlier deploys there, and would get no more.
		local, _ := p.localFiles(b)
		p.checkHiddenFiles(b, local, false)
	case !p.checkStaleSeeds(b):
		p.describeSeeds(b, names)
		p.checkBuildOutput(b, former)
	}
	return nil
}

func (p *planner) describeSeeds(b project.Bind, secrets []string) {
	deployed := filesAmong(p.before, p.knownFiles)
	if len(secrets) == 0 {
		why := b.Why
		if b.HasFiles() {
			why = "it was a writable folder, which may hold data"
		}
		p.NoticeAbout(project.Warns, b.Path, "not uploaded, so tasks get the folder as it is on their node: "+why+". "+howToDecide(b))
	}
	if !slices.ContainsFunc(secrets, func(name string) bool { return deployed[name].ID == "" }) {
		return
	}

	wasSeeded := slices.ContainsFunc(ledger.SortedKeys(deployed), func(name string) bool { return deployed[name].Bind == b.Path })
	if !wasSeeded {
		p.NoticeAbout(project.Informs, b.Path, "the files that git tracks are copied to the node, but never over one that was changed there: the log of that node's daemon names those. Add :ro if no task writes there")
		p.warnOfUntracked(b)
	}
}

// warnOfUntracked is for the deploy that adds a bind, since later files are often those of a run on the client.
// It advises "git add" only for source code, since other files often hold passwords.
func (p *planner) warnOfUntracked(b project.Bind) {
	if len(b.Untracked) == 0 {
		return
	}

	text := "git does not track these files, so they are not uploaded"
	if b.Outcome() == project.BindSeeded { // Only such a folder gets files that are added later.
		text += `. For source code that git does not ignore, run "git add"`
	}
	if binds := p.bindsForUntracked(b); len(binds) > 0 {
		text += ". To send a configuration file without git, add its bind to each service that reads it: " + strings.Join(binds, ", ")
	}
	p.NoticeAbout(project.Warns, b.Path+" ("+strings.Join(b.Untracked, " ")+")", text)
}

// bindsForUntracked returns the binds that upload the untracked files of a writable folder.
func (p *planner) bindsForUntracked(b project.Bind) (binds []string) {
	// Clients end the name of a folder with a slash, and a list that they have cut short with dots.
	names := slices.DeleteFunc(slices.Clone(b.Untracked), func(name string) bool { return strings.HasSuffix(name, "/") || name == "..." })
	if len(names) == 0 {
		names = []string{path.Join(b.Untracked[0], "FILE")}
	}

	var targets []string
	for _, s := range p.Services {
		for _, m := range s.Spec.TaskTemplate.ContainerSpec.Mounts {
			if path.Clean(m.Source) == b.Source && !m.ReadOnly && !slices.Contains(targets, m.Target) {
				targets = append(targets, m.Target)
			}
		}
	}

	for _, target := range targets {
		for _, name := range names[:min(len(names), maxAdvisedFiles)] {
			binds = append(binds, b.Path+"/"+name+":"+path.Join(target, name)+":ro")
		}
	}
	return binds
}

// completeSeeds keeps the seeds of the folders that a client has sent none for, as from a copy of the project without git.
func (p *planner) completeSeeds(spec *swarm.ServiceSpec) {
	c := spec.TaskTemplate.ContainerSpec
	var seeds []*swarm.SecretReference
	for i, m := range c.Mounts {
		refs := seedsAt(c, m)
		if len(refs) == 0 {
			refs = p.deployedSeeds(spec.Name, m)
		}
		if len(refs) > 0 {
			seeds = append(seeds, refs...)
			prepareForSeeds(&c.Mounts[i])
		}
	}
	if len(seeds) > 0 {
		mounted := slices.DeleteFunc(c.Secrets, func(ref *swarm.SecretReference) bool { return SeedFolder(ref) != "" })
		c.Secrets = append(mounted, seeds...)
	}
}

func (p *planner) deployedSeeds(service string, m mount.Mount) []*swarm.SecretReference {
	old := p.before.Services[service].Spec
	ended := slices.ContainsFunc(p.Binds, func(b project.Bind) bool {
		return b.Outcome() == project.BindLeftToNode && ledger.SourceIs(b.Source)(m)
	})
	if old == nil || ended {
		return nil
	}
	c := old.TaskTemplate.ContainerSpec
	if !slices.ContainsFunc(c.Mounts, func(was mount.Mount) bool { return was.Source == m.Source && was.Target == m.Target }) {
		return nil
	}
	return ledger.Clone(seedsAt(c, m))
}

// prepareForSeeds has the node make the folder, which hides what the image has there.
func prepareForSeeds(m *mount.Mount) {
	if m.VolumeOptions != nil {
		m.VolumeOptions.NoCopy = true
	}
	if m.Type != mount.TypeBind || m.ReadOnly {
		return
	}
	if m.BindOptions == nil {
		m.BindOptions = &mount.BindOptions{}
	}
	m.BindOptions.CreateMountpoint = true
}
