package ledger

import (
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/specfields"
	"skein/manager/api/volume"
	"skein/manager/orchestrator"
	"skein/manager/store"
	"skein/manager/volumes"
)

func IsPath(name string) bool { return strings.HasPrefix(name, "/") }

func StackOf(spec *swarm.ServiceSpec) string { return spec.Labels[api.StackLabel] }

// TakesOverData reports whether one service begins to write to what another stops writing to, as when a service is renamed.
func TakesOverData(takerBefore, taker, giverBefore, giver *swarm.ServiceSpec) bool {
	if volumes.TakesOverDatabase(takerBefore, taker, giverBefore, giver) {
		return true
	}
	if taker == nil || giverBefore == nil || taker.Labels[volume.LabelWriters] == volume.WritersMany {
		return false
	}
	writes := func(spec *swarm.ServiceSpec, name string) bool {
		return slices.ContainsFunc(volumes.Needs(spec, "", 1), func(n volumes.Need) bool { return n.Name == name && n.Writes })
	}
	return slices.ContainsFunc(volumes.Needs(taker, "", 1), func(n volumes.Need) bool {
		return n.Writes && !writes(takerBefore, n.Name) && writes(giverBefore, n.Name) && !writes(giver, n.Name)
	})
}

// ImageIn returns the image of a revision's service, or "" for the zero value.
func ImageIn(svc Service) string {
	if svc.Spec == nil || svc.Spec.TaskTemplate.ContainerSpec == nil {
		return ""
	}
	return svc.Spec.TaskTemplate.ContainerSpec.Image
}

func IsBind(m mount.Mount) bool { return m.Type == mount.TypeBind || m.Type == project.MountFiles }

func BindsOf(spec *swarm.ServiceSpec) []mount.Mount {
	if spec == nil || spec.TaskTemplate.ContainerSpec == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(spec.TaskTemplate.ContainerSpec.Mounts), func(m mount.Mount) bool { return !IsBind(m) })
}

func SourceIs(source string) func(mount.Mount) bool {
	return func(m mount.Mount) bool { return IsBind(m) && path.Clean(m.Source) == source }
}

// ChangesApartFromImage leaves out the image, and what is resolved from its tag.
func ChangesApartFromImage(before, after *swarm.ServiceSpec) specfields.Changes {
	return specfields.Diff(specfields.Of(before), specfields.Of(after)).Without(specfields.Image, specfields.Platform)
}

func PublishedPorts(spec *swarm.ServiceSpec) []swarm.PortConfig {
	if spec == nil || spec.EndpointSpec == nil {
		return nil
	}
	return spec.EndpointSpec.Ports
}

// LiveTasks counts those of a service that have yet to end. A node that is marked down is not waited for.
func LiveTasks(tx store.ReadTx, svc *store.Service) (live int) {
	for _, t := range tx.TasksByService(svc.Id) {
		if t.Live() && !orchestrator.OnDownNode(tx, t) {
			live++
		}
	}
	return live
}

func MountsOfSpec(spec *swarm.ServiceSpec) []mount.Mount {
	if container := spec.TaskTemplate.ContainerSpec; container != nil {
		return container.Mounts
	}
	return nil
}

// KeepsRunning reports whether a task runs, and has not been told to stop.
func KeepsRunning(t *store.Task) bool {
	return t.State == api.TaskRunning && t.Desired <= api.TaskRunning
}

// WithName adds a name to a sorted list that lacks it.
func WithName(list []string, name string) []string {
	if i, found := slices.BinarySearch(list, name); !found {
		return slices.Insert(list, i, name)
	}
	return list
}
