// This file keeps the images that a stack has built from the deployers of other stacks.

package access

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/imageowner"
	"skein/runtime/errkind"
	"skein/runtime/shellquote"
)

// checkImagesOf allows the images that new specs run and mount. Stored specs need no such check, so it never blocks a rollback.
func (q *request) checkImagesOf(stack string, specs ...*swarm.ServiceSpec) error {
	var images []string
	for _, spec := range specs {
		images = append(images, api.ImagesOf(spec)...)
	}
	images = slices.DeleteFunc(images, func(image string) bool { return image == "" }) // The leader refuses that.
	slices.Sort(images)
	images = slices.Compact(images)

	for _, image := range images {
		// A template, for example, could expand to any image.
		if _, err := reference.ParseAnyReference(image); err != nil {
			return errkind.Invalid("image %.200q: %v: write [HOST[:PORT]/]NAME[:TAG][@DIGEST] in lower case", image, err)
		}
	}

	owned, err := q.ownersOf(images...)
	if err != nil {
		return err
	}
	for _, image := range images {
		ownership, isOwned := owned[image]
		if !isOwned || ownership.IsOpenTo(q.user) || slices.Contains(ownership.UsedBy, stack) {
			continue
		}
		if len(ownership.Stacks) > 0 || !q.isDeployedIn(stack, image) {
			return q.refuseImage("run or mount", image, ownership)
		}
	}
	return nil
}

// isDeployedIn reports whether a service of a stack has an image in exactly this spelling.
func (q *request) isDeployedIn(stack, image string) bool {
	stored, err := q.storedStack(stack, "")
	return err == nil && slices.ContainsFunc(stored.Specs, func(spec swarm.ServiceSpec) bool { return slices.Contains(api.ImagesOf(&spec), image) })
}

// askAboutImage allows a lookup of an image. One by digest tells of the image's ports and volumes, so the user must be able to run it.
func askAboutImage(q *request) error {
	if err := q.needDeployer("ask registries"); err != nil {
		return err
	}
	return q.checkDigest("inspect", q.route.Ref)
}

// MayReadDigest returns an error if a base is pinned to the image of another stack. Its name says nothing then: the node finds content by digest.
func (b *Builds) MayReadDigest(ctx context.Context, image string) error {
	q := &request{Cluster: b.cluster, ctx: ctx, user: b.user}
	return q.checkDigest("build on", image)
}

// checkDigest allows an image that has no digest, and one that the user could run in some stack.
func (q *request) checkDigest(verb, image string) error {
	if !strings.Contains(image, "@") {
		return nil
	}

	owned, err := q.ownersOf(image)
	if err != nil {
		return err
	}

	ownership, isOwned := owned[image]
	if !isOwned || ownership.IsOpenTo(q.user) || slices.ContainsFunc(ownership.UsedBy, q.user.MayDeploy) {
		return nil
	}
	return q.refuseImage(verb, image, ownership)
}

// ownersOf asks the leader once for all images, and leaves out those that are open to everybody.
func (q *request) ownersOf(images ...string) (map[string]imageowner.Ownership, error) {
	if len(images) == 0 {
		return nil, nil
	}

	body, err := json.Marshal(images)
	if err != nil {
		return nil, err
	}
	reply, err := q.Features.Read(q.ctx, &api.FeatureRequest{Route: imageowner.RouteLookUp, Body: body})
	if err != nil {
		return nil, err
	}

	var response imageowner.Response
	err = json.Unmarshal(reply.Json, &response)
	return response.Images, err
}

func (q *request) refuseImage(verb, image string, ownership imageowner.Ownership) error {
	if len(ownership.Repositories) == 0 {
		return q.denied("%s image %.200s: that reads as an image ID, which could be of any stack's image; write the image's name with its tag", verb, image)
	}

	repository := ownership.Repositories[0]
	if named, err := reference.ParseNormalizedNamed(image); err == nil {
		image = reference.FamiliarString(named)
		if slices.Contains(ownership.Repositories, reference.FamiliarName(named)) {
			repository = reference.FamiliarName(named)
		}
	}
	return q.denied("%s image %.200s: another stack has built it; an admin allows it with: skein user update %s --grant-add %s",
		verb, image, shellquote.Word(q.user.Name), shellquote.Word("image-ro:"+repository))
}
