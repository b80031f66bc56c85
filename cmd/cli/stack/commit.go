// This file asks Git which commit a deploy comes from, and whether the project differs from it.

package stack

import (
	"context"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"skein/manager/api/project"
)

// gitState is what Git says about a project. All paths are absolute, with their symbolic links resolved.
type gitState struct {
	head project.Commit // zero if Git gives no answer
	top  string
	folderStatus
}

// folderStatus is how some folders of a checkout differ from its commit.
type folderStatus struct {
	hasChanges         bool // to tracked files
	untracked, ignored []string
}

// beginCommitLookup lets Git work while a deploy waits for the cluster and reads its files.
func (s *Source) beginCommitLookup(ctx context.Context) {
	if s.isText() {
		return
	}
	dir := s.dir
	lookup := sync.OnceValue(func() gitState { return inspectCheckout(ctx, withoutLinks(dir)) })
	go lookup()

	s.findCommit = func(stack *Stack) project.Commit {
		return lookup().commitOf(ctx, withoutLinks(dir), stack.buildFolders(), s.localOnlyFiles(stack))
	}
}

// commit returns what the record says about the code of a deploy.
func (s *Source) commit(stack *Stack) project.Commit {
	if s.findCommit != nil {
		return s.findCommit(stack)
	}

	// The web UI runs the deployed images, with files that are in no commit.
	deployed := s.app.deployedFrom
	if !s.isText() || deployed.Outdated || deployed.Commit.ID == "" {
		return project.Commit{}
	}
	deployed.Commit.Dirty = true
	return deployed.Commit
}

func inspectCheckout(ctx context.Context, dir string) gitState {
	top := checkoutTop(dir)
	if top == "" {
		return gitState{}
	}

	head, err := runGit(ctx, dir, "log", "-1", "--no-show-signature", "--encoding=UTF-8", "--format=%H %s", "HEAD", "--")
	if err != nil {
		return gitState{}
	}
	status, err := statusOf(ctx, top, dir)
	if err != nil {
		return gitState{}
	}

	// The commit says nothing about a project that Git ignores, as in a home directory that is a checkout.
	if slices.ContainsFunc(status.ignored, func(ignored string) bool { return isInFolder(ignored, dir) }) {
		return gitState{}
	}
	id, subject, _ := strings.Cut(strings.TrimSpace(head), " ")
	return gitState{head: project.Commit{ID: id, Subject: subject}.Bounded(), top: top, folderStatus: status}
}

func statusOf(ctx context.Context, top string, folders ...string) (folderStatus, error) {
	// Without the first flag, Git locks its index, and the user's own Git command may fail meanwhile.
	args := []string{"--no-optional-locks", "--literal-pathspecs", "status", "--porcelain", "-z", "--no-renames", "--untracked-files=all", "--ignored=matching", "--"}
	out, err := runGit(ctx, top, append(args, folders...)...)
	if err != nil {
		return folderStatus{}, err
	}

	var status folderStatus
	for entry := range strings.SplitSeq(out, "\x00") {
		if name, found := strings.CutPrefix(entry, "?? "); found {
			status.untracked = append(status.untracked, filepath.Join(top, name))
		} else if name, found := strings.CutPrefix(entry, "!! "); found {
			status.ignored = append(status.ignored, filepath.Join(top, name))
		} else if entry != "" {
			status.hasChanges = true
		}
	}
	return status, nil
}

// commitOf judges the project in dir, together with the folders of the checkout that it builds.
func (g gitState) commitOf(ctx context.Context, dir string, buildFolders, localOnly []string) project.Commit {
	if g.head.ID == "" {
		return project.Commit{}
	}
	commit := g.head
	commit.Dirty = g.isDirty(localOnly)

	// deploy/compose.yaml has its code in "..". That is known only now that the files are read.
	outside := slices.DeleteFunc(buildFolders, func(folder string) bool { return isInFolder(dir, folder) || !isInFolder(g.top, folder) })
	if commit.Dirty || len(outside) == 0 {
		return commit
	}
	status, err := statusOf(ctx, g.top, outside...)
	commit.Dirty = err != nil || status.isDirty(localOnly)
	return commit
}

func (f folderStatus) isDirty(localOnly []string) bool {
	isCode := func(file string) bool {
		return !slices.Contains(localOnly, file) && !isLocalByName(filepath.Base(file))
	}
	return f.hasChanges || slices.ContainsFunc(f.untracked, isCode)
}

// isLocalByName knows the env files of the project's other stacks, and the plan that the manual has CI write.
func isLocalByName(name string) bool {
	return strings.HasSuffix(name, ".env") || strings.HasPrefix(name, ".env.") || name == "plan.json"
}

// localOnlyFiles returns the env files and secrets that a stack reads. They belong in no commit.
func (s *Source) localOnlyFiles(stack *Stack) []string {
	files := slices.Concat(s.envFiles(), stack.secretFiles)
	for _, file := range s.reading.envFiles {
		path := filepath.FromSlash(file.name)
		if !filepath.IsAbs(path) {
			path = filepath.Join(s.dir, path)
		}
		files = append(files, path)
	}

	for i, file := range files {
		absolute := absolutePath(file)
		files[i] = filepath.Join(withoutLinks(filepath.Dir(absolute)), filepath.Base(absolute))
	}
	return files
}

func (s *Stack) buildFolders() (folders []string) {
	for _, b := range sorted(s.builds) {
		if filepath.IsAbs(b.Context) { // Other contexts are URLs.
			folders = append(folders, withoutLinks(b.Context))
		}
	}
	return folders
}

// withoutLinks spells a folder as Git does, if it exists.
func withoutLinks(folder string) string {
	if resolved, err := filepath.EvalSymlinks(folder); err == nil {
		return resolved
	}
	return folder
}

// isInFolder reports whether a path is a folder or lies below it.
func isInFolder(folder, path string) bool {
	_, isInside := pathWithin(folder, path)
	return isInside
}
