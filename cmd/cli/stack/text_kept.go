// This file lets an edit in the web UI keep what a deploy took from the project's folder: built images, project files, and the
// contents of secrets and configs. For the values of env files see envfiles.go.

package stack

import (
	"context"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/cli/cli/compose/convert"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
	"skein/runtime/packed"
)

// keptKeys need the project's folder, so a Text may have them only as they were deployed. The values say what to do instead.
var keptKeys = map[string]string{
	"services.*.build":         "name an image",
	"services.*.develop":       "remove it",
	"secrets.*.file":           "add the secret first and declare it external, or use environment",
	"configs.*.file":           "use content",
	extension + "." + bindsKey: "use configs with content",
}

const (
	insteadOfBind  = "use a volume, a config, or an absolute path of the nodes"
	notYetDeployed = noFolder + "the cluster has nothing to keep for this key: deploy it from the command line"
	removedWithApp = noFolder + `the app was removed with what it had for this key: choose "Bring back" first, or deploy it from the command line`
)

// deployedApp is the stack that a Text edits. The zero value stands for a new one.
//
// Any deployer can have any files recorded. So being unchanged decides only what is kept, never whether a file of this machine is read.
type deployedApp struct {
	record   *project.Record
	tree     map[string]any           // the recorded files, as loaded
	services map[string]swarm.Service // by name
	bindOf   map[string]string        // the Bind.Path of each project file, by the name of its secret
}

func inspectDeployed(ctx context.Context, c client.APIClient, o Options) (*deployedApp, error) {
	record, err := o.Record()
	if err != nil {
		return nil, err
	}
	cluster, err := inspectCluster(ctx, c, o)
	if err != nil {
		return nil, err
	}
	projectFiles := client.Filters{}.Add("label", convert.LabelNamespace+"="+o.Name, project.LabelFile)
	secrets, err := c.SecretList(ctx, client.SecretListOptions{Filters: projectFiles})
	if err != nil {
		return nil, err
	}
	app := &deployedApp{record: record, services: cluster.deployed(o.Name), bindOf: map[string]string{}}
	for _, secret := range secrets.Items {
		app.bindOf[secret.Spec.Name] = secret.Spec.Labels[project.LabelBind]
	}
	return app, nil
}

// changedKeys refuses the keptKeys and relative binds that are new or changed, since the edit could have no effect.
func (a *deployedApp) changedKeys(files []stackfile.File, tree map[string]any) (notes []stackfile.Note) {
	refuse := func(advice string, at ...string) {
		notes = append(notes, stackfile.At(files, noFolder+"deploy this change from the command line, or "+advice, at...))
	}
	for pattern, advice := range keptKeys {
		for _, at := range match(tree, strings.Split(pattern, "."), nil) {
			if !reflect.DeepEqual(treeValue(tree, at...), treeValue(a.tree, at...)) {
				refuse(advice, at...)
			}
		}
	}
	for key := range object(tree["services"]) {
		before := bindSources(a.tree, key)
		for target, source := range bindSources(tree, key) {
			if !path.IsAbs(source) && source != before[target] {
				refuse(insteadOfBind, "services", key, "volumes")
			}
		}
	}
	return notes
}

// treeValue returns what loaded files have at a path of keys, or nil.
func treeValue(tree any, keys ...string) any {
	for _, key := range keys {
		tree = object(tree)[key]
	}
	return tree
}

// bindSources returns the sources of a service's binds as the files spell them, by target.
func bindSources(tree map[string]any, service string) map[string]string {
	sources := map[string]string{}
	volumes, _ := treeValue(tree, "services", service, "volumes").([]any)
	for _, item := range volumes {
		if volume := object(item); volume["type"] == types.VolumeTypeBind {
			sources[path.Clean(labelValue(volume["target"]))] = labelValue(volume["source"])
		}
	}
	return sources
}

// dropDataFiles leaves secrets and configs without content, for which managers keep the one that they have.
func dropDataFiles(p *types.Project) {
	for key, secret := range p.Secrets {
		secret.File = ""
		p.Secrets[key] = secret
	}
	for key, config := range p.Configs {
		config.File = ""
		p.Configs[key] = config
	}
}

// keepIn completes a stack that was read without its folder.
func (a *deployedApp) keepIn(s *Stack) {
	s.bound = nil // so that no bound path is looked at on this machine
	s.keptImages = map[string]swarm.TaskSpec{}
	for key := range sorted(s.Services) {
		a.keepImage(s, key)
		a.keepBinds(s, key)
	}

	for section, wanted := range map[string]map[string]Data{"secrets": s.Secrets, "configs": s.Configs} {
		for key, d := range wanted {
			if treeValue(a.tree, section, key, "file") != nil {
				d.ifMissing = a.whyNothingIsKept()
				wanted[key] = d
			}
		}
	}
}

