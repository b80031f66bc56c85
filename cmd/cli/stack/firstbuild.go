// This file decides between image and build for a service that has both, and whose Dockerfile exists. Only the first build is in question.
// If a service that the stack has built began to pull, an unchanged file would ship old code with exit code 0.

package stack

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/client"

	"skein/manager/api/imagecheck"
	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/runtime/shellquote"
)

// imageChoices says, by the key of a service, what becomes of its build.
type imageChoices struct {
	pulled   map[string]bool
	warnings map[string]string // about its pull_policy
	// undecided are the first builds for which the files have no pull_policy. See judgeFirstBuilds.
	undecided []buildableImage
}

// buildableImage is a name of the files that can be built or pulled, with the enabled services that build it.
type buildableImage struct {
	name     string // as the files have it, with a tag
	services []types.ServiceConfig
}

// chooseImages comes before renameImages, since a second stack renames only what it builds.
func (d *Deployment) chooseImages(ctx context.Context, app *appRecord, p *types.Project) imageChoices {
	choices := imageChoices{pulled: map[string]bool{}, warnings: map[string]string{}}

	// A preview runs the code of its branch, and "stack deploy" builds a service with an image only if --build asks for that.
	if d.Preview != nil || !d.ComposeFirst || d.Build == BuildNone || d.Build == BuildMissing {
		return choices
	}

	for _, image := range buildableImages(p) {
		switch {
		case d.ImagesFrom != "": // A promotion does as the other stack has done.
			for _, service := range image.services {
				choices.pulled[service.Name] = asksForPull(service) && slices.Contains(d.release.Pulled, service.Name)
			}
		case slices.ContainsFunc(image.services, asksForPull):
			choices.decide(image, d.reasonToBuild(ctx, app, image))
		}

		isFirstBuild := d.ImagesFrom == "" && !app.hasBuilt(image)
		if isFirstBuild && image.lacksPolicy() {
			choices.undecided = append(choices.undecided, image)
		}
	}
	return choices
}

// buildableImages leaves out the builds without a Dockerfile, which are pullWithoutDockerfile's.
func buildableImages(p *types.Project) (images []buildableImage) {
	for _, service := range sorted(p.Services) {
		if service.Build == nil || service.Image == "" || lacksDockerfile(service.Build) {
			continue
		}

		name := tagged(service.Image)
		at := slices.IndexFunc(images, func(image buildableImage) bool { return image.name == name })
		if at < 0 {
			at = len(images)
			images = append(images, buildableImage{name: name})
		}
		images[at].services = append(images[at].services, service)
	}
	return images
}

// asksForPull is true for always, missing, if_not_present and the policies with a period, such as daily.
func asksForPull(service types.ServiceConfig) bool {
	return service.PullPolicy != "" && !forbidsPull(service.PullPolicy)
}

// lacksPolicy reports whether some service has no pull_policy, and no other one asks for the build.
func (i buildableImage) lacksPolicy() (lacks bool) {
	for _, service := range i.services {
		if forbidsPull(service.PullPolicy) {
			return false
		}
		lacks = lacks || service.PullPolicy == ""
	}
	return lacks
}

// decide pulls an image for which a pull_policy asks, unless there is a reason to build it.
func (c imageChoices) decide(image buildableImage, reasonToBuild string) {
	warning := image.name + " is pulled instead of built. To build it, set pull_policy: build"
	if reasonToBuild != "" {
		warning = image.name + " is built instead of pulled, because " + reasonToBuild
	}

	for _, service := range image.services {
		c.pulled[service.Name] = reasonToBuild == ""
		if asksForPull(service) {
			c.warnings[service.Name] = warning
		}
	}
}

// hasBuilt reports whether the stack's history has a build of one of the image's services, or of its repository under another key.
func (a *appRecord) hasBuilt(image buildableImage) bool {
	for _, service := range image.services {
		_, isInForce := a.deployedFrom.Builds[service.Name] // A leader of 0.16.0 tells only these.
		if len(a.PastBuilds[service.Name]) > 0 || isInForce && !a.Purged {
			return true
		}
	}

	for _, repositories := range a.PastBuilds {
		if slices.Contains(repositories, project.Repository(image.name)) {
			return true
		}
	}
	return false
}

