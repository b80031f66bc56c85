// This file compares the bound files of a promotion with those that the other stack has deployed.

package review

import (
	"slices"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/store"
	"skein/runtime/packed"
)

// upload is one content of a bound file, or of a whole bound path that is an image.
type upload struct {
	bind, name string
	content    string // or the name of the image
}

// hasFailedUpload reports whether the project has a bound file as a failed deploy of a stack had it, and the good one had not.
func (c *Change) hasFailedUpload(stack, goodID, failedID string) bool {
	good := uploadsOf(c.Cluster, goodID)
	failed := uploadsOf(c.Cluster, failedID)

	// A bind that the failed deploy has added may be an old one of production, with files that nobody has edited.
	isBoundInGood := map[string]bool{}
	for u := range good {
		isBoundInGood[u.bind] = true
	}

	for _, b := range c.Project.Binds {
		for _, u := range uploadsFor(stack, b) {
			if isBoundInGood[b.Path] && failed[u] && !good[u] {
				return true
			}
		}
	}
	return false
}

// uploadsFor returns what a deploy of a stack would store for a bind.
func uploadsFor(stack string, b project.Bind) (uploads []upload) {
	if b.Packed != nil {
		return []upload{{bind: b.Path, content: packed.ImageOf(stack, b.Packed.Layer).Name()}}
	}

	for _, f := range slices.Concat(b.Files, b.Seeds) {
		name := b.Path
		if f.Name != "" {
			name += "/" + f.Name
		}
		uploads = append(uploads, upload{bind: b.Path, name: name, content: string(f.Content)})
	}
	return uploads
}

// uploadsOf returns what the services of a kept revision have in the place of binds.
func uploadsOf(tx store.ReadTx, id string) map[upload]bool {
	revision := ledger.Revisions.Get(tx, id).Value
	uploads := map[upload]bool{}

	for _, spec := range revision.AllSpecs() {
		if spec.TaskTemplate.ContainerSpec == nil {
			continue
		}
		for _, m := range spec.TaskTemplate.ContainerSpec.Mounts {
			if bind := packed.PathOf(m); bind != "" {
				uploads[upload{bind: bind, content: m.Source}] = true
			}
		}
	}

	used := map[string]bool{}
	revision.MarkData(used)
	for secretID := range used {
		secret := tx.Dependency(secretID)
		if secret == nil {
			continue
		}

		spec := ledger.SpecOf(secret)
		file := upload{bind: spec.Labels[project.LabelBind], name: spec.Labels[project.LabelFile]}
		if file.name == "" {
			continue
		}
		if spec.Templating == nil { // A secret cannot be empty, so a template stands for an empty file.
			file.content = string(secret.Data)
		}
		uploads[file] = true
	}
	return uploads
}
