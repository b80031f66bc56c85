// This file has the only code that runs git. Each question goes to a checkout at most once, and its answer or failure is kept.

package stack

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"

	"skein/manager/api/project"
)

// checkouts has what Git has said for one deploy. A path may lie in another checkout than the project, and a submodule is a checkout of
// its own. Outside any checkout, nothing is tracked or ignored, and git is not run. The zero value is ready, for one goroutine.
type checkouts struct {
	byTop map[string]*gitCheckout

	missed []missedAnswer // see miss
}

// gitCheckout is one folder with a .git. All paths are absolute, with their symbolic links resolved.
type gitCheckout struct {
	top string

	head  func() project.Commit // zero without an answer, as before the first commit
	index func() (gitIndex, error)
	// statuses is by the paths that were asked about. Git looks at each file for a status, so that of a whole monorepo is never asked for.
	statuses map[string]func() (folderStatus, error)
}

// gitIndex has the tracked names of a checkout, sorted, with slashes.
type gitIndex struct {
	names      []string
	submodules []string // among names
	// unwatched are those whose edits no status shows, after "git update-index --assume-unchanged" or "--skip-worktree".
	unwatched []string
}

// folderStatus is how some paths of a checkout differ from its commit. A folder that is ignored as a whole is one entry.
type folderStatus struct {
	changed, untracked, ignored []string
}

// gitError says that there is a .git, and git has not answered.
type gitError struct {
	top   string
	cause error // with git's own words, which often name the fix
}

func (e gitError) Error() string { return fmt.Sprintf("git fails in %s: %v", e.top, e.cause) }
func (e gitError) Unwrap() error { return e.cause }

// unfetchedError says that the files of a submodule are not here.
type unfetchedError struct{ folder string }

func (e unfetchedError) Error() string {
	return fmt.Sprintf(`the submodule %s is not checked out. Run "git submodule update --init --recursive"`, e.folder)
}

// checkoutTop returns the top of the Git checkout that has a folder, or "".
// It does not ask git, which has one exit code for a missing checkout and for one that it refuses.
func checkoutTop(folder string) string {
	if _, err := os.Lstat(filepath.Join(folder, gitEntry)); err == nil {
		return folder
	}
	if parent := filepath.Dir(folder); parent != folder {
		return checkoutTop(parent)
	}
	return ""
}

// of returns the checkout of a folder without links, or nil.
func (g *checkouts) of(ctx context.Context, folder string) *gitCheckout {
	top := checkoutTop(folder)
	if top == "" {
		return nil
	}
	if known := g.byTop[top]; known != nil {
		return known
	}

	c := &gitCheckout{top: top, statuses: map[string]func() (folderStatus, error){}}
	c.head = sync.OnceValue(func() project.Commit { return c.readHead(ctx) })
	c.index = sync.OnceValues(func() (gitIndex, error) { return c.readIndex(ctx) })
	if g.byTop == nil {
		g.byTop = map[string]*gitCheckout{}
	}
	g.byTop[top] = c
	return c
}

// begin lets Git work on the project's commit while a deploy waits for the cluster and reads its files.
func (g *checkouts) begin(ctx context.Context, dir string) {
	if c := g.of(ctx, dir); c != nil {
		go c.head()
		go c.status(ctx, dir)()
	}
}

// isTracked takes a link for a file of its own.
func (g *checkouts) isTracked(ctx context.Context, file string) (bool, error) {
	file = inRealFolder(file)
	c := g.of(ctx, filepath.Dir(file))
	if c == nil {
		return false, nil
	}
	index, err := c.index()
	if err != nil {
		return false, err
	}

	_, isTracked := slices.BinarySearch(index.names, index.nameOf(c.top, file))
	return isTracked, nil
}

// committedText returns a file as a fresh clone would have it, so after the filter of git-crypt. It is empty if the commit lacks the file.
// dir is the project's folder, whose status is known.
func (g *checkouts) committedText(ctx context.Context, dir, file string) (string, error) {
	dir, file = withoutLinks(dir), withoutLinks(absolutePath(file))
	if isTracked, err := g.isTracked(ctx, file); !isTracked {
		return "", err
	}

	c := g.of(ctx, filepath.Dir(file))
	index, _ := c.index() // It has just answered.
	name := index.nameOf(c.top, file)
	if c == g.of(ctx, dir) && isInFolder(dir, file) && !slices.Contains(index.unwatched, name) {
		status, err := c.status(ctx, dir)()
		if err != nil {
			return "", err
		}
		if !slices.Contains(status.changed, filepath.Join(c.top, name)) {
			text, err := os.ReadFile(file)
			return string(text), err
		}
	}

	text, _ := c.run(ctx, "cat-file", "--filters", "HEAD:"+name) // It fails for a file that was added since the commit.
	return text, nil
}

// commitID matches nothing that git could take for an option. The ids of a plan are what other clients have sent.
var commitID = regexp.MustCompile(`^[0-9a-f]{40,64}$`)

