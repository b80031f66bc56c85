// This file is about images that a deploy takes from the cluster although a registry has another one under their name. Only the client
// knows which images this deploy has built, and for those nobody expects a registry to be asked.

package stack

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/docker/cli/cli/compose/convert"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/manager/api/imagecheck"
	"skein/manager/api/project"
	"skein/runtime/shellquote"
)

// nameOfCluster is a name with a slash that a deploy takes from the cluster without building it.
type nameOfCluster struct {
	image, login string
	hidden       string // the digest of the registry's image, if it is known to be another
}

// judgeHiddenImages makes a risk of each image of a registry that the cluster's name hides, unless a deploy was allowed to hide that one.
func (d *Deployment) judgeHiddenImages(ctx context.Context, app *appRecord) {
	if d.Preview != nil { // The gate passes every preview.
		return
	}

	names := d.namesOfCluster(ctx)
	d.compareWithRegistries(names)

	// An outage, or a deploy that builds the name, must not make the next deploy ask again.
	allowed := map[string]string{}
	for _, spec := range d.stack.Services {
		image := tagged(spec.TaskTemplate.ContainerSpec.Image)
		if hidden := app.deployedFrom.HiddenImages[image]; hidden != "" {
			allowed[image] = hidden
		}
	}

	for _, name := range names {
		if name.hidden != "" && name.hidden != allowed[name.image] {
			d.stack.addRisk(name.risk())
			allowed[name.image] = name.hidden // It is stored only if the gate passes the deploy.
		}
	}

	if d.stack.source != nil && len(allowed) > 0 {
		d.stack.source.HiddenImages = allowed
	}
}

// namesOfCluster takes the lookups that Project needs anyway. Project also reports their errors.
func (d *Deployment) namesOfCluster(ctx context.Context) (names []nameOfCluster) {
	deployed := d.Before()
	for key, spec := range sorted(d.stack.Services) {
		written := spec.TaskTemplate.ContainerSpec.Image
		image := tagged(written)
		_, isKept := d.stack.keptImages[key]
		isChanged := deployed[spec.Name].Spec.Labels[convert.LabelImage] != written
		resolves := d.ResolveImage == "always" || d.ResolveImage == "changed" && isChanged
		if isKept || !resolves || d.built[image] != "" || !strings.Contains(image, "/") {
			continue
		}

		login := d.loginFor(written)
		found, err := d.DistributionInspect(ctx, image, client.DistributionInspectOptions{EncodedRegistryAuth: login})
		if err != nil || found.Descriptor.Annotations[project.AnnotationRegistryNotAsked] == "" {
			continue
		}
		d.judgeReturnToSharedName(spec, image)

		followsRegistry := d.ResolveImageGiven || !slices.Contains(d.stack.pullOnce, key)
		if followsRegistry && !slices.ContainsFunc(names, func(other nameOfCluster) bool { return other.image == image }) {
			names = append(names, nameOfCluster{image: image, login: login})
		}
	}
	return names
}

// compareWithRegistries asks about all names at once, because a cluster without internet may wait for a timeout each time.
func (d *Deployment) compareWithRegistries(names []nameOfCluster) {
	if d.CompareImage == nil {
		return
	}

	var lookups sync.WaitGroup
	for i, name := range names {
		lookups.Go(func() {
			if found, err := d.CompareImage(name.image, name.login); err == nil {
				names[i].hidden = found.Descriptor.Annotations[imagecheck.AnnotationRegistryDigest]
			}
		})
	}
	lookups.Wait()
}

// risk has the registry's digest in its name, so that an --allow which is left in a pipeline does not hide the next release.
func (n nameOfCluster) risk() project.Risk {
	_, hex, _ := strings.Cut(n.hidden, ":")
	return project.Risk{
		Code:  project.RiskHiddenImage,
		Name:  fmt.Sprintf("%s@%.12s", n.image, hex),
		Cause: fmt.Sprintf("this cluster's own %s would be deployed, although its registry has another image (%.12s)", n.image, hex),
		Fix:   fmt.Sprintf(`To take the registry's image, run "skein image rm --cluster %s" and deploy again`, shellquote.Word(n.image)),
	}
}

// judgeReturnToSharedName is for a name of the files that the cluster has built. A deploy without builds takes such a name as written,
// expecting the registry's image. A service that has run the stack's own build would get another stack's.
func (d *Deployment) judgeReturnToSharedName(spec *swarm.ServiceSpec, image string) {
	repository := project.Repository(image)
	own := d.stack.repositories[repository]
	if own == "" || own == repository {
		return
	}

	if repositoryOf(d.Before()[spec.Name]) == own {
		d.stack.addRisk(project.Risk{
			Code:  project.RiskReplacedBuild,
			Name:  repository,
			Cause: fmt.Sprintf("service %s would leave this stack's build %s for %s, which this cluster has from another build", spec.Name, own, image),
			Fix:   "Let this deploy build its images",
		})
	}
}
