// This file tells the gate which files this machine has at the paths of binds. Nodes compare them with their own.

package stack

import (
	"cmp"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"skein/manager/api/project"
)

// maxSampledEntries bounds the search for samples in a folder such as node_modules.
const maxSampledEntries = 2000

// sampleBinds leaves out the binds that the file decides about, and data.
func (s *Stack) sampleBinds(binds []project.Bind) (all []project.LocalFiles) {
	for _, b := range binds {
		if b.IsDecided() || b.Outcome() == project.BindData {
			continue
		}

		// Where git tracks files, those are what tasks must get.
		bound := s.bound[b.Source]
		names := bound.tracked
		for _, f := range slices.Concat(b.Files, b.Seeds) {
			names = append(names, f.Name)
		}
		if len(names) == 0 {
			names = s.someFilesOf(b.Source)
		}

		local := project.LocalFiles{Path: b.Path, Source: nodePath(b.Source), Samples: newestAndOldest(b.Source, names)}
		local.SeedsFailed = bound.seedsFailure != nil
		local.LacksReadOnly = b.Relative && len(bound.writable) > 0 && s.writerOf(b.Source) == ""
		if len(local.Samples) > 0 || local.SeedsFailed {
			all = append(all, local)
		}
	}
	return all
}

// someFilesOf returns files that tasks would miss without a bound path. The name of the path itself is "".
func (s *Stack) someFilesOf(source string) (names []string) {
	if info, err := os.Stat(source); err != nil || !info.IsDir() {
		return []string{""}
	}

	isUnwanted := s.skipUnwanted(source)
	entries := 0
	_ = fs.WalkDir(os.DirFS(source), ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return nil // What this user may not read, such as the files of a container, is not the project's.
		}
		entries++
		if entries > maxSampledEntries {
			return fs.SkipAll
		}

		hasOwnBind := s.bound[filepath.Join(source, name)] != nil
		isLeftOut := hasOwnBind || isUnwanted(name) || isPlaceholder(name) || isSpare(name)
		switch {
		case isLeftOut && entry.IsDir():
			return fs.SkipDir
		case !isLeftOut && entry.Type().IsRegular():
			names = append(names, name)
		}
		return nil
	})
	return names
}

// newestAndOldest returns the file that an outdated copy would lack, and the one that a task is least likely to write to meanwhile.
func newestAndOldest(source string, names []string) []project.FileSample {
	var samples []project.FileSample
	for _, name := range names {
		stat := os.Lstat
		if name == "" {
			stat = os.Stat // A bind follows a link at its own path.
		}
		if info, err := stat(filepath.Join(source, name)); err == nil && info.Mode().IsRegular() {
			samples = append(samples, project.FileSample{Name: name, Size: info.Size(), Modified: info.ModTime().UnixNano()})
		}
	}

	slices.SortStableFunc(samples, func(a, b project.FileSample) int { return cmp.Compare(b.Modified, a.Modified) })
	if len(samples) > project.MaxSamples {
		return []project.FileSample{samples[0], samples[len(samples)-1]}
	}
	return samples
}

// refusalsOfBinds asks the managers, before the builds, which binds they are certain to refuse.
func (d *Deployment) refusalsOfBinds() (refusals []project.PlanNotice) {
	s := d.stack
	if d.PlanBeforeBuilds == nil || !slices.ContainsFunc(s.binds, s.mayBeRefused) {
		return nil
	}

	draft := project.Project{Binds: s.binds, Secrets: ownData(s.Secrets), Configs: ownData(s.Configs), Networks: s.ownNetworks()}
	for _, spec := range sorted(s.Services) {
		draft.Services = append(draft.Services, project.Service{Spec: *spec})
	}
	plan, err := d.PlanBeforeBuilds(draft, project.Review{LocalFiles: s.localFiles, BeforeBuilds: true})
	if err != nil {
		return nil // The draft lacks its images. If the error has another cause, the real plan reports it.
	}

	for _, n := range plan.Notices {
		if n.Refuses && n.Allow != "" {
			refusals = append(refusals, n)
		}
	}
	return refusals
}

// mayBeRefused spares routine deploys a request.
func (s *Stack) mayBeRefused(b project.Bind) bool {
	i := slices.IndexFunc(s.localFiles, func(local project.LocalFiles) bool { return local.Path == b.Path })
	if i < 0 || b.HasFiles() {
		return false
	}

	mounts := s.deployedMounts(filepath.Join(s.dir, b.Path))
	isNew := len(mounts) == 0 && b.Outcome() != project.BindSeeded
	isWholeProject := b.Path == "." && len(mounts) > 0
	return isNew || isWholeProject || s.localFiles[i].SeedsFailed
}
