package plan

import (
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/review"
	"skein/manager/store"
	"skein/manager/volumes"
)

// This file finds a bind of the project in stored specs, which have only its path on the nodes. That is needed where the record of paths
// is missing or outdated: older leaders, "stack deploy" and rollbacks write specs without it.

// existingPath returns the path of the nodes that the stack has for a bind, or "" if the bind is new.
func (s *settler) existingPath(b project.Bind) string {
	// What tasks use counts before the record, so that no deploy switches a running service to other data.
	if deployed := formerBind(s.Services, b, s.past[:1]); s.couldBe(b, deployed) {
		return deployed.Source
	}
	if recorded := s.record.OnNodes[path.Clean(b.Path)]; recorded != "" {
		return recorded
	}
	if former := formerBind(s.Services, b, s.past); s.couldBe(b, former) {
		return former.Source
	}
	if bindsPath(s.past[0], b.Source) {
		return b.Source
	}
	return s.pathAtOtherTarget(b)
}

// couldBe reports whether a mount may have been made of b, in this checkout or another.
func (s *settler) couldBe(b project.Bind, was mount.Mount) bool {
	switch {
	case was.Source == b.Source:
		return true
	case was.Source == "", s.isOfOtherFolder(b, was.Source):
		return false
	case review.IsWholeProject(b):
		return s.seeded[b.Path] || s.isFolderOfOtherCheckout(b, was.Source)
	}
	return endsAlike(b, was)
}

func (s *settler) isFolderOfOtherCheckout(b project.Bind, onNodes string) bool {
	checkout := directoryOf(path.Clean(b.Path), b.Source)
	return checkout != "" && !project.Within(onNodes, checkout) && volumes.Open(s.tx, nil).IsFolder(onNodes)
}

// hasFollowedCheckouts reports whether an earlier release has switched a bind from one checkout to another. Scripts that deploy each
// release from a new clone on the server rely on that.
func (s *settler) hasFollowedCheckouts(b project.Bind) bool {
	deployed := formerBind(s.Services, b, s.past[:1]).Source
	return deployed != "" && slices.ContainsFunc(s.past[1:], func(rev ledger.Revision) bool {
		earlier := formerBind(s.Services, b, []ledger.Revision{rev}).Source
		return earlier != "" && !project.Within(earlier, deployed)
	})
}

// pathAtOtherTarget returns the folder that a service with b has at a target which it now gives up, if that ends like b.
func (s *settler) pathAtOtherTarget(b project.Bind) string {
	for _, svc := range s.Services {
		if !slices.ContainsFunc(ledger.BindsOf(&svc.Spec), ledger.SourceIs(b.Source)) {
			continue
		}
		for _, was := range ledger.BindsOf(s.past[0].Services[svc.Spec.Name].Spec) {
			keepsTarget := slices.ContainsFunc(svc.Spec.TaskTemplate.ContainerSpec.Mounts, func(m mount.Mount) bool { return m.Target == was.Target })
			if !keepsTarget && endsAlike(b, was) && s.isFolderOfOtherCheckout(b, was.Source) && !s.isOfOtherFolder(b, was.Source) {
				return was.Source
			}
		}
	}
	return ""
}

// pastRevisions returns the stack as it is, and then its kept revisions, the newest first.
func pastRevisions(tx store.ReadTx, stack string) []ledger.Revision {
	past := []ledger.Revision{ledger.Capture(tx, stack)}
	for _, rec := range ledger.History(tx, stack) {
		past = append(past, ledger.Revisions.Get(tx, rec.ID).Value)
	}
	return past
}

// formerBind returns the bind that the stack has in the place of b, or the last writable one that it had; without a Source if there is none.
// That is another path when the project is deployed from another directory, as from a laptop after CI.
func formerBind(services []project.Service, b project.Bind, past []ledger.Revision) (former mount.Mount) {
	for age, rev := range past {
		for _, name := range ledger.SortedKeys(rev.Services) {
			for _, was := range ledger.BindsOf(rev.Services[name].Spec) {
				was.Source = path.Clean(was.Source)
				switch {
				case age > 0 && was.ReadOnly, !takesPlace(services, b, name, was):
				case was.Source == b.Source:
					return was
				case former.Source == "" || former.ReadOnly:
					former = was
				}
			}
		}
		if former.Source != "" {
			break
		}
	}
	return former
}

// takesPlace reports whether the project binds b where a service had another bind.
func takesPlace(services []project.Service, b project.Bind, service string, was mount.Mount) bool {
	named := func(s project.Service) bool { return s.Spec.Name == service }
	renamed := !slices.ContainsFunc(services, named)
	for _, s := range services {
		there := func(m mount.Mount) bool {
			return ledger.SourceIs(b.Source)(m) && path.Clean(m.Target) == path.Clean(was.Target)
		}
		if slices.ContainsFunc(ledger.BindsOf(&s.Spec), there) && (named(s) || renamed && endsAlike(b, was)) {
			return true
		}
	}
	return false
}

// endsAlike reports whether a bind could be b in another directory of the project.
func endsAlike(b project.Bind, was mount.Mount) bool {
	return strings.HasSuffix(was.Source, path.Clean("/"+b.Path))
}
