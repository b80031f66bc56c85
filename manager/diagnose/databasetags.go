// This file finds databases that deploys keep on an older image than their tag has now.

package diagnose

import (
	"net/url"
	"strings"
	"time"

	"github.com/moby/moby/api/types/registry"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/imagecheck"
	"skein/manager/api/project"
	"skein/manager/api/volume"
)

const (
	// labelWrittenImage has a service's image as the Compose file spells it.
	labelWrittenImage = "com.docker.stack.image"

	// tagWait is short, because the advice can wait for the next run.
	tagWait = 5 * time.Second
)

func (e *examination) checkDatabaseTags() []Finding {
	return each(where(e.services, keepsItsDigest), e.checkDatabaseTag)
}

// keepsItsDigest reports whether a service is a database that deploys leave on the digest which its tag once had.
func keepsItsDigest(s swarm.Service) bool {
	container := s.Spec.TaskTemplate.ContainerSpec
	if container == nil || !project.ReadAsCompose(s.Spec.Labels) {
		return false
	}

	followsTag := strings.Contains(container.Image, "@") && !strings.Contains(s.Spec.Labels[labelWrittenImage], "@")
	return followsTag && volume.IsDatabaseWithData(container)
}

func (e *examination) checkDatabaseTag(s swarm.Service) []Finding {
	tag, deployed, _ := strings.Cut(s.Spec.TaskTemplate.ContainerSpec.Image, "@")
	path := url.URL{Path: "/distribution/" + tag + "/json"}

	var newest registry.DistributionInspect
	if err := e.src.get(e.ctx, tagWait, path.EscapedPath(), &newest); err != nil {
		return nil
	}

	// The daemon also answers with the cluster's own image, or with a substitute while the registry fails.
	annotations := newest.Descriptor.Annotations
	isFromRegistry := annotations[project.AnnotationClusterImage] == "" && annotations[imagecheck.AnnotationCause] == ""
	if !isFromRegistry || newest.Descriptor.Digest.String() == deployed {
		return nil
	}

	fix := run("skein deploy --resolve-image always {}", s.Spec.Labels[stackLabel]).
		WithNote("Run it in the project's folder, after a backup. It restarts the database.")
	return about("service "+s.Spec.Name, advice("database-image", fix, "the tag %s has a newer image, which may have security fixes", tag))
}
