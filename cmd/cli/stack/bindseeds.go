package stack

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"syscall"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/project"
	"skein/manager/api/volume"
)

// maxUntracked is how many files that stay behind are named.
const maxUntracked = 8

// isPlaceholder reports whether a file is only there to have git keep its folder.
func isPlaceholder(name string) bool {
	return slices.Contains([]string{".gitkeep", ".keep", ".gitignore", ".placeholder", ".empty"}, path.Base(name))
}

// isSpare reports whether a restore or a move on this machine has left a folder in the checkout.
func isSpare(name string) bool {
	_, _, isKept := volume.ParseKeptName(path.Base(name))
	return isKept
}

// addSeeds looks again at the binds without files, for managers that take seeds. Seeds get the room that those with files have left, so
// that they push out nothing that a stack has uploaded so far.
func (s *Stack) addSeeds(ctx context.Context, binds []project.Bind) {
	room := roomAfter(binds)
	for i := range binds {
		b := &binds[i]
		if !b.Outcome().Is(project.BindData, project.BindInDoubt) {
			continue
		}

		folder, lacks := lookAt(b.Source, s.skipClutter(b.Source))
		holdsData := volume.DataBind(mount.Mount{Type: mount.TypeBind, Source: nodePath(b.Source)}) != ""
		takesSeeds := b.Relative && holdsData && len(s.bound[b.Source].writable) > 0
		if takesSeeds && lacks != "" {
			if err := s.whyItLooksEmpty(ctx, b.Source); err != nil {
				s.failSeeds(b, nil, err)
				continue
			}
		}

		switch {
		case b.Outcome() == project.BindData:
		case lacks != "":
			if folder || path.Ext(b.Path) == "" {
				b.SetEmpty()
			}
		case folder && takesSeeds:
			s.readSeeds(ctx, b, &room)
		}
	}
}

// whyItLooksEmpty returns nil for a path that really is missing or empty, as a folder for data is.
func (s *Stack) whyItLooksEmpty(ctx context.Context, source string) error {
	if _, err := os.Stat(source); err != nil && !isGone(err) && s.hasSeeds(source) {
		return err
	}

	// An empty folder is far more often for data than a submodule, so it neither runs git in most projects, nor needs its answer.
	top := checkoutTop(withoutLinks(source))
	if top == "" || isMissing(filepath.Join(top, ".gitmodules")) {
		return nil
	}
	if _, err := s.git.trackedBelow(ctx, source); isUnfetched(err) {
		return err
	}
	return nil
}

// readSeeds fills in the files that git tracks in a writable folder. The others may be the data of a run on this machine.
func (s *Stack) readSeeds(ctx context.Context, b *project.Bind, room *budget) {
	if checkoutTop(withoutLinks(b.Source)) == "" {
		b.SetInDoubt("it has no :ro, and without a git checkout its files cannot be told from data")
		s.bound[b.Source].outsideGit = true
		return
	}

	all, err := s.git.trackedBelow(ctx, b.Source)
	if errors.As(err, new(gitError)) {
		s.goWithoutGit(b, err)
		return
	}
	if err != nil {
		s.failSeeds(b, nil, err)
		return
	}

	s.bound[b.Source].built = s.findBuildOutput(b.Source, all)
	tracked := slices.DeleteFunc(slices.Clone(all), s.skipClutter(b.Source))
	if !slices.ContainsFunc(tracked, func(name string) bool { return !isPlaceholder(name) }) {
		const why = `it has no :ro, and git tracks no files in it. If it has source code, run "git add" before its first deploy`
		untracked := s.someUntracked(b.Source, all)

		// Without even a placeholder, it may be configuration that nobody has added yet.
		if len(tracked) == 0 && len(untracked) > 0 {
			b.SetInDoubt(why)
		} else {
			b.SetData(why)
		}
		b.Untracked = untracked
		return
	}

	left := *room
	seeds, err := left.readListed(b.Source, tracked)
	if err != nil {
		s.failSeeds(b, tracked, err)
		return
	}
	*room = left
	b.SetSeeds(seeds)
	b.Untracked = s.someUntracked(b.Source, all)
}