// whyNothingIsKept is the refusal of an unchanged key whose files the cluster does not have.
func (a *deployedApp) whyNothingIsKept() string {
	canComeBack := len(a.services) == 0 && !orZero(a.record).Purged
	if canComeBack {
		return removedWithApp
	}
	return notYetDeployed
}

// keepImage gives a service the built image that is deployed. Its name may mean a newer build by now, as after a rollback.
func (a *deployedApp) keepImage(s *Stack, key string) {
	spec := s.Services[key]
	image := tagged(spec.TaskTemplate.ContainerSpec.Image)
	isImage := func(name string) bool { return tagged(name) == image }
	makesImage := func(b build) bool { return slices.ContainsFunc(b.Tags, isImage) }
	if !slices.ContainsFunc(slices.Collect(maps.Values(s.builds)), makesImage) {
		return
	}
	// A service that is new to this image gets the build that the others run.
	for _, name := range append([]string{spec.Name}, slices.Sorted(maps.Keys(a.services))...) {
		if deployed := a.services[name].Spec; isImage(deployed.Labels[convert.LabelImage]) {
			s.keptImages[key] = deployed.TaskTemplate
			return
		}
	}
	s.warn("the web UI builds nothing, so the image "+image+" is taken as it is", "services", key)
}

// keepBinds replaces each unchanged bind of a service by what the deploy made of it: a path of the nodes, or project files.
func (a *deployedApp) keepBinds(s *Stack, key string) {
	container := s.Services[key].TaskTemplate.ContainerSpec
	deployed := orZero(a.services[s.Services[key].Name].Spec.TaskTemplate.ContainerSpec)
	recorded := bindSources(a.tree, key)
	var mounts, uploaded []mount.Mount
	for _, m := range container.Mounts {
		isUnchanged := m.Type == mount.TypeBind && recorded[path.Clean(m.Target)] == m.Source
		isItsFile := func(ref *swarm.SecretReference) bool { return a.isFileOf(m, ref) }
		was := mountAt(deployed.Mounts, m.Target)
		switch {
		case isUnchanged && packed.PathOf(was) != "":
			mounts = append(mounts, was)
		case isUnchanged && slices.ContainsFunc(deployed.Secrets, isItsFile):
			uploaded = append(uploaded, m)
		case m.Type != mount.TypeBind || path.IsAbs(m.Source):
			mounts = append(mounts, m)
		case isUnchanged && was.Type == mount.TypeBind:
			s.keepNodePath(m.Source, was.Source)
			m.Source = was.Source
			mounts = append(mounts, m)
		default:
			s.refuse(a.whyNothingIsKept(), "services", key, "volumes")
		}
	}
	// Managers put files, and the tmpfs of each folder, at the end. In any other order the spec would differ, and tasks would restart.
	for _, ref := range deployed.Secrets {
		if slices.ContainsFunc(uploaded, func(m mount.Mount) bool { return a.isFileOf(m, ref) }) {
			container.Secrets = append(container.Secrets, &swarm.SecretReference{SecretName: ref.SecretName, File: ref.File})
		}
	}
	for _, m := range deployed.Mounts {
		if mountAt(uploaded, m.Target).Type == mount.TypeBind {
			mounts = append(mounts, m)
		}
	}
	container.Mounts = mounts
}

// isFileOf reports whether a secret is a project file that has come with a bind.
func (a *deployedApp) isFileOf(bind mount.Mount, ref *swarm.SecretReference) bool {
	bindPath, isProjectFile := a.bindOf[ref.SecretName]
	// The label is relative to the project's folder, which is unknown here. For an absolute source the target alone must tell.
	sameSource := path.IsAbs(bind.Source) || path.Clean(bindPath) == path.Clean(bind.Source)
	return isProjectFile && sameSource && project.Within(ref.File.Name, bind.Target)
}

// mountAt returns the mount with a target, or the zero value.
func mountAt(mounts []mount.Mount, target string) mount.Mount {
	for _, m := range mounts {
		if path.Clean(m.Target) == path.Clean(target) {
			return m
		}
	}
	return mount.Mount{}
}

// keepNodePath tells the leader that a path of the nodes is the project's, so that the services which share it stay on one node.
func (s *Stack) keepNodePath(written, source string) {
	source = path.Clean(source)
	isListed := slices.ContainsFunc(s.binds, func(b project.Bind) bool { return b.Source == source })
	if !isListed && !strings.HasPrefix(written, "~") {
		b := project.Bind{Path: written, Source: source, Relative: true}
		b.SetData("the web UI does not have it")
		s.binds = append(s.binds, b)
	}
}
