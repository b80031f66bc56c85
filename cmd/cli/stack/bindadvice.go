// This file says how to deliver a bind that is not uploaded. Only the client can try a cure before it names it.

package stack

import (
	"fmt"
	"path/filepath"
	"strings"

	"skein/manager/api/project"
)

// adviseOnBinds adds a cure to the cause of each bind that is in doubt.
func (s *Stack) adviseOnBinds(binds []project.Bind) {
	for i, b := range binds {
		if !b.Outcome().Is(project.BindEmpty, project.BindInDoubt) {
			continue
		}
		if advice := s.bindAdvice(b, binds); advice != "" {
			binds[i].Why += ". " + advice
		}
	}
}

func (s *Stack) bindAdvice(b project.Bind, all []project.Bind) string {
	failure := s.bound[b.Source].seedsFailure
	isOversized := isPastLimits(failure)
	if failure != nil && !isOversized {
		return "" // What cannot be read needs a repair, and no other kind of bind.
	}
	if advice := s.contextAdvice(b.Source); advice != "" && b.Relative {
		if isOversized {
			return "" // failSeeds has given this advice.
		}
		return advice
	}

	relative := b
	relative.Relative = true
	isFolder, lacks := lookAt(b.Source, skipNothing)
	if !b.Relative && !isFolder && s.wouldUpload(relative, all) {
		advice := "If the node lacks the file, write " + b.Path + " to upload it"
		if len(s.bound[b.Source].writable) == 0 {
			// Nodes do not report read-only binds, so the leader will never know this one to be empty.
			advice += `, and set that to "files" under x-skein.binds`
		}
		return advice
	}

	decided := b
	decided.ForceUpload()
	isUploadable := s.wouldUpload(decided, all)
	if s.isTextOutsideGit(b.Source, all) {
		return s.adviceOutsideGit(b.Source, isUploadable)
	}

	// The gate advises :ro for a new folder that is too large for seeds.
	needsOnlyReadOnly := isOversized && len(s.deployedMounts(b.Source)) == 0 && s.writerOf(b.Source) == ""

	var cures []string
	if isUploadable && !needsOnlyReadOnly {
		cures = append(cures, `To upload it read-only, set it to "files" under x-skein.binds`)
	}
	isNewFile := !isFolder && lacks == "" && len(s.deployedMounts(b.Source)) == 0
	if isNewFile { // The leader goes on to advise "node", and cannot tell that this is a file.
		cures = append(cures, `For "node", copy the file to the node first`)
	}
	return strings.Join(cures, ". ")
}

// wouldUpload reports whether a changed bind would be uploaded beside the others.
func (s *Stack) wouldUpload(b project.Bind, all []project.Bind) bool {
	room := roomAfter(all)
	mounted := map[string]int{}
	for _, other := range all {
		for _, key := range s.bound[other.Source].services {
			mounted[key] += len(other.Files)
		}
	}

	s.examine(&b, &room, mounted)
	return b.HasFiles()
}

// contextAdvice is "" unless a folder is the build context of every service that binds it. Such a bind is usually meant for development.
func (s *Stack) contextAdvice(source string) string {
	uses := s.bound[source].uses
	for _, use := range uses {
		if b, isBuilt := s.builds[use.service]; !isBuilt || filepath.Clean(b.Context) != source {
			return ""
		}
	}
	return fmt.Sprintf(`It is the build context, so drop the bind, except for folders that tasks write to: a line such as "COPY . %s" puts the files into the image`,
		uses[0].target)
}