// goWithoutGit leaves a writable folder without seeds. The managers then keep those that are deployed.
func (s *Stack) goWithoutGit(b *project.Bind, failure error) {
	_, lacks := lookAt(b.Source, func(name string) bool { return isClutter(name) || isPlaceholder(name) })
	if lacks != "" {
		b.SetData(failure.Error())
	} else {
		b.SetInDoubt(failure.Error())
	}

	// A folder that is deployed without seeds never gets any, whatever Git would say.
	mayBeginSeeds := b.Outcome() == project.BindInDoubt && len(s.deployedMounts(b.Source)) == 0
	if mayBeginSeeds || s.hasSeeds(b.Source) {
		s.git.miss(failure, "no files of %s would be uploaded", b.Path)
	}
}

// failSeeds is for each cause that keeps tracked files from a deploy. If the folder has had seeds, the deploy is then refused.
func (s *Stack) failSeeds(b *project.Bind, tracked []string, cause error) {
	s.bound[b.Source].seedsFailure = cause
	s.bound[b.Source].tracked = tracked

	why := cause.Error()
	if isPastLimits(cause) {
		why = "it is too large: " + why + ". " + s.imageAdvice(b.Source)
	}
	b.SetInDoubt(why)
}

func isUnfetched(err error) bool { return errors.As(err, new(unfetchedError)) }

// isGone reports whether an error says that there is no such file. A file may have taken the place of its folder.
func isGone(err error) bool { return errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) }

// someUntracked names what stays behind in a folder, ignored or not. A folder without tracked files is one name that ends in a slash,
// so node_modules and a database cost next to nothing.
func (s *Stack) someUntracked(folder string, tracked []string) (names []string) {
	isTracked := map[string]bool{} // also has the folders with a tracked file
	for _, name := range tracked {
		for ; !isTracked[name]; name = path.Dir(name) {
			isTracked[name] = true
		}
	}

	files := os.DirFS(folder)
	_ = fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || isTracked[name] {
			return nil // What this user may not read, such as the files of a container, is not the project's.
		}

		isNamed := !isClutter(name) && !isPlaceholder(name) && !isSpare(name) && !s.hasOwnBind(folder, name)
		if isNamed && !entry.IsDir() {
			names = append(names, name)
		} else if isNamed && hasAnyFile(files, name) {
			names = append(names, name+"/")
		}

		if len(names) > maxUntracked {
			names[maxUntracked] = "..."
			return fs.SkipAll
		}
		if entry.IsDir() {
			return fs.SkipDir
		}
		return nil
	})
	return names
}

func hasAnyFile(files fs.FS, folder string) (found bool) {
	_ = fs.WalkDir(files, folder, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() || isClutter(name) {
			return nil
		}
		found = true
		return fs.SkipAll
	})
	return found
}

// hasOwnBind reports whether each service that writes to a folder also binds a path in it. The plan then reports on that bind.
func (s *Stack) hasOwnBind(folder, name string) bool {
	outer, inner := s.bound[folder], s.bound[filepath.Join(folder, name)]
	if inner == nil || inner == outer {
		return false
	}
	lacksBind := func(use bindUse) bool { return !use.readOnly && !slices.Contains(inner.services, use.service) }
	return !slices.ContainsFunc(outer.uses, lacksBind)
}

// readListed returns those of some files below a folder that exist.
func (b *budget) readListed(source string, names []string) (files []project.File, err error) {
	source, err = filepath.EvalSymlinks(source)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		full := filepath.Join(source, name)
		info, err := os.Lstat(full)
		if isGone(err) || err == nil && info.IsDir() { // For Git too, a folder in the place of a file means that the file is deleted.
			continue
		}
		if err != nil {
			return nil, err
		}

		f, err := b.readWithin(source, full)
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	return files, nil
}
