// This file decides about services with both image and build whose Dockerfile is missing. Vendors often publish no source code.

package stack

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/cli/cli/command"
	"github.com/moby/moby/client"

	"skein/manager/api/imagecheck"
	"skein/manager/api/printable"
	"skein/manager/api/project"
)

// pullWithoutDockerfile drops the builds that have no Dockerfile, if a registry has their image. Otherwise it fails before any build starts.
func (d *Deployment) pullWithoutDockerfile(ctx context.Context) error {
	if d.Build == BuildMissing || d.Build == BuildNone {
		return nil // These build no service that has an image.
	}

	for key, b := range sorted(d.stack.builds) {
		missing := b.missingDockerfile()
		if missing == nil || !b.named || !d.mayBePulled(key) {
			continue
		}

		if err := d.checkPull(ctx, b); err != nil {
			return fmt.Errorf("%s%w. The image is not pulled instead: %w. Add the Dockerfile, or %s if the right image exists already",
				d.stack.place("services", key, "build"), missing, err, d.howToSkipBuilds())
		}

		delete(d.stack.builds, key)
		d.stack.warn(d.stack.projectPath(b.Dockerfile)+" does not exist, so "+b.Tags[0]+" is pulled instead of built", "services", key, "build")
	}
	return nil
}

func (d *Deployment) howToSkipBuilds() string {
	if d.ComposeFirst {
		return "pass --no-build"
	}
	return `leave out --build ("skein deploy" has --no-build)`
}

// missingDockerfile returns an error only if the build needs a Dockerfile of this machine that does not exist. The builder reports all else.
func (b build) missingDockerfile() error {
	isRemote := !filepath.IsAbs(b.Context)
	if b.inline != "" || isRemote {
		return nil
	}

	_, err := os.Stat(b.Dockerfile)
	if !errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if _, err := os.Stat(b.Context); err != nil {
		return fmt.Errorf("build context: %w", err)
	}
	return fmt.Errorf("find the Dockerfile: %w", err)
}

// lacksDockerfile is missingDockerfile for a build as the files have it.
func lacksDockerfile(from *types.BuildConfig) bool {
	b := build{inline: from.DockerfileInline}
	b.Context = from.Context
	b.Dockerfile = from.Dockerfile
	if !filepath.IsAbs(b.Dockerfile) {
		b.Dockerfile = filepath.Join(b.Context, b.Dockerfile)
	}
	return b.missingDockerfile() != nil
}

func forbidsPull(policy string) bool {
	return policy == types.PullPolicyBuild || policy == types.PullPolicyNever
}

// checkPull says why a registry's image cannot replace a build. A Dockerfile may also be missing because of a typo or an empty submodule.
func (d *Deployment) checkPull(ctx context.Context, b build) error {
	image := tagged(b.Tags[0])
	switch {
	case d.Preview != nil:
		return errors.New("a preview runs the code of its branch")
	case !d.ComposeFirst: // "stack deploy" gets here only with that flag.
		return errors.New("--build asks for a build")
	case forbidsPull(b.pullPolicy):
		return errors.New("its pull_policy is " + b.pullPolicy)
	}

	for key, other := range sorted(d.stack.builds) {
		hasTag := slices.ContainsFunc(other.Tags, func(tag string) bool { return tagged(tag) == image })
		if hasTag && other.missingDockerfile() == nil {
			return fmt.Errorf("service %s builds %s. To share that image, remove this key", key, image)
		}
	}

	if !strings.Contains(b.Tags[0], "/") {
		return errors.New(b.Tags[0] + " has no slash, so a public image of that name may be another program")
	}
	return d.checkInRegistry(ctx, image)
}

// checkInRegistry fails unless a name stands for its registry's image. The deploy pins the digest of this same lookup.
func (d *Deployment) checkInRegistry(ctx context.Context, image string) (err error) {
	var options client.DistributionInspectOptions
	if d.RegistryAuth {
		options.EncodedRegistryAuth, err = command.RetrieveAuthTokenFromImage(d.cli.ConfigFile(), image)
		if err != nil {
			return err
		}
	}

	found, err := d.DistributionInspect(ctx, image, options)
	switch annotations := found.Descriptor.Annotations; {
	case err != nil:
		return err
	case annotations[project.AnnotationClusterImage] != "": // Staging would get production's build.
		return fmt.Errorf("this cluster has its own %s, which hides the registry's", image)
	case annotations[imagecheck.AnnotationCause] != "":
		return errors.New(printable.Line(annotations[imagecheck.AnnotationError]))
	}
	return nil
}
