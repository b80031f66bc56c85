// This file advises on writable folders outside a Git checkout, as from an unpacked archive. They are not uploaded: text can be data too.

package stack

import "skein/manager/api/project"

// isTextOutsideGit reports whether a folder looks like configuration, and only lacks a checkout to be uploaded.
func (s *Stack) isTextOutsideGit(source string, all []project.Bind) bool {
	if !s.bound[source].outsideGit {
		return false
	}

	room := roomAfter(all)
	files, err := room.read(source, s.skipClutter(source))
	return err == nil && looksLikeText(files)
}

// adviceOutsideGit names no path, so that several folders share one notice. isUploadable says that the folder fits as read-only files.
func (s *Stack) adviceOutsideGit(source string, isUploadable bool) string {
	// Neither :ro nor git changes a deployed bind, since the node may have data there by now.
	afterDeploy := "copy the files into the node's folder"
	if isUploadable {
		afterDeploy += `, or set it to "files" under x-skein.binds to upload it read-only`
	}
	if len(s.deployedMounts(source)) > 0 {
		return "It is already deployed, so if tasks lack them, " + afterDeploy
	}

	beforeDeploy := `run "git init" and "git add FOLDER"`
	if isUploadable && s.writerOf(source) == "" {
		beforeDeploy = "add :ro if no task writes there, or else " + beforeDeploy
	}
	return "Before its first deploy, " + beforeDeploy + ". If it is already deployed, " + afterDeploy
}
