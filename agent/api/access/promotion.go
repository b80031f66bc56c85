package access

import (
	"slices"
	"strings"

	"skein/manager/api/project"
	"skein/runtime/errkind"
)

// askForRelease passes on the request of a user with any grant for an image. Only the leader knows which images a stack has built, so it
// checks that the grants are the right ones.
func askForRelease(q *request) error {
	isForImage := func(grant string) bool {
		return strings.HasPrefix(grant, "image:") || strings.HasPrefix(grant, "image-ro:")
	}
	if q.user.MayDeploy(q.route.Ref) || slices.ContainsFunc(q.user.Grants, isForImage) {
		return q.needDeployer("take the images of another stack")
	}
	return q.denied("take the images of stack %.200s: that needs the role deploy:%.200s, or the grant image-ro:NAME for each image that it has built",
		q.route.Ref, q.route.Ref)
}

// checkPromotedNames allows a promotion only the names that the user could give to builds.
func (q *request) checkPromotedNames(promotion *project.Promotion) error {
	if promotion == nil {
		return nil
	}

	var names []string
	for _, build := range promotion.Builds {
		names = append(names, build.Names...)
	}
	if len(names) > project.MaxObjects {
		return errkind.Invalid("the stack has more than %d names for its images: split it", project.MaxObjects)
	}

	for _, name := range names {
		if err := q.checkImage(q.route.Ref, name, "image", "name the"); err != nil {
			return err
		}
	}
	return nil
}
