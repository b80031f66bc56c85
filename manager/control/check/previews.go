package check

import (
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/preview"
	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/api/runflags"
	"skein/manager/api/volume"
	"skein/manager/store"
	"skein/manager/store/previewstate"
	"skein/runtime/errkind"
)

// Preview keeps a service of a preview to what is the preview's own or was allowed, whoever writes it and by whatever client.
// It also keeps masking hooks out of all other stacks.
func Preview(tx store.ReadTx, rec *api.ServiceRecord) error {
	var spec *swarm.ServiceSpec
	if err := json.Unmarshal(rec.SpecJson, &spec); err != nil {
		return err
	}
	p, ok := previewstate.Get(tx, stackOf(spec))
	if err := maskingHook(tx, spec, ok); err != nil {
		return err
	}
	if !ok || spec.TaskTemplate.ContainerSpec == nil {
		return nil
	}
	if p.State == preview.Removing {
		return errkind.Conflict("preview %s is being removed: deploy it again when it is gone", p.Stack)
	}
	if err := errors.Join(previewSettings(p, spec), previewObjects(tx, p, spec), previewMounts(p, spec), previewHost(p, spec)); err != nil {
		return errkind.Invalid("service %s: %v", spec.Name, err)
	}
	return nil
}

func previewSettings(p preview.Preview, spec *swarm.ServiceSpec) error {
	for key := range spec.Labels {
		if preview.Lacks(key) {
			return fmt.Errorf("a preview has no label %.100s: remove it", key)
		}
	}
	for _, r := range route.Of(spec.Labels) {
		if !strings.HasSuffix(r.Host, p.HostSuffix()) {
			return fmt.Errorf("host %s is not the preview's: choose one that ends in %s", r.Host, p.HostSuffix())
		}
	}
	if e := spec.EndpointSpec; e != nil {
		for _, port := range e.Ports {
			if port.PublishedPort != 0 {
				return fmt.Errorf("a preview has no fixed port such as %d: use a route", port.PublishedPort)
			}
		}
	}
	return nil
}

func previewObjects(tx store.ReadTx, p preview.Preview, spec *swarm.ServiceSpec) error {
	var errs []error
	for _, a := range spec.TaskTemplate.Networks {
		switch n := tx.Network(a.Target); {
		case a.Target == store.NetworkNone, n.GetLabels()[api.StackLabel] == p.Stack:
		case n == nil: // one of the nodes
			errs = append(errs, p.Need(preview.Network, a.Target))
		case len(a.Aliases) > 0 && p.Allows(preview.Network, n.Name):
			errs = append(errs, fmt.Errorf("an alias on network %s would take clients of other stacks: remove it", n.Name))
		default:
			errs = append(errs, p.Need(preview.Network, n.Name))
		}
	}
	for _, id := range store.DependencyIDs(spec) {
		var has swarm.Annotations
		if d := tx.Dependency(id); d != nil && (json.Unmarshal(d.SpecJson, &has) != nil || has.Labels[api.StackLabel] != p.Stack) {
			errs = append(errs, p.Need(d.Kind, d.Name))
		}
	}
	return errors.Join(errs...)
}

func previewMounts(p preview.Preview, spec *swarm.ServiceSpec) error {
	var errs []error
	for _, m := range spec.TaskTemplate.ContainerSpec.Mounts {
		switch {
		case m.Type == mount.TypeTmpfs, m.Type == mount.TypeImage, volume.IsLocal(m) && (m.Source == "" || p.Owns(m.Source)):
		case m.Type == mount.TypeBind:
			errs = append(errs, p.Need(preview.Path, path.Clean(m.Source)))
		default:
			errs = append(errs, p.Need(preview.Volume, m.Source))
		}
	}
	return errors.Join(errs...)
}

// previewHost looks for the options that reach the data of a node without a mount.
func previewHost(p preview.Preview, spec *swarm.ServiceSpec) error {
	var hc container.HostConfig
	if err := runflags.Apply(spec.TaskTemplate.ContainerSpec.Labels[runflags.Label], &container.Config{}, &hc); err != nil {
		return err
	}
	if hc.Privileged || hc.PidMode != "" || hc.VolumeDriver != "" || len(hc.VolumesFrom)+len(hc.Devices)+len(hc.DeviceCgroupRules) > 0 {
		return p.Need(preview.Host, strings.TrimPrefix(spec.Name, p.Stack+"_"))
	}
	return nil
}

// maskingHook refuses a masking hook outside a preview. The spec may say that it is one, or the stack's Compose file has said so.
func maskingHook(tx store.ReadTx, spec *swarm.ServiceSpec, inPreview bool) error {
	stack, hook := stackOf(spec), spec.Labels[project.LabelHook]
	if inPreview {
		return nil
	}
	isJob := hook != "" || spec.Mode.ReplicatedJob != nil || spec.Mode.GlobalJob != nil
	key := strings.TrimPrefix(spec.Name, stack+"_")
	if hook == project.HookMask || isJob && slices.Contains(previewstate.MaskingHooks.Get(tx, stack).Value, key) {
		return errkind.Invalid("service %s is a masking hook, which runs only in previews: deploy with --preview NAME, or without the profile \"preview\"", spec.Name)
	}
	return nil
}