// reasonToBuild says why an image is built although a pull_policy asks for a pull. It returns "" if the image is pulled.
func (d *Deployment) reasonToBuild(ctx context.Context, app *appRecord, image buildableImage) string {
	for _, service := range image.services {
		if !asksForPull(service) {
			return "service " + service.Name + " builds it. To pull it, give both services this pull_policy"
		}
	}

	const builtBefore = "this stack has built it before. To pull it, remove the key build, or pass --no-build"
	if app.hasBuilt(image) {
		return builtBefore
	}

	deployed := d.deployedTags(image)
	for _, tag := range deployed {
		if d.lookUpTag(ctx, tag).isClusterBuild() { // Releases before 0.16.0 have not recorded their builds.
			return builtBefore
		}
	}

	// The name means that build to the whole cluster, so a "pull" would deploy another stack's code, or that of a refused deploy.
	lookup := d.lookUpTag(ctx, image.name)
	if lookup.isClusterBuild() {
		return fmt.Sprintf(`this cluster has built that name. To pull it, run "skein image rm --cluster %s" first`, shellquote.Word(image.name))
	}

	// Like docker compose, build what cannot be pulled. But all later deploys would build too, so neither a mistyped tag of a release
	// that runs nor an outage of a vendor's registry may lead to that. A name without a slash is hardly a vendor's.
	cause, text := lookup.failure()
	isAbsent := cause == imagecheck.NotFound || cause == imagecheck.AccessDenied
	followsRegistry := slices.ContainsFunc(deployed, func(tag string) bool { return project.Repository(tag) == project.Repository(image.name) })
	if cause != "" && !followsRegistry && (isAbsent || !strings.Contains(image.name, "/")) {
		return "its registry does not serve it: " + printable.Line(text)
	}
	return ""
}

// deployedTags returns the images that the services of a buildable image run now, without digests.
func (d *Deployment) deployedTags(image buildableImage) (tags []string) {
	for _, service := range image.services {
		container := d.Before()[d.Name+"_"+service.Name].Spec.TaskTemplate.ContainerSpec
		if container != nil {
			tag, _, _ := strings.Cut(container.Image, "@")
			tags = append(tags, tagged(tag))
		}
	}
	return tags
}

// lookUpTag shares its result with Project, which pins the digest of this same lookup.
func (d *Deployment) lookUpTag(ctx context.Context, tag string) (lookup imageLookup) {
	lookup.found, lookup.err = d.DistributionInspect(ctx, tag, client.DistributionInspectOptions{EncodedRegistryAuth: d.loginFor(tag)})
	return lookup
}

// loginFor returns the user's login to an image's registry, if the deploy sends logins. Project reports why one cannot be read.
func (d *Deployment) loginFor(image string) (login string) {
	if d.RegistryAuth {
		login, _ = command.RetrieveAuthTokenFromImage(d.cli.ConfigFile(), image)
	}
	return login
}

func (l imageLookup) isClusterBuild() bool {
	return l.err == nil && l.found.Descriptor.Annotations[project.AnnotationClusterImage] == project.ClusterImageBuilt
}

// failure returns why the registry has not served a tag. The cause is "" if it has, or was not asked.
func (l imageLookup) failure() (cause imagecheck.Cause, text string) {
	if l.err != nil {
		return imagecheck.CauseOf(l.err), l.err.Error()
	}

	annotations := l.found.Descriptor.Annotations
	return imagecheck.Cause(annotations[imagecheck.AnnotationCause]), annotations[imagecheck.AnnotationError]
}

// dropPulledBuilds carries out what chooseImages has decided.
func (s *Stack) dropPulledBuilds() {
	for key := range sorted(s.builds) {
		if s.imageChoices.pulled[key] {
			delete(s.builds, key)
		}
		if warning := s.imageChoices.warnings[key]; warning != "" {
			s.warn(warning, "services", key, "pull_policy")
		}
	}
}
