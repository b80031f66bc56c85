// This file replaces the builds of a deploy by the images that another stack has built. The managers compare the builds, and name the images.

package stack

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/containerd/platforms"
	"github.com/moby/moby/api/types/swarm"
	"github.com/opencontainers/go-digest"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"

	"skein/manager/api/printable"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/api/variables"
)

// standIn is the value of a variable that only builds need, in a deploy that builds nothing.
const standIn = "promoted"

// fetchRelease reads what the stack of ImagesFrom offers. It comes before the files are read, since they may need its variables.
func (d *Deployment) fetchRelease(source *Source) error {
	if d.ImagesFrom == "" {
		return nil
	}

	release, err := d.Release()
	if stack, revision := project.ParseID(d.ImagesFrom); err != nil && revision > 0 {
		return fmt.Errorf("%w\n--images-from takes a stack, not a revision: pass --images-from %s for its last good one", err, stack)
	}
	if err != nil {
		return err
	}
	d.release = release
	source.release = &d.release

	if !d.Quiet {
		fmt.Fprintln(d.cli.Err(), describeRelease(release))
	}
	return nil
}

func describeRelease(r project.Release) string {
	text := "Images of " + printable.Line(r.Deploy)
	if r.Commit.ID != "" {
		text += fmt.Sprintf(" (commit %s %q)", r.Commit.Short(), r.Commit.Subject)
	}
	return text
}

// supplyReleaseValues adds to this shell the variables that the promoted builds had from theirs, unless this stack has its own value.
func (s *Source) supplyReleaseValues() {
	if s.release == nil {
		return
	}

	for _, name := range s.release.ShellVariables {
		// Without its env file, a stack keeps the values that came from it.
		isKeptFromFile := s.app.deployedFrom.Origins[name] == project.ValueFromFile
		if s.supplies(name) || isKeptFromFile {
			continue
		}

		value, isOffered := s.release.Values[name]
		if !isOffered {
			if s.isUsedOutsideBuilds(name) {
				continue // It is missing as in any deploy.
			}
			value = standIn
			s.standIns = append(s.standIns, name)
		}
		s.in.Env = append(slices.Clip(s.in.Env), name+"="+value)
		s.reading.folder[name] = value
	}
}

func (s *Source) isUsedOutsideBuilds(name string) bool {
	return slices.ContainsFunc(s.reading.uses, func(use fileUse) bool {
		return use.Kind != project.UseBuild && slices.Contains(variables.NamesIn(use.Use), name)
	})
}

// forgetStandIns keeps a later deploy from building with one. The record keeps the value that it has, if any.
func (s *Source) forgetStandIns(stack *Stack) {
	deployed := s.app.deployedFrom
	for _, name := range s.standIns {
		delete(stack.source.Values, name)
		delete(stack.source.Origins, name)

		if value, ok := deployed.Values[name]; ok {
			stack.source.Values[name] = value
		}
		if origin, ok := deployed.Origins[name]; ok {
			stack.source.Origins[name] = origin
		}
	}
}

// mayBePulled reports whether a registry's image may replace a build that lacks its Dockerfile. A promotion does as the other stack has done.
func (d *Deployment) mayBePulled(key string) bool {
	return d.ImagesFrom == "" || slices.Contains(d.release.Pulled, key)
}

// takeImages does for a promotion what the builds and their lookups do for other deploys.
func (d *Deployment) takeImages() error {
	if len(d.stack.builds) == 0 {
		return errors.New("these files build no image, so --images-from has nothing to replace")
	}

	d.checkoutCommit = d.stack.source.Commit.ID // The record gets the commit of the images in its place.

	from, _ := project.ParseID(d.release.Deploy)
	if d.lookedUp == nil {
		d.lookedUp = map[string]imageLookup{}
	}
	for key, b := range sorted(d.stack.builds) {
		image, isBuilt := d.release.Images[key]
		if !isBuilt {
			return fmt.Errorf("%s%s has built no image for service %s: deploy these files to stack %s first",
				d.stack.place("services", key, "build"), d.release.Deploy, key, from)
		}

		for _, tag := range b.Tags {
			d.built[tagged(tag)] = tagged(tag)
			d.lookedUp[tagged(tag)] = lookupOf(image)
		}
	}
	return nil
}

// promotedDigest returns the digest of a pinned image if this deploy promotes it, and else "". Nodes do not know it by its new name yet.
func (d *Deployment) promotedDigest(image string) string {
	name, pinned, _ := strings.Cut(image, "@")
	if d.ImagesFrom == "" || d.built[name] == "" {
		return ""
	}
	return pinned
}

func lookupOf(image project.BuiltImage) (lookup imageLookup) {
	lookup.found.Descriptor = ocispec.Descriptor{Digest: digest.Digest(image.Digest), MediaType: image.MediaType, Size: image.Size}
	for _, text := range image.Platforms {
		if platform, err := platforms.Parse(text); err == nil {
			lookup.found.Platforms = append(lookup.found.Platforms, platform)
		}
	}
	return lookup
}

// withPromotedPort returns a deployed service as the choice of a route's port is to see it. A promoted image may be on another node,
// where its EXPOSE cannot be read, so a service without a port takes the one that the image has in the other stack.
func (d *Deployment) withPromotedPort(key string, deployed swarm.ServiceSpec) swarm.ServiceSpec {
	const label = route.Label + ".port"

	port := d.release.Ports[key]
	isPromoted := d.built[tagged(d.stack.Services[key].TaskTemplate.ContainerSpec.Image)] != ""
	hasRoutes := len(route.LenientOf(deployed.Labels)) > 0
	if port == "" || !isPromoted || hasRoutes {
		return deployed
	}

	labels := map[string]string{label: port}
	maps.Copy(labels, deployed.Labels)
	deployed.Labels = labels
	return deployed
}
