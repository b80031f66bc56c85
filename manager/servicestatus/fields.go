package servicestatus

import (
	"strings"

	"github.com/distribution/reference"

	"skein/manager/api/specfields"
	"skein/manager/lineage"
)

// taskFieldsOf takes a stored spec apart.
func taskFieldsOf(specJSON []byte) specfields.Fields {
	spec := lineage.DecodeSpec(specJSON)
	spec.Labels = nil // They hold the versions of secrets, and a rotation is nobody's edit.
	return specfields.Of(spec)
}

// differing returns a change for each entry of the tasks that differs, by names such as "Image" and "Env.PORT". An update can set
// those independently of each other.
func differing(a, b specfields.Fields) map[string]specfields.Change {
	// A restart asks for new tasks, and any later rollout gives it those. Platforms come and go with the image's digest.
	changes := specfields.Diff(a, b).Without(specfields.Service, specfields.Restarts, specfields.Platform)

	byName := map[string]specfields.Change{}
	for _, c := range changes {
		if !meansTheSame(c) {
			byName[c.Kind.Join(c.Name)] = c
			byName[c.Kind.Join(c.OldName)] = c
		}
	}
	return byName
}

func meansTheSame(c specfields.Change) bool {
	mayBeMountedImage := c.Kind == specfields.Mount && c.Option == ".Source" && !strings.HasPrefix(c.New, "/")
	switch {
	case c.Kind == specfields.Image || mayBeMountedImage:
		return isSameImage(c.Old, c.New)
	case c.Kind == specfields.Constraint:
		return strings.ReplaceAll(c.Old, " ", "") == strings.ReplaceAll(c.New, " ", "")
	}
	return c.Action == specfields.Reordered || c.Action == specfields.Respelled
}

// isSameImage takes a tag without a digest for the same image as that tag with any digest. Clients differ in whether they resolve tags.
func isSameImage(a, b string) bool {
	nameA, digestA, _ := strings.Cut(a, "@")
	nameB, digestB, _ := strings.Cut(b, "@")
	sameDigest := digestA == digestB || digestA == "" || digestB == ""
	return sameDigest && fullImageName(nameA) == fullImageName(nameB)
}

func fullImageName(name string) string {
	if parsed, err := reference.ParseNormalizedNamed(name); err == nil {
		return reference.TagNameOnly(parsed).String()
	}
	return name
}
