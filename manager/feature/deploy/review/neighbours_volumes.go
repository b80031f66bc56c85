package review

import (
	"fmt"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
)

// volumeUse is how some services mount one volume. It is zero if none does.
type volumeUse struct {
	mounted, written bool
	// declared is set if a mount would create the volume for its stack, or with a driver. That of an external volume only names it.
	declared bool
}

// volumeUses returns the named volumes of some specs. A template is left out, since it stands for a volume of each task or node.
func volumeUses(specs ...*swarm.ServiceSpec) map[string]volumeUse {
	uses := map[string]volumeUse{}
	for _, spec := range specs {
		if spec.TaskTemplate.ContainerSpec == nil {
			continue
		}

		for _, m := range spec.TaskTemplate.ContainerSpec.Mounts {
			if m.Type != mount.TypeVolume || m.Source == "" || strings.Contains(m.Source, "{{") {
				continue
			}

			use := uses[m.Source]
			use.mounted = true
			use.written = use.written || !m.ReadOnly
			if o := m.VolumeOptions; o != nil && (o.Labels[api.StackLabel] != "" || o.DriverConfig != nil) {
				use.declared = true
			}
			uses[m.Source] = use
		}
	}
	return uses
}

// volumeNotices covers the volumes that the stack begins to read without having asked to share them, and those that lose their last writer.
func (c stackChange) volumeNotices() (notices []project.PlanNotice) {
	before, after := volumeUses(c.before.AllSpecs()...), volumeUses(c.after.AllSpecs()...)

	for _, name := range ledger.SortedKeys(before, after) {
		var text string
		switch {
		case !before[name].mounted && after[name].declared && !after[name].written:
			text = c.describeSharing(name)
		case before[name].written && !after[name].written:
			text = c.describeLostWriter(name)
		}

		if text != "" {
			notices = append(notices, project.PlanNotice{Severity: project.Warns, Text: text, AboutData: true})
		}
	}
	return notices
}

func (c stackChange) describeSharing(volume string) string {
	// A neighbour that only reads an external volume has been waiting for its owner.
	users := c.neighboursWith(func(spec *swarm.ServiceSpec) bool {
		use := volumeUses(spec)[volume]
		return use.declared || use.written
	})
	if len(users) == 0 {
		return ""
	}

	return fmt.Sprintf("stack %s will read volume %s, which it shares with %s", c.stack, volume, c.name(users))
}

func (c stackChange) describeLostWriter(volume string) string {
	users := c.neighboursWith(func(spec *swarm.ServiceSpec) bool { return volumeUses(spec)[volume].mounted })
	for _, svc := range users {
		if volumeUses(svc.Spec)[volume].written {
			return ""
		}
	}
	if len(users) == 0 {
		return ""
	}

	return fmt.Sprintf("no service will write to volume %s any more: %s will keep reading the files that it has now", volume, c.name(users))
}
