package stack

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/cli"
	"github.com/opencontainers/go-digest"

	"skein/manager/api/project"
)

// projectRoot is the folder that a repeated path must not leave. It does not depend on any flag.
type projectRoot struct {
	dir        string
	real       string // dir without symbolic links
	isCheckout bool
	here       string // the working directory
	// nearest is the first folder with a default Compose file from here up to dir, or "".
	nearest string
}

// findRoot returns the top of the Git checkout, else the nearest folder with a default Compose file, else the working directory.
func findRoot() projectRoot {
	here, _ := os.Getwd() // Without it, no path is inside the project.
	root := projectRoot{here: filepath.Clean(here)}

	for dir := root.here; ; dir = filepath.Dir(dir) {
		if root.nearest == "" && hasDefaultFile(dir) {
			root.nearest = dir
		}
		if !isMissing(filepath.Join(dir, ".git")) {
			root.dir = dir
			root.isCheckout = true
			break
		}
		if dir == filepath.Dir(dir) {
			root.dir = cmp.Or(root.nearest, root.here)
			break
		}
	}

	root.real, _ = filepath.EvalSymlinks(root.dir)
	return root
}

func hasDefaultFile(dir string) bool {
	return slices.ContainsFunc(cli.DefaultFileNames, func(name string) bool { return !isMissing(filepath.Join(dir, name)) })
}

func isMissing(path string) bool {
	_, err := os.Stat(path)
	return err != nil
}

// name returns a path that lies in the project, as seen from the root. The file itself may be missing, or a link that leads elsewhere.
func (r projectRoot) name(path string) (name string, isInside bool) {
	absolute, _ := filepath.Abs(path) // Without it, Rel fails.
	if name, isInside = pathWithin(r.dir, absolute); isInside {
		return name, true
	}

	// One folder can have several paths, as /tmp has on macOS.
	folder, _ := filepath.EvalSymlinks(filepath.Dir(absolute))
	return pathWithin(r.real, filepath.Join(folder, filepath.Base(absolute)))
}

func pathWithin(dir, path string) (name string, isInside bool) {
	name, err := filepath.Rel(dir, path)
	return filepath.ToSlash(name), err == nil && filepath.IsLocal(name)
}

// repeatable returns what the record keeps of the paths of a flag.
func (r projectRoot) repeatable(typed []string) (names []string) {
	for _, path := range typed {
		name, isInside := r.name(path)
		if _, err := r.locate(name); path == "-" || !isInside || err != nil {
			name = project.Unrepeatable
		}
		names = append(names, name)
	}
	return names
}

// digestOf returns project.Inputs.EnvFilesDigest for the paths of a flag.
func (r projectRoot) digestOf(typed []string) string {
	var names []string
	for _, path := range typed {
		if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
			return ""
		}

		name, isInside := r.name(path)
		if !isInside {
			name = withoutLinks(absolutePath(path))
		}
		names = append(names, name)
	}
	return digest.FromString(strings.Join(names, "\x00")).Encoded()
}

var (
	errOutsideProject = errors.New("is outside the project")
	errNotInCheckout  = errors.New("is missing here")
)

// locate returns the path to open for a recorded name. Somebody else may have recorded it, so it must not lead out of the project.
func (r projectRoot) locate(name string) (string, error) {
	local, err := filepath.Localize(name)
	if err != nil || name == project.Unrepeatable {
		return "", errOutsideProject
	}

	path := filepath.Join(r.dir, local)
	target, err := filepath.EvalSymlinks(path)
	if err != nil {
		return "", errNotInCheckout
	}
	if _, isInside := pathWithin(r.real, target); !isInside {
		return "", errOutsideProject
	}

	return r.shorten(path), nil
}

// shorten spells a path below the working directory as the user would.
func (r projectRoot) shorten(path string) string {
	if short, isBelow := pathWithin(r.here, path); isBelow && short != "-" {
		return filepath.FromSlash(short)
	}
	return path
}
