package access

import (
	"skein/manager/api/project"
	"skein/runtime/errkind"
)

// askForRelease lets any deployer ask. Only the leader knows which images a stack has built, so it checks the role or the grants itself.
func askForRelease(q *request) error { return q.needDeployer("take the images of another stack") }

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
