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

// sampleBinds leaves out the binds that the file decides about, and data without the output of a build.
func (s *Stack) sampleBinds(binds []project.Bind) (all []project.LocalFiles) {
	for _, b := range binds {
		bound := s.bound[b.Source]
		if b.IsDecided() || b.Outcome() == project.BindData && len(bound.built.files) == 0 {
			continue
		}

		// Where git tracks files, those are what tasks must get.
		names := bound.tracked
		if b.Outcome() == project.BindData {
			names = bound.built.files
		}
		for _, f := range slices.Concat(b.Files, b.Seeds) {
			names = append(names, f.Name)
		}
		if len(names) == 0 {
			names = s.someFilesOf(b.Source, ".")
		}

		local := project.LocalFiles{Path: b.Path, Source: nodePath(b.Source), Samples: newestAndOldest(b.Source, names)}
		if b.Outcome() == project.BindSeeded {
			local.BuiltFolder = bound.built.folder
			local.Built = newestAndOldest(b.Source, bound.built.files)
		}
		local.SeedsFailed = bound.seedsFailure != nil
		local.LacksReadOnly = b.Relative && len(bound.writable) > 0 && s.writerOf(b.Source) == ""
		if len(local.Samples) > 0 || local.SeedsFailed {
			all = append(all, local)
		}
	}
	return all
}

// someFilesOf returns files in a folder of a bound path that tasks would miss without it. The name of the path itself is "".
func (s *Stack) someFilesOf(source, folder string) (names []string) {
	if info, err := os.Stat(source); err != nil || !info.IsDir() {
		return []string{""}
	}

	isUnwanted := s.skipUnwanted(source)
	entries := 0
	_ = fs.WalkDir(os.DirFS(source), folder, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == folder {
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
	missesFiles := b.Outcome() != project.BindSeeded || len(s.localFiles[i].Built) > 0
	isNew := len(mounts) == 0 && missesFiles
	isWholeProject := b.Path == "." && len(mounts) > 0
	return isNew || isWholeProject || s.localFiles[i].SeedsFailed
}
