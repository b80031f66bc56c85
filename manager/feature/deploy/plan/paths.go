package plan

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/review"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// This file settles which path of the nodes a relative bind stands for, so that a stack's data does not depend on the checkout that it is
// deployed from. Settling a settled project changes nothing, which is how the leader knows that a deployer's grants were checked on the
// right paths.

// settler settles the binds of one request.
type settler struct {
	project.Unsettled
	tx      store.ReadTx
	past    []ledger.Revision
	record  volumes.ProjectPaths
	carried map[string]File
	seeded  map[string]bool

	// known has the paths of the record, and those that are settled so far, by their clean paths in the project.
	known   map[string]string
	settled project.SettledPaths
}

func NewSettler(tx store.ReadTx, stack string, request project.Unsettled) *settler {
	s := &settler{Unsettled: request, tx: tx, past: pastRevisions(tx, stack), settled: project.SettledPaths{}}
	s.carried, s.seeded = deployedFiles(StoredFiles(tx, stack), s.past[0])
	s.record = ledger.Clone(volumes.Projects.Get(tx, stack).Value)
	if s.record.OnNodes == nil {
		s.record.OnNodes = map[string]string{}
	}
	s.known = maps.Clone(s.record.OnNodes)
	return s
}

// settlePaths gives the binds of the request their paths on the nodes. The rest of the plan sees only those.
func (p *planner) settlePaths() error {
	if len(p.Binds) == 0 {
		return nil
	}
	var settled project.SettledPaths
	p.view(func(tx store.ReadTx) {
		s := NewSettler(tx, p.Stack, project.Unsettled{Services: p.Services, Binds: p.Binds})
		settled = s.SettleAll()
		p.paths, p.past = s.record, s.past
	})

	for _, b := range p.Binds {
		onNodes, differs := settled[b.Source]
		if !differs {
			continue
		}
		if p.Checked != "" {
			return errkind.Denied("%s is the path %s of the nodes, but the grants of %s were checked for %s: upgrade all managers, and deploy again",
				b.Path, onNodes, p.Author, b.Source)
		}
		if !review.IsWholeProject(b) && !bindsPath(p.before, onNodes) {
			p.NoticeAbout(project.Informs, b.Path, fmt.Sprintf("is the path %s of the nodes, where the stack has its data: write %s to use that instead", onNodes, b.Source))
		}
	}

	p.Binds = slices.Clone(p.Binds)
	settled.ApplyTo(&p.Project)
	return nil
}

// DescribeFixedCheckout is for the mount of a bind of the whole project.
func DescribeFixedCheckout(inProject string, m mount.Mount) string {
	return fmt.Sprintf("%q stands for the folder %s of the nodes. If you deploy from another folder on the server, write %q to use that one. "+
		"Files that tasks have written would stay behind", inProject, m.Source, review.BindOfEachCheckout(inProject, m))
}

// SettleAll also adds the writable binds to s.record.
func (s *settler) SettleAll() project.SettledPaths {
	// Existing binds come first, because they tell the directory of a stack that has no record. Readers go where the writers are.
	var newWriters, newReaders []project.Bind
	for _, b := range s.Binds {
		if !b.Relative || !ledger.IsPath(b.Source) || b.Outcome() == project.BindUploadForced || staysUploaded(b, s.carried) {
			continue
		}
		existing := s.existingPath(b)
		switch {
		case existing != "":
			s.settleExisting(b, existing)
		case b.HasFiles(): // It is uploaded.
		case mayWrite(s.Services, b):
			newWriters = append(newWriters, b)
		default:
			newReaders = append(newReaders, b)
		}
	}

	for _, b := range newWriters {
		s.settleAt(b, s.newPath(b), true)
	}
	for _, b := range newReaders {
		s.settleAt(b, s.newPath(b), s.readsData(b))
	}
	return s.settled
}

func (s *settler) settleExisting(b project.Bind, onNodes string) {
	isRecorded := s.record.OnNodes[path.Clean(b.Path)] == onNodes
	s.settleAt(b, onNodes, isRecorded || onNodes == b.Source || writtenBefore(s.tx, onNodes))
}

// settleAt gives a bind a path, unless it follows the checkout.
func (s *settler) settleAt(b project.Bind, onNodes string, hasData bool) {
	// Somebody who deploys on the server from releases/N/ wants tasks to see the files of that release, and they arrive in no other way.
	followsCheckout := !hasData || s.isCheckoutItself(b)
	if followsCheckout && !slices.Contains(s.Ungranted, b.Source) {
		onNodes = b.Source
	}

	name := path.Clean(b.Path)
	s.known[name] = onNodes
	if onNodes != b.Source {
		s.settled[b.Source] = onNodes
	}
	if followsCheckout || !mayWrite(s.Services, b) {
		return
	}

	// A folder has another name in the project after the Compose file has moved.
	maps.DeleteFunc(s.record.OnNodes, func(_, recorded string) bool { return recorded == onNodes })
	s.record.OnNodes[name] = onNodes
	if s.record.Directory == "" {
		s.record.Directory = directoryOf(name, onNodes)
	}
}

// isCheckoutItself reports whether a bind is the whole project, and stands for whichever checkout is deployed.
func (s *settler) isCheckoutItself(b project.Bind) bool {
	if !review.IsWholeProject(b) || s.record.OnNodes[path.Clean(b.Path)] != "" {
		return false
	}
	if s.seeded[b.Path] {
		return s.hasFollowedCheckouts(b)
	}

	getsSeeds := b.Outcome() == project.BindSeeded && formerBind(s.Services, b, s.past[:1]).Source == ""
	return !getsSeeds
}

// readsData reports whether a read-only bind shows a folder that the stack writes to, or a part of one.
func (s *settler) readsData(b project.Bind) bool {
	name := path.Clean(b.Path)
	for written := range s.record.OnNodes {
		if encloses(written, name) || encloses(name, written) && b.Outcome() != project.BindLeftToNode {
			return true
		}
	}
	return false
}

// newPath returns the path of the nodes for a bind that the stack has never had.
func (s *settler) newPath(b project.Bind) string {
	name := path.Clean(b.Path)

	// Folders that are nested in the project must be so on the nodes. Of those above, the nearest sorts last.
	directory, isEnclosed := s.record.Directory, false
	for _, other := range ledger.SortedKeys(s.known) {
		its := directoryOf(other, s.known[other])
		switch {
		case its == "":
		case encloses(other, name):
			directory, isEnclosed = its, true
		case encloses(name, other) && !isEnclosed:
			directory = its
		}
	}

	onNodes := path.Join(directory, name)
	if directory == "" || s.isOfOtherFolder(b, onNodes) {
		return b.Source
	}
	return onNodes
}

// isOfOtherFolder reports whether the record has a path of the nodes for another path of the project than b.
func (s *settler) isOfOtherFolder(b project.Bind, onNodes string) bool {
	for name, recorded := range s.record.OnNodes {
		if recorded == onNodes && name != path.Clean(b.Path) {
			return true
		}
	}
	return false
}

// directoryOf returns the directory in which a clean path of the project is a path of the nodes. It is "" for ../x, which does not tell.
func directoryOf(name, onNodes string) string {
	if name == "." {
		return onNodes
	}
	directory, fits := strings.CutSuffix(onNodes, "/"+name)
	if !fits {
		return ""
	}
	return path.Clean("/" + directory)
}

// encloses compares two clean paths of the project.
func encloses(outer, inner string) bool {
	return project.Within(inner, outer) || outer == "." && !isOutsideProject(inner)
}

func isOutsideProject(name string) bool { return ledger.IsPath(name) || project.Within(name, "..") }
