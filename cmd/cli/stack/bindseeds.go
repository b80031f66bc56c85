package stack

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"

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
		if b.HasFiles() || b.Decided != "" || b.Data {
			continue
		}
		folder, lacks := lookAt(b.Source, s.skipClutter(b.Source))
		holdsData := volume.DataBind(mount.Mount{Type: mount.TypeBind, Source: nodePath(b.Source)}) != ""
		switch {
		case lacks != "":
			b.Empty = folder || path.Ext(b.Path) == ""
		case folder && b.Relative && holdsData && len(s.bound[b.Source].writable) > 0:
			s.readSeeds(ctx, b, &room)
		}
	}
}

// readSeeds fills in the files that git tracks in a writable folder. The others may be the data of a run on this machine.
func (s *Stack) readSeeds(ctx context.Context, b *project.Bind, room *budget) {
	tracked, err := gitFiles(ctx, b.Source, "--cached")
	if err != nil && checkoutTop(b.Source) == "" {
		b.Why = "it has no :ro, and without a git checkout its files cannot be told from data"
		s.bound[b.Source].outsideGit = true
		return
	}
	if err != nil {
		b.Why = "git cannot list it: " + err.Error()
		return
	}
	tracked = slices.DeleteFunc(tracked, s.skipClutter(b.Source))
	untracked, err := gitFiles(ctx, b.Source, "--others", "--directory", "--no-empty-directory", "--exclude="+finderEntry)
	if err != nil {
		b.Why = "git cannot list it: " + err.Error()
		return
	}
	untracked = slices.DeleteFunc(untracked, func(name string) bool { return isPlaceholder(name) || isSpare(name) || s.hasOwnBind(b.Source, name) })
	if len(untracked) > maxUntracked {
		untracked = append(untracked[:maxUntracked], "...")
	}
	if !slices.ContainsFunc(tracked, func(name string) bool { return !isPlaceholder(name) }) {
		b.Why = `it has no :ro, and git tracks no files in it. If it has source code, run "git add" before its first deploy`
		// Without even a placeholder, it may be configuration that nobody has added yet.
		b.Data = len(tracked) > 0 || len(untracked) == 0
		b.Untracked = untracked
		return
	}
	left := *room
	seeds, err := left.readListed(b.Source, tracked)
	if isPastLimits(err) {
		b.Why = err.Error() + ". " + s.imageAdvice(b.Source)
		s.oversized[b.Source] = tracked
		return
	}
	if err != nil {
		b.Why = err.Error()
		return
	}
	*room = left
	b.Seeds = seeds
	b.Untracked = untracked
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

// checkoutTop returns the top of the Git checkout that has a folder, or "".
// It does not ask git, which has one exit code for a missing checkout and for one that it refuses.
func checkoutTop(folder string) string {
	if _, err := os.Lstat(filepath.Join(folder, ".git")); err == nil {
		return folder
	}
	if parent := filepath.Dir(folder); parent != folder {
		return checkoutTop(parent)
	}
	return ""
}

// gitFiles lists files below a folder.
func gitFiles(ctx context.Context, folder string, which ...string) ([]string, error) {
	out, err := runGit(ctx, folder, append([]string{"ls-files", "-z"}, which...)...)
	return slices.Compact(strings.FieldsFunc(out, func(r rune) bool { return r == 0 })), err
}

// runGit returns what git prints. An error has git's own words, which often name the fix.
func runGit(ctx context.Context, folder string, args ...string) (string, error) {
	// The monitor is a program that the repository's own settings name.
	cmd := exec.CommandContext(ctx, "git", append([]string{"-C", folder, "-c", "core.fsmonitor="}, args...)...)
	// In a hook of git these would have it take the folder for the top of the checkout.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
		name, _, _ := strings.Cut(v, "=")
		return name == "GIT_DIR" || name == "GIT_WORK_TREE" || name == "GIT_INDEX_FILE"
	})
	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
		return "", fmt.Errorf("%.500q", strings.Join(strings.Fields(string(exit.Stderr)), " "))
	}
	return string(out), err
}

// readListed returns those of some files below a folder that exist.
func (b *budget) readListed(source string, names []string) (files []project.File, err error) {
	source, err = filepath.EvalSymlinks(source)
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		full := filepath.Join(source, name)
		if _, err := os.Lstat(full); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		f, err := b.readWithin(source, full)
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	return files, nil
}
