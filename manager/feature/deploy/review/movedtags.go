package review

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/images"
)

// movedTagRisks finds the tags such as "latest" that would bring any new version to a service's data, although nobody has said that it
// should follow them. Keeping the old image unasked would be no safer: the service might meet the schema of a hook whose tag has moved.
func (c *Change) movedTagRisks() (risks []project.Risk) {
	moved := map[string][]string{} // the services, by their new image with its digest
	for _, name := range ledger.SortedKeys(c.Target.Services) {
		before, after := c.Before.Services[name].Spec, c.Target.Services[name].Spec
		if before != nil && slices.Contains(c.Client.WithoutPullPolicy, name) && ledger.HasMovedTag(before, after) {
			image := after.TaskTemplate.ContainerSpec.Image
			moved[image] = append(moved[image], name)
		}
	}

	for image, services := range moved {
		tagged, digest, _ := strings.Cut(image, "@")
		writer := slices.IndexFunc(services, func(name string) bool { return len(c.Written[name]) > 0 })

		// An image of the cluster is there because somebody has built or loaded it, and no pull_policy would keep it out.
		if writer < 0 || namesVersion(tagged) || images.IsOwn(c.Cluster, digest) {
			continue
		}

		// With the digest in the name, an --allow that is left in a pipeline does not let the next version in.
		_, hex, _ := strings.Cut(digest, ":")
		risks = append(risks, project.Risk{
			Name: fmt.Sprintf("%s@%.12s", tagged, hex),
			Cause: fmt.Sprintf("the tag %s has moved to another image, which may convert the data of %s in %s, and no rollback would undo that",
				tagged, services[writer], c.Written[services[writer]][0]),
			Fix: fmt.Sprintf(`Give %s "pull_policy: missing" to keep the deployed image, or "pull_policy: always" to follow the tag`,
				strings.Join(services, " and ")),
		})
	}
	return risks
}

// namesVersion reports whether the tag of an image has a digit. The port of its registry does not count.
func namesVersion(tagged string) bool {
	_, tag, _ := strings.Cut(path.Base(tagged), ":")
	return strings.ContainsAny(tag, "0123456789")
}
