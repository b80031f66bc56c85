// This file records which stacks own an image, and finds them by any name that a node would accept for it.

package images

import (
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/opencontainers/go-digest"

	"skein/manager/api"
	"skein/manager/api/imageowner"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// imageID matches what a node takes for an image's ID, or for its beginning, unless it has an image of that name.
var imageID = regexp.MustCompile(`^(sha256:)?[0-9a-f]{1,64}$`)

// Claim makes a stack an owner of what it has built on a node. An image that was there before and belongs to no stack stays open.
func Claim(tx store.WriteTx, build imageowner.Build, node string, now time.Time) error {
	if digest.Digest(build.Digest).Validate() != nil || len(build.Names) == 0 {
		return errkind.Invalid("a build of stack %.200s needs a digest and a name", build.Stack)
	}

	doc := records.Get(tx, build.Digest)
	image := doc.Value
	if doc.Version == 0 {
		image = record{Node: node, Built: !build.Existed}
	}

	for _, name := range build.Names {
		full, err := fullName(name)
		if err != nil {
			return err
		}
		image.addName(full, now)
	}

	if len(image.Stacks) > 0 || image.isBuildOf(build.Names) {
		image.Stacks = union(image.Stacks, build.Stack)
		image.Aliases = build.Aliases
	}

	tx.Add(records.Put(build.Digest, image))
	return nil
}

// isBuildOf reports whether an image was first built in the repository of one of the names. It is then no base image, but the
// result of this build or of an earlier run of it.
func (r record) isBuildOf(names []string) bool {
	return r.Built && slices.ContainsFunc(names, func(name string) bool { return parseName(name).repository == r.repository() })
}

// repositories returns those of all names that an image has had, in their short form.
func (r record) repositories() (list []string) {
	for _, name := range r.Names {
		list = union(list, familiar(parseName(name).repository))
	}
	return list
}

// Owners says whose the images are, which are named as in a spec.
func Owners(tx store.ReadTx, images []string) imageowner.Response {
	response := imageowner.Response{Images: map[string]imageowner.Ownership{}}
	index := readOwnerIndex(tx)

	for _, image := range images {
		ownership, isOpen := index.find(image)
		if !isOpen {
			ownership.UsedBy = index.usersOf(ownership)
			response.Images[image] = ownership
		}
	}
	return response
}

// ownerIndex has the records of one view of the store.
type ownerIndex struct {
	tx store.ReadTx
	// byDigest also has the aliases of images. The ownership of an open image has no stacks.
	byDigest map[string]imageowner.Ownership
	// byRepository has the owners of all builds in a repository, by its short name.
	byRepository map[string]imageowner.Ownership
}

func readOwnerIndex(tx store.ReadTx) ownerIndex {
	index := ownerIndex{tx: tx, byDigest: map[string]imageowner.Ownership{}, byRepository: map[string]imageowner.Ownership{}}

	for _, doc := range records.List(tx, "") {
		if len(doc.Value.Stacks) == 0 {
			index.byDigest[doc.Name] = imageowner.Ownership{}
			continue
		}

		ownership := imageowner.Ownership{Stacks: doc.Value.Stacks, Repositories: doc.Value.repositories()}
		index.byDigest[doc.Name] = ownership

		// An alias never replaces a record: a platform of a stack's build may be an open image by itself.
		for _, alias := range doc.Value.Aliases {
			if _, isKnown := index.byDigest[alias]; !isKnown {
				index.byDigest[alias] = ownership
			}
		}
		for _, repository := range ownership.Repositories {
			stacks := union(index.byRepository[repository].Stacks, ownership.Stacks...)
			index.byRepository[repository] = imageowner.Ownership{Stacks: stacks, Repositories: []string{repository}}
		}
	}
	return index
}

// find resolves an image as Admit and the nodes would.
func (x ownerIndex) find(image string) (ownership imageowner.Ownership, isOpen bool) {
	pinned, _ := PinToName(x.tx, image)
	name := parseName(pinned)
	ownership, isRecorded := x.byDigest[name.digest]

	switch {
	case imageID.MatchString(pinned) && !isRecorded:
		return ownership, false // It may be any image of any node.
	case name.digest == "":
		// The tag is resolved later, and a node may then have any build of the repository under it.
		ownership = x.byRepository[familiar(name.repository)]
	}
	return ownership, len(ownership.Stacks) == 0
}

// usersOf lists the stacks whose services have an image of the same owner and repository. It goes by the records of their images, since
// a spec may write any repository before a digest.
func (x ownerIndex) usersOf(wanted imageowner.Ownership) (stacks []string) {
	if len(wanted.Stacks) == 0 {
		return nil
	}

	for _, svc := range x.tx.Services() {
		for _, image := range api.ImagesOf(svc.Spec) {
			used, _ := x.find(image)
			if overlap(used.Stacks, wanted.Stacks) && overlap(used.Repositories, wanted.Repositories) {
				stacks = union(stacks, svc.Spec.Labels[api.StackLabel])
			}
		}
	}
	return stacks
}

// union returns a sorted list without duplicates, and leaves its arguments as they are.
func union(list []string, more ...string) []string {
	all := slices.Concat(list, more)
	slices.SortFunc(all, strings.Compare)
	return slices.Compact(all)
}

func overlap(a, b []string) bool {
	return slices.ContainsFunc(a, func(s string) bool { return slices.Contains(b, s) })
}
