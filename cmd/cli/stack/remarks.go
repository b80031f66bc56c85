package stack

import (
	"crypto/sha256"
	"fmt"
	"io"
	"slices"

	"skein/cmd/cli/stackfile"
)

// This file keeps a deploy from repeating what the last one has said about the files. It compares the remarks and not the files, because a
// remark on one key may be caused by another key, by an included file, or by a missing Dockerfile.

// isNewRemark notes a warning or an ignored key for the stack's record, and reports whether the last deploy lacked it.
func (d *Deployment) isNewRemark(text string) bool {
	digest := fmt.Sprintf("%.8x", sha256.Sum256([]byte(text))) // A text may have the value of a variable.
	if !slices.Contains(d.remarks, digest) {
		d.remarks = append(d.remarks, digest)
	}
	return !slices.Contains(d.lastRemarks, digest)
}

// shows is isNewRemark for a remark that --verbose repeats.
func (d *Deployment) shows(text string) bool {
	isNew := d.isNewRemark(text)
	return isNew || d.Verbose
}

// shownOf is shows for several notes.
func (d *Deployment) shownOf(notes []stackfile.Note) (shown []stackfile.Note) {
	for _, note := range notes {
		if d.shows(note.Text()) {
			shown = append(shown, note)
		}
	}
	return shown
}

// printLoaderWarnings repeats them all if the files cannot be read, since a blank variable may be the cause.
func (d *Deployment) printLoaderWarnings(w io.Writer, hasFailed bool) {
	if d.LoaderWarnings == nil {
		return
	}

	for _, line := range d.LoaderWarnings() {
		if d.shows(line) || hasFailed {
			fmt.Fprintln(w, line)
		}
	}
}

// deployedRemarks returns those that hold for the stack as it runs.
func (a *appRecord) deployedRemarks() []string {
	if len(a.services) == 0 || a.deployedFrom.Outdated {
		return nil
	}
	return a.deployedFrom.Remarks
}

// recordRemarks must come after the last remark.
func (d *Deployment) recordRemarks() {
	if d.stack.source != nil {
		d.stack.source.Remarks = slices.Sorted(slices.Values(d.remarks))
	}
}
