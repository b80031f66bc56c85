package placement

import (
	"encoding/json"
	"slices"
	"strings"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/envtext"
	"skein/manager/api/project"
	"skein/manager/api/remotelog"
	"skein/manager/api/rotation"
	"skein/manager/api/route"
	"skein/manager/api/runflags"
	"skein/manager/api/stackvolume"
	"skein/manager/api/volume"
	"skein/manager/store"
)

// needing is the version that a revision's tasks ask of a node. What agents learn to do for tasks belongs here: one of an older version ignores a
// part of a spec that it does not know, a limit as well as a secret, or refuses the task.
func (p *Placement) needing(view store.ReadTx, spec *swarm.ServiceSpec) uint32 {
	if c := spec.TaskTemplate.ContainerSpec; c != nil && slices.ContainsFunc(c.Secrets, isSeed) {
		return api.LevelRollouts
	}
	if envtext.In(spec) || volume.NeedsCSI(spec.TaskTemplate.ContainerSpec) {
		return api.LevelGates
	}
	if slices.ContainsFunc(rotation.References(spec), rotation.Reference.InPlace) || len(route.Of(spec.Labels)) > 0 {
		return api.LevelDeploys
	}
	t := &spec.TaskTemplate
	endless := p.endless
	if t.LogDriver != nil {
		endless = newLogDriver(t.LogDriver)
	}
	if c := t.ContainerSpec; !endless && (c == nil || !onlyHere(view, c.Image) && !slices.ContainsFunc(templates(c), newTemplate) && !slices.ContainsFunc(c.Mounts, newMount) && c.Labels[runflags.Label] == "") {
		return 0
	}
	return api.LevelTasks
}

// templates are the texts of a container that its node expands.
func templates(c *swarm.ContainerSpec) []string {
	out := append([]string{c.Hostname}, c.Env...)
	for _, m := range c.Mounts {
		out = append(out, m.Source)
	}
	return out
}

// newMount reports whether a mount is an image, or a volume with a plugin, with options of its driver, or whose stack the node must check.
func newMount(m mount.Mount) bool {
	if o := m.VolumeOptions; o != nil && o.Labels[stackvolume.Label] != "" {
		return true
	}
	if o := m.VolumeOptions; o != nil && o.DriverConfig != nil {
		return len(o.DriverConfig.Options) > 0 || o.DriverConfig.Name != "" && o.DriverConfig.Name != "local"
	}
	return m.Type == mount.TypeImage
}

func newTemplate(text string) bool { return !api.OldNodesExpand(text) }

// endlessLogs reports whether logs have no bound by default in this cluster, or go to a collector.
func endlessLogs(view store.ReadTx) bool {
	var spec swarm.Spec
	return json.Unmarshal(view.Cluster().GetSpecJson(), &spec) == nil && newLogDriver(spec.TaskDefaults.LogDriver)
}

func newLogDriver(d *swarm.Driver) bool {
	return d != nil && (d.Options["max-size"] == "-1" || remotelog.Is(d.Name))
}

// officialImages is the repository of names without a registry or user. Nobody but their makers pushes there.
const officialImages = "docker.io/library/"

// onlyHere reports whether an image was made in this cluster under a name that no registry has it by: nodes get it from each other.
func onlyHere(view store.ReadTx, image string) bool {
	n, err := reference.ParseNormalizedNamed(image)
	if err != nil || !strings.HasPrefix(n.Name(), officialImages) {
		return false
	}
	tagged, ok := n.(reference.Tagged)
	digested, pinned := n.(reference.Digested)
	return ok && pinned && view.ImageName(n.Name()+":"+tagged.Tag()).GetDigest() == digested.Digest().String()
}

// isSeed reports whether a secret is a file that the node has to copy into a writable folder.
func isSeed(ref *swarm.SecretReference) bool {
	if ref == nil || ref.File == nil {
		return false
	}
	_, _, is := project.ParseSeedTarget(ref.File.Name)
	return is
}
