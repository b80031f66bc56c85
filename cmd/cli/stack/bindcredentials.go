// This file leaves credential files out of the folders that are uploaded.

package stack

import (
	"context"
	"fmt"
	"io"
	"path"
	"path/filepath"
	"slices"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/runtime/packed"
)

// findBoundCredentials fills in the credentials of each bound folder of the project.
func (s *Stack) findBoundCredentials(ctx context.Context) {
	for source, bound := range s.bound {
		mayBeUploaded := bound.relative || s.decided[source] == project.BindFiles
		if !mayBeUploaded || s.decided[source] == project.BindNode {
			continue
		}

		// The bind of a file finds that file as ".". To take a file from the tasks would restart them, and the app may load it.
		// All of .git is left out as clutter.
		candidates := s.findCandidates(source, func(name string) bool {
			return name != "." && !isInGitFolder(name) && !s.wasUploadedWith(source, name)
		})
		bound.credentials, bound.unjudged = s.credentialsAmong(ctx, source, candidates)

		// A folder that has nothing else is bound for the sake of these files.
		isUnwanted := s.skipUnwanted(source)
		if _, lacks := lookAt(source, func(name string) bool { return isUnwanted(name) || bound.unjudged[name] != nil }); lacks != "" {
			bound.credentials = nil
			bound.unjudged = nil
		}

		if len(bound.credentials) > 0 && s.isDeployedAsItIs(ctx, source) {
			bound.credentials = nil
		}
	}
}

// isDeployedAsItIs reports whether the tasks have a large folder as an image that has its credential files too. To take those out would
// restart the tasks in a deploy that changes nothing. No spec says which files an image has, so the folder is hashed with them.
func (s *Stack) isDeployedAsItIs(ctx context.Context, source string) bool {
	deployed := s.deployedImages(source)
	if len(deployed) == 0 {
		return false
	}

	// The upload reports what cannot be read.
	files, err := listFiles(source, s.skipClutter(source))
	if err != nil {
		return false
	}
	layer, err := packedPath{listing: files, inProject: s.projectPath(source)}.write(ctx, io.Discard)
	return err == nil && slices.Equal(deployed, []string{packed.ImageOf(s.Name, layer).Name()})
}

// skipCredentials leaves out the credential files of a bound folder.
func (s *Stack) skipCredentials(source string) skipFunc {
	return func(name string) bool { return slices.Contains(s.bound[source].credentials, name) }
}

// skipUnwanted leaves out both clutter and credential files.
func (s *Stack) skipUnwanted(source string) skipFunc {
	skipsClutter := s.skipClutter(source)
	isCredential := s.skipCredentials(source)
	return func(name string) bool { return skipsClutter(name) || isCredential(name) }
}

// wasUploadedWith reports whether a deployed service has a file as a part of a bound folder.
func (s *Stack) wasUploadedWith(folder, name string) bool {
	return slices.ContainsFunc(s.bound[folder].uses, func(use bindUse) bool {
		target := path.Join(use.target, name)
		deployed := s.before[s.Name+"_"+use.service]
		return hasSecretAt(deployed.Spec, target) && !s.mountsByItself(use.service, target)
	})
}

// mountsByItself reports whether the files give a service a bind or a secret of its own at a path.
func (s *Stack) mountsByItself(service, target string) bool {
	isAtTarget := func(use bindUse) bool { return use.service == service && use.target == target }
	for _, bound := range s.bound {
		if slices.ContainsFunc(bound.uses, isAtTarget) {
			return true
		}
	}
	return hasSecretAt(orZero(s.Services[service]), target)
}

func hasSecretAt(spec swarm.ServiceSpec, target string) bool {
	return slices.ContainsFunc(orZero(spec.TaskTemplate.ContainerSpec).Secrets, func(ref *swarm.SecretReference) bool {
		return orZero(ref.File).Name == target
	})
}

// noteLeftOutCredentials tells the plan about each credential file that a service would miss in an uploaded folder.
// For any other folder, it does not matter what Git says.
func (d *Deployment) noteLeftOutCredentials(b project.Bind) {
	s := d.stack
	if !b.HasFiles() {
		return
	}

	bound := s.bound[b.Source]
	for name, failure := range sorted(bound.unjudged) {
		s.git.miss(failure, "%s would be uploaded with its folder, tracked or not", s.projectPath(filepath.Join(b.Source, name)))
	}

	for _, name := range bound.credentials {
		i := slices.IndexFunc(bound.uses, func(use bindUse) bool { return !s.mountsByItself(use.service, path.Join(use.target, name)) })
		if i < 0 {
			continue
		}

		file := s.projectPath(filepath.Join(b.Source, name))
		reason := "has credentials"
		if kindByName(name) == dumpFile {
			reason = "may be a database dump"
		}
		text := fmt.Sprintf(`%s %s, so it is not uploaded with its folder. If %s reads that file, bind it by itself: "%[1]s:%[4]s:ro"`,
			file, reason, bound.uses[i].service, path.Join(bound.uses[i].target, name))
		if d.shows(text) {
			s.notices = append(s.notices, project.PlanNotice{Severity: project.Informs, Text: text})
		}
	}
}