// commonAncestor returns the last commit that two commits of a folder's checkout share. It is "" if Git does not know one.
func (g *checkouts) commonAncestor(ctx context.Context, dir, a, b string) string {
	c := g.of(ctx, withoutLinks(dir))
	if c == nil || !commitID.MatchString(a) || !commitID.MatchString(b) {
		return ""
	}

	out, _ := c.run(ctx, "merge-base", a, b)
	return strings.TrimSpace(out)
}

// ignoredAmong returns those of the project's files that Git ignores. A tracked file is never ignored.
func (g *checkouts) ignoredAmong(ctx context.Context, dir string, files []string) (ignored []string, _ error) {
	dir = withoutLinks(dir)
	outside := map[*gitCheckout][]string{}
	isOutside := func(file string) bool {
		return !isInFolder(dir, file) || checkoutTop(filepath.Dir(file)) != checkoutTop(dir)
	}
	for _, file := range files {
		if real := inRealFolder(file); isOutside(real) {
			c := g.of(ctx, filepath.Dir(real))
			outside[c] = append(outside[c], real)
		}
	}

	for _, file := range files {
		real := inRealFolder(file)
		c := g.of(ctx, filepath.Dir(real))
		if c == nil {
			continue
		}

		asked := []string{dir} // The commit needs that status anyway.
		if isOutside(real) {
			asked = outside[c]
		}
		status, err := c.status(ctx, asked...)()
		if err != nil {
			return nil, err
		}
		if status.ignores(real) {
			ignored = append(ignored, file)
		}
	}
	return ignored, nil
}

func (f folderStatus) ignores(path string) bool {
	return slices.ContainsFunc(f.ignored, func(ignored string) bool { return isInFolder(ignored, path) })
}

// trackedBelow returns the files that Git tracks in a folder and its submodules, by their names in it. They may have been deleted.
func (g *checkouts) trackedBelow(ctx context.Context, folder string) (names []string, _ error) {
	folder = withoutLinks(folder)
	c := g.of(ctx, folder)
	if c == nil {
		return nil, nil
	}
	index, err := c.index()
	if err != nil {
		return nil, err
	}

	prefix := ""
	if folder != c.top {
		prefix = index.nameOf(c.top, folder) + "/"
	}
	// With a .git of its own, that submodule would be the folder's checkout.
	if i := slices.IndexFunc(index.submodules, func(name string) bool { return strings.HasPrefix(prefix, name+"/") }); i >= 0 {
		return nil, unfetchedError{filepath.Join(c.top, index.submodules[i])}
	}

	first, _ := slices.BinarySearch(index.names, prefix)
	for _, inCheckout := range index.names[first:] {
		name, isBelow := strings.CutPrefix(inCheckout, prefix)
		if !isBelow {
			break
		}
		if _, isSubmodule := slices.BinarySearch(index.submodules, inCheckout); !isSubmodule {
			names = append(names, name)
			continue
		}

		inner, err := g.trackedInSubmodule(ctx, filepath.Join(folder, name))
		if err != nil {
			return nil, err
		}
		for _, file := range inner {
			names = append(names, name+"/"+file)
		}
	}
	return names, nil
}

func (g *checkouts) trackedInSubmodule(ctx context.Context, folder string) ([]string, error) {
	// Git makes an empty folder for a submodule that it has not fetched. Without one, it was deleted like any file.
	if info, err := os.Lstat(folder); isGone(err) || err == nil && !info.IsDir() {
		return nil, nil
	}
	// One that cannot be read must not pass for one that is not fetched.
	if _, err := os.Lstat(filepath.Join(folder, gitEntry)); err != nil && !isGone(err) {
		return nil, err
	}
	return g.trackedBelow(ctx, folder)
}

// emptySubmodules returns the submodules in or around a path that are not checked out. It runs git only in a checkout that has
// submodules, and finds none if that fails: most folders have none, and must not need Git.
func (g *checkouts) emptySubmodules(ctx context.Context, path string) (folders []string) {
	path = withoutLinks(path)
	c := g.of(ctx, path)
	if c == nil || isMissing(filepath.Join(c.top, ".gitmodules")) {
		return nil
	}
	index, err := c.index()
	if err != nil {
		return nil
	}

	for _, name := range index.submodules {
		submodule := filepath.Join(c.top, name)
		if !isInFolder(path, submodule) && !isInFolder(submodule, path) {
			continue
		}

		isFolder, lacks := lookAt(submodule, func(entry string) bool { return entry == finderEntry })
		if isFolder && lacks != "" {
			folders = append(folders, submodule)
		} else if checkoutTop(submodule) == submodule {
			folders = append(folders, g.emptySubmodules(ctx, submodule)...)
		}
	}
	return folders
}

