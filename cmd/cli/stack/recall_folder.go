// This file translates between the paths of a stack's record, which count from its first Compose file, and those of this machine's root.

package stack

import (
	"cmp"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"skein/manager/api/project"
)

// lastInputs are those of a stack's last deploy, with paths that count from the root.
type lastInputs struct {
	project.Inputs
	// isInPlace is set if the root has the recorded folder. A copy of only that folder has not.
	isInPlace bool
	// isOfOtherApp is set if the working directory belongs to another Compose file than the recorded folder.
	isOfOtherApp bool
}

// lastInputs looks for the recorded folder under the root. Otherwise the folder of this deploy takes its place.
func (r projectRoot) lastInputs(deployed project.Source, typedFiles []string) lastInputs {
	last := lastInputs{Inputs: deployed.Inputs}
	folder := last.Folder.Path

	_, err := r.locate(path.Join(folder, firstFileOf(deployed)))
	last.isInPlace = err == nil || r.isCheckout && last.Folder.InCheckout
	last.isOfOtherApp = last.isInPlace && r.nearest != "" && !isInFolder(r.nearest, filepath.Join(r.dir, folder))

	if last.isOfOtherApp {
		last.ReadEnvFiles = nil // That app's .env is another file, and so is new to the stack.
	}
	if last.isOfOtherApp || !last.isInPlace {
		folder = r.folderOf(typedFiles)
	}

	last.Inputs = respell(last.Inputs, func(name string) string { return path.Join(folder, name) })
	return last
}

// firstFileOf returns "." if the first Compose file was not in the recorded folder.
func firstFileOf(deployed project.Source) string {
	if len(deployed.Files) == 0 || slices.Index(deployed.Inputs.Files, project.Unrepeatable) == 0 {
		return "."
	}
	return deployed.Files[0].Name
}

// folderOf returns the folder of the first Compose file. If the project does not have that file, it is where a default file would be.
func (r projectRoot) folderOf(files []string) string {
	if len(files) > 0 && files[0] != "-" {
		if name, isInside := r.name(files[0]); isInside {
			return path.Dir(name)
		}
	}

	folder, _ := r.name(cmp.Or(r.nearest, r.here)) // Both are inside.
	return folder
}

// recordedFolder returns what the record says about the folder of this deploy.
func (r projectRoot) recordedFolder(folder string, last lastInputs) project.Folder {
	if r.isCheckout {
		return project.Folder{Path: folder, InCheckout: true}
	}
	if last.isInPlace {
		return project.Folder{Path: folder, InCheckout: last.Folder.InCheckout}
	}

	// A copy does not know where the top is, and must not spoil the record for those who do.
	isPartOfRecorded := folder == "." || strings.HasSuffix(last.Folder.Path, "/"+folder)
	if last.Folder.InCheckout || isPartOfRecorded {
		return last.Folder
	}
	return project.Folder{Path: folder}
}

// seenFrom takes a folder and a path that both count from the root.
func seenFrom(folder, name string) string {
	relative, _ := filepath.Rel(filepath.FromSlash(folder), filepath.FromSlash(name)) // It fails only for a folder outside the root.
	return filepath.ToSlash(relative)
}

func respell(inputs project.Inputs, spell func(string) string) project.Inputs {
	for _, list := range []*[]string{&inputs.Files, &inputs.EnvFiles, &inputs.ReadEnvFiles} {
		*list = slices.Clone(*list)
		for i, name := range *list {
			if !isUnrepeatable(name) {
				(*list)[i] = spell(name)
			}
		}
	}
	return inputs
}
