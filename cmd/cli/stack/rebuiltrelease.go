// This file refuses to build a checkout under the name of a release that a registry has. A vendor's Dockerfile may download the newest
// version, with its migrations, while every list shows the tag that the owner has pinned.

package stack

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"skein/manager/api/imagecheck"
	"skein/manager/api/project"
)

// registryTimeout bounds the wait for registries that the deploy does not need. A firewall may drop the request without a response.
const registryTimeout = 5 * time.Second

// judgeFirstBuilds makes a risk of each first build without a pull_policy whose tag its registry has.
func (d *Deployment) judgeFirstBuilds() {
	var images []buildableImage
	var names []string
	for _, image := range d.stack.imageChoices.undecided {
		// People's own CI pushes "latest", so refusing that would stop each new staging stack.
		if strings.Contains(image.name, "/") && !strings.HasSuffix(image.name, ":latest") {
			images = append(images, image)
			names = append(append(names, image.name), d.deployedTags(image)...)
		}
	}

	lookups := d.askRegistries(names)
	mayBeBuild := func(tag string) bool {
		lookup, hasResponded := lookups[tag]
		return !hasResponded || lookup.isClusterBuild()
	}

	for _, image := range images {
		// Releases before 0.16.0 have not recorded their builds, but the cluster knows the names that they have built.
		hasBuilt := slices.ContainsFunc(d.deployedTags(image), mayBeBuild)
		if !hasBuilt && lookups[image.name].isInRegistry() {
			d.stack.addRisk(image.rebuildRisk(d.Name))
		}
	}
}

// askRegistries compares all names at once. The result lacks those without a response in time.
func (d *Deployment) askRegistries(names []string) map[string]imageLookup {
	if d.CompareImage == nil {
		return nil
	}

	type response struct {
		name string
		imageLookup
	}
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	responses := make(chan response, len(names))
	for _, name := range names {
		login := d.loginFor(name)
		go func() {
			found, err := d.CompareImage(name, login)
			responses <- response{name, imageLookup{found, err}}
		}()
	}

	lookups := map[string]imageLookup{}
	timeout := time.After(registryTimeout)
	for range names {
		select {
		case r := <-responses:
			lookups[r.name] = r.imageLookup
		case <-timeout:
			return lookups
		}
	}
	return lookups
}

// isInRegistry reports whether a comparison has found a registry's image that is not the cluster's own of that name.
func (l imageLookup) isInRegistry() bool {
	if cause, _ := l.failure(); cause != "" {
		return false
	}

	found := l.found.Descriptor
	isHidden := found.Annotations[imagecheck.AnnotationRegistryDigest] != ""
	return isHidden || found.Digest != "" && found.Annotations[project.AnnotationClusterImage] == ""
}

func (i buildableImage) rebuildRisk(stack string) project.Risk {
	var keys []string
	for _, service := range i.services {
		keys = append(keys, service.Name)
	}

	return project.Risk{
		Code:  project.RiskRebuiltRelease,
		Name:  i.name,
		Cause: fmt.Sprintf("service %s_%s would run a build of this checkout in place of %s, which its registry has", stack, keys[0], i.name),
		Fix:   fmt.Sprintf(`Give %s "pull_policy: missing" to run the registry's image, or "pull_policy: build" to build it`, strings.Join(keys, " and ")),
	}
}
