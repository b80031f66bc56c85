package stack

import (
	"cmp"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"skein/manager/api/project"
	"skein/runtime/build/dockerfile"
	"skein/runtime/textfile"
)

// imageContext begins a context of a build that is an image.
const imageContext = "docker-image://"

// builtName is the name of a service's image, by default that of docker compose build.
func builtName(p *types.Project, s types.ServiceConfig) string {
	return cmp.Or(s.Image, project.DefaultImage(p.Name, s.Name))
}

// contexts returns the additional contexts of the build, with images in place of services.
func (c *converter) contexts() map[string]string {
	contexts := map[string]string{}
	for name, source := range c.Build.AdditionalContexts {
		if key, ok := strings.CutPrefix(source, types.ServicePrefix); ok {
			other, enabled := c.project.Services[key]
			if !enabled {
				c.refuse("it needs the image of service "+key+": enable its profile", "build", "additional_contexts")
			}
			source = imageContext + tagged(builtName(c.project, other))
		}
		contexts[name] = source
	}
	return contexts
}

// findBases returns the images that a build needs, by the name of the context that would replace each. A remote Dockerfile is not read.
func (b build) findBases() map[string]string {
	text := []byte(b.inline)
	if st, err := os.Stat(b.Dockerfile); b.inline == "" && err == nil && st.Mode().IsRegular() && filepath.IsAbs(b.Dockerfile) {
		text, _ = textfile.ReadFile(b.Dockerfile) // the build reports what is wrong with it
	}
	bases := map[string]string{}
	for _, image := range dockerfile.Images(text, b.Args, b.Target) {
		if name := strings.TrimSuffix(tagged(image), ":latest"); b.Contexts[name] == "" {
			bases[name] = tagged(image)
		}
	}
	for name, source := range b.Contexts {
		if image, ok := strings.CutPrefix(source, imageContext); ok {
			bases[name] = tagged(image)
		}
	}
	return bases
}

// buildOrder puts each build after those whose images it needs, and otherwise follows depends_on.
type buildOrder struct {
	*Stack
	makers         map[string]string // services by image
	order          []build
	followed, open map[string]bool // open has false for a service that is in the order
}

// orderBuilds returns the builds in the order in which they are to run. Services with the same build share one.
func (s *Stack) orderBuilds() []build {
	o := &buildOrder{Stack: s, makers: map[string]string{}, followed: map[string]bool{}, open: map[string]bool{}}
	for key, b := range sorted(s.builds) {
		for _, tag := range b.Tags {
			o.makers[tagged(tag)] = key
		}
	}
	for key := range sorted(s.builds) {
		o.follow(key)
	}
	return o.order
}

func (o *buildOrder) follow(key string) {
	if o.followed[key] {
		return
	}
	o.followed[key] = true
	for other := range sorted(o.dependsOn[key]) {
		o.follow(other)
	}
	o.add(key)
}

func (o *buildOrder) add(key string) {
	b, wanted := o.builds[key]
	if _, added := o.open[key]; added || !wanted {
		return
	}
	o.open[key], b.bases = true, b.findBases()
	for _, image := range sorted(b.bases) {
		switch maker := o.makers[image]; {
		case o.open[maker]:
			o.warn("it builds on "+image+", which is its own result or is made from that, so each deploy builds on the one before: rename one image", "services", key, "build")
		case maker != "":
			if o.add(maker); b.Pull {
				b.Pull = false // it would take what an earlier deploy has pushed
				o.warn("no base is pulled, since "+image+" is built by this deploy", "services", key, "build", "pull")
			}
		case o.notBuilt[image] != "":
			o.warn("its base "+image+" is taken as it is: to build that first, enable the profile of service "+o.notBuilt[image], "services", key, "build")
		}
	}
	o.open[key] = false
	if !slices.ContainsFunc(o.order, func(other build) bool { return other.inline == b.inline && reflect.DeepEqual(other.Options, b.Options) }) {
		o.order = append(o.order, b)
	}
}
