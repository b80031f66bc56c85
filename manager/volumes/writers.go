package volumes

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/load"
	"skein/manager/api/rollout"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/store/updatestate"
	"skein/runtime/errkind"
)

// isSingle reports whether a service has at most one replica, whatever its load.
func isSingle(spec *swarm.ServiceSpec) bool { return !isGlobal(spec) && mostReplicas(spec) <= 1 }

// mostReplicas returns how many replicas a service may get, whatever its load. It is 1 for one that is not replicated.
func mostReplicas(spec *swarm.ServiceSpec) int {
	if load.Autoscaled(spec) {
		_, most := load.Bounds(spec)
		return most
	}
	if r := spec.Mode.Replicated; r != nil && r.Replicas != nil {
		return int(min(*r.Replicas, math.MaxInt32))
	}
	return 1
}

// SoleWriter returns a volume that only one task of a slot may have at a time, "" if an old and a new task may run side by side. Several
// replicas on one volume have asked for several writers; those that each have their own have not, unless they ask for a canary.
// A database is always a sole writer, because its new task would wait for the old one's directory.
func (c *Catalog) SoleWriter(spec *swarm.ServiceSpec) string {
	if name := c.soleWriterByDefault(spec); name != "" {
		return name
	}
	return c.databaseDirectory(spec)
}

// soleWriterByDefault is the part of SoleWriter that volume.LabelWriters lifts.
func (c *Catalog) soleWriterByDefault(spec *swarm.ServiceSpec) string {
	if written := c.writtenAnonymous(spec); len(written) > 0 {
		return soleWriter(spec, written[0].Name)
	}
	return soleWriter(spec, "")
}

// soleWriter is soleWriterByDefault, given an anonymous volume that the service has written to, or "".
func soleWriter(spec *swarm.ServiceSpec, writtenAnonymous string) string {
	if spec == nil || store.IsJob(spec) || spec.Labels[volume.LabelWriters] == volume.WritersMany {
		return ""
	}
	alone := isSingle(spec) || isGlobal(spec)
	if !alone && hasCanary(spec) {
		return ""
	}
	for _, n := range Needs(spec, "", 1) {
		if n.Writes && !isPerTask(n.source) && (alone || strings.Contains(n.source, ".Task.Slot")) {
			return n.source
		}
	}
	if writtenAnonymous != "" {
		return writtenAnonymous
	}
	for _, m := range volume.ClusterMounts(spec.TaskTemplate.ContainerSpec) {
		if alone || strings.HasPrefix(m.Source, volume.GroupPrefix) || strings.Contains(m.Source, ".Task.Slot") {
			return m.Source
		}
	}
	if container := spec.TaskTemplate.ContainerSpec; alone && container != nil {
		if i := slices.IndexFunc(container.Mounts, writesToDirectory); i >= 0 {
			return container.Mounts[i].Source
		}
	}
	return ""
}

func isPerTask(source string) bool {
	return strings.Contains(source, ".Task.ID") || strings.Contains(source, ".Task.Name")
}

// writesToDirectory reports whether a mount is a volume that stands for a directory of the node.
func writesToDirectory(m mount.Mount) bool {
	storage := volume.StorageOf(m)
	return storage.Kind == volume.StorageBoundFolder && !storage.ReadOnly
}

func hasCanary(spec *swarm.ServiceSpec) bool {
	settings, _ := rollout.Parse(spec.Labels) // control has checked them
	return settings != nil
}

// CanaryRefused says why a service that is the sole writer of a volume gets no canary.
func (c *Catalog) CanaryRefused(spec *swarm.ServiceSpec) string {
	why := "a canary or blue/green update would run two tasks on volume " + c.SoleWriter(spec)
	if c.isDatabase(spec) {
		return why + ", and two database servers on the same files lose data: update this service without one"
	}
	return fmt.Sprintf("%s: if the app allows that, set the label %s=%s", why, volume.LabelWriters, volume.WritersMany)
}

// hasChosenOrder reports whether a service is start-first by Skein's default, and not by its file.
func (c *Catalog) hasChosenOrder(spec *swarm.ServiceSpec) bool {
	svc := c.tx.ServiceByName(spec.Name)
	return svc != nil && updatestate.Read(c.tx, svc.Id).DefaultOrder
}

func isNamedAndWritable(m mount.Mount) bool { return m.Source != "" && !m.ReadOnly }

// CheckWriters returns notices for a spec that asks for two tasks on one volume, and refuses one that would begin a canary of them.
// replacesTasks is nil for a new service.
func (c *Catalog) CheckWriters(spec *swarm.ServiceSpec, replacesTasks func() bool) (notices []string, _ error) {
	name := c.soleWriterByDefault(spec)
	startFirst := func(u *swarm.UpdateConfig) bool { return u != nil && u.Order == swarm.UpdateOrderStartFirst }
	switch {
	case name == "":
	case hasCanary(spec) && replacesTasks != nil && replacesTasks():
		return nil, errkind.Precondition("service %s: %s", spec.Name, c.CanaryRefused(spec))
	case hasCanary(spec):
		notices = append(notices, fmt.Sprintf("service %s: %s", spec.Name, c.CanaryRefused(spec)))
	case c.isDatabase(spec): // No label changes its order, so there is nothing to decide.
	case c.hasChosenOrder(spec) && !slices.ContainsFunc(spec.TaskTemplate.ContainerSpec.Mounts, isNamedAndWritable):
		// Nobody has asked for start-first, and the label would cost the service its stable host name.
	case startFirst(spec.UpdateConfig) || startFirst(spec.RollbackConfig):
		notices = append(notices, fmt.Sprintf("service %s is updated stop-first, not start-first: two tasks would write to volume %s. If the app allows that, set the label %s=%s",
			spec.Name, name, volume.LabelWriters, volume.WritersMany))
	}
	return notices, nil
}
