// This file says which commit a deploy comes from, and whether the project differs from it.

package stack

import (
	"context"
	"path/filepath"
	"slices"
	"strings"

	"skein/manager/api/project"
)

// beginCommitLookup is for files that are about to be deployed.
func (s *Source) beginCommitLookup(ctx context.Context) {
	if s.isText() {
		return
	}

	dir := withoutLinks(s.dir)
	s.git.begin(ctx, dir)
	s.findCommit = func(stack *Stack) project.Commit {
		return commitOf(ctx, s.git.of(ctx, dir), dir, stack.buildFolders(), s.localOnlyFiles(stack))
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

// DeploysOlderCommit reports whether the new commit of a plan came before the live one. Where Git cannot tell, as in a shallow clone or
// for two branches, the managers' answer stands.
func (d *Deployment) DeploysOlderCommit(ctx context.Context, change project.CommitChange) bool {
	if change.New.ID == "" {
		return false
	}

	switch d.stack.git.commonAncestor(ctx, d.stack.dir, change.Live.ID, change.New.ID) {
	case change.New.ID:
		return true
	case change.Live.ID:
		return false
	}
	return change.IsOlder
}

// commitOf judges the project in dir, together with the folders of the checkout that it builds. To record a commit is no rule, so a
// failure of Git stops nothing. c may be nil.
func commitOf(ctx context.Context, c *gitCheckout, dir string, buildFolders, localOnly []string) project.Commit {
	if c == nil {
		return project.Commit{}
	}
	commit := c.head()
	status, err := c.status(ctx, dir)()

	// The commit says nothing about a project that Git ignores, as in a home directory that is a checkout.
	if commit.ID == "" || err != nil || status.ignores(dir) {
		return project.Commit{}
	}
	commit.Dirty = status.isDirty(localOnly)

	// deploy/compose.yaml has its code in "..". That is known only now that the files are read.
	outside := slices.DeleteFunc(buildFolders, func(folder string) bool { return isInFolder(dir, folder) || !isInFolder(c.top, folder) })
	outside = slices.Compact(slices.Sorted(slices.Values(outside)))
	if commit.Dirty || len(outside) == 0 {
		return commit
	}
	status, err = c.status(ctx, outside...)()
	commit.Dirty = err != nil || status.isDirty(localOnly)
	return commit
}

func (f folderStatus) isDirty(localOnly []string) bool {
	isCode := func(file string) bool {
		return !slices.Contains(localOnly, file) && !isLocalByName(filepath.Base(file))
	}
	return len(f.changed) > 0 || slices.ContainsFunc(f.untracked, isCode)
}

// isLocalByName knows the env files of the project's other stacks, and the plan that the manual has CI write.
func isLocalByName(name string) bool {
	return strings.HasSuffix(name, ".env") || strings.HasPrefix(name, ".env.") || name == "plan.json"
}

// localOnlyFiles returns the env files and secrets that a stack reads. They belong in no commit.
func (s *Source) localOnlyFiles(stack *Stack) []string {
	files := slices.Concat(s.envFiles(), stack.secretFiles)
	for _, file := range s.reading.envFiles {
		files = append(files, s.pathOfEnvFile(file.name))
	}

	for i, file := range files {
		files[i] = inRealFolder(file)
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