// nameOf returns the name of a path in the index. On macOS, ./Site opens the folder that Git calls site.
func (x gitIndex) nameOf(top, path string) string {
	name, _ := pathWithin(top, path) // The top was found from the path.
	_, isFile := slices.BinarySearch(x.names, name)
	next, _ := slices.BinarySearch(x.names, name+"/")
	if isFile || next < len(x.names) && strings.HasPrefix(x.names[next], name+"/") {
		return name
	}

	for _, tracked := range x.names {
		other := tracked[:min(len(name), len(tracked))]
		if other != name && strings.EqualFold(other, name) && isSameFile(filepath.Join(top, other), path) {
			return other
		}
	}
	return name
}

func isSameFile(a, b string) bool {
	infoA, errA := os.Lstat(a)
	infoB, errB := os.Lstat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// status returns the function that asks Git about some paths, or has its answer. Any goroutine may call that.
func (c *gitCheckout) status(ctx context.Context, paths ...string) func() (folderStatus, error) {
	key := strings.Join(paths, "\x00")
	if c.statuses[key] == nil {
		c.statuses[key] = sync.OnceValues(func() (folderStatus, error) { return c.readStatus(ctx, paths) })
	}
	return c.statuses[key]
}

func (c *gitCheckout) readHead(ctx context.Context) project.Commit {
	out, err := c.run(ctx, "log", "-1", "--no-show-signature", "--encoding=UTF-8", "--format=%H %s", "HEAD", "--")
	if err != nil {
		return project.Commit{}
	}
	id, subject, _ := strings.Cut(strings.TrimSpace(out), " ")
	return project.Commit{ID: id, Subject: subject}.Bounded()
}

// readIndex lists the whole checkout. Git reads its whole index for any part of it, and looks at no file.
func (c *gitCheckout) readIndex(ctx context.Context) (index gitIndex, _ error) {
	const submoduleMode = "160000 "
	const watchedTag = "H"

	out, err := c.run(ctx, "ls-files", "-z", "-v", "--stage")
	if err != nil {
		return index, err
	}
	for entry := range strings.SplitSeq(out, "\x00") {
		_, name, found := strings.Cut(entry, "\t")
		if !found {
			continue
		}

		index.names = append(index.names, name)
		tag, stage, _ := strings.Cut(entry, " ")
		if strings.HasPrefix(stage, submoduleMode) {
			index.submodules = append(index.submodules, name)
		}
		if tag != watchedTag {
			index.unwatched = append(index.unwatched, name)
		}
	}

	index.names = slices.Compact(index.names) // A file with a conflict has an entry for each side.
	return index, nil
}

func (c *gitCheckout) readStatus(ctx context.Context, paths []string) (status folderStatus, _ error) {
	// Without the first flag, Git locks its index, and the user's own Git command may fail meanwhile.
	args := []string{"--no-optional-locks", "--literal-pathspecs", "status", "--porcelain", "-z", "--no-renames"}
	out, err := c.run(ctx, slices.Concat(args, []string{"--untracked-files=all", "--ignored=matching", "--"}, paths)...)
	if err != nil {
		return status, err
	}

	for entry := range strings.SplitSeq(out, "\x00") {
		if name, found := strings.CutPrefix(entry, "?? "); found {
			status.untracked = append(status.untracked, filepath.Join(c.top, name))
		} else if name, found := strings.CutPrefix(entry, "!! "); found {
			status.ignored = append(status.ignored, filepath.Join(c.top, name))
		} else if entry != "" {
			status.changed = append(status.changed, filepath.Join(c.top, entry[len("XY "):]))
		}
	}
	return status, nil
}

// run returns what git prints, or a gitError.
func (c *gitCheckout) run(ctx context.Context, args ...string) (string, error) {
	// The monitor is a program that the repository's own settings name.
	cmd := exec.CommandContext(ctx, "git", append([]string{"-C", c.top, "-c", "core.fsmonitor="}, args...)...)
	// In a hook of git these would have it answer for the hook's repository, also about a submodule.
	cmd.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
		name, _, _ := strings.Cut(v, "=")
		return name == "GIT_DIR" || name == "GIT_WORK_TREE" || name == "GIT_INDEX_FILE"
	})
	// A partial clone would ask its server for a commit that it lacks, and may wait for a password.
	cmd.Env = append(cmd.Env, "GIT_NO_LAZY_FETCH=1")

	out, err := cmd.Output()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && len(exit.Stderr) > 0 {
		err = fmt.Errorf("%.500q", strings.Join(strings.Fields(string(exit.Stderr)), " "))
	}
	if err != nil {
		return "", gitError{top: c.top, cause: err}
	}
	return string(out), nil
}

// withoutLinks spells a folder as Git does, if it exists.
func withoutLinks(folder string) string {
	if resolved, err := filepath.EvalSymlinks(folder); err == nil {
		return resolved
	}
	return folder
}

// inRealFolder spells a file as Git does. The file itself may be a link.
func inRealFolder(file string) string {
	absolute := absolutePath(file)
	return filepath.Join(withoutLinks(filepath.Dir(absolute)), filepath.Base(absolute))
}

// isInFolder reports whether a path is a folder or lies below it.
func isInFolder(folder, path string) bool {
	_, isInside := pathWithin(folder, path)
	return isInside
}
