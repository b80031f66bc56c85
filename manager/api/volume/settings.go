package volume

import (
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/setting"
)

// SplitLabel reads GROUP.VOLUME.KEY.
func SplitLabel(label, group string) (volume, key string, ok bool) {
	rest, ours := strings.CutPrefix(label, group+".")
	volume, key, ok = strings.CutLast(rest, ".")
	if !ours || !ok || volume == "" {
		return "", "", false
	}
	return volume, key, true
}

// KeyEnabled with the value "off" is how a file ends the backups or the standby copy of a volume.
const KeyEnabled = "enabled"

// WithPolicy checks a service's labels for backups or for standby copies, and lists the volumes for which they are not turned off.
func WithPolicy(labels map[string]string, group string) ([]string, error) {
	if err := setting.CheckGroup(setting.Service, labels, group); err != nil {
		return nil, err
	}
	offLabel := func(name string) string { return group + "." + name + "." + KeyEnabled }
	isOff := func(name string) bool { return setting.IsOff(labels[offLabel(name)]) }
	for _, label := range slices.Sorted(maps.Keys(labels)) {
		if name, key, ok := SplitLabel(label, group); ok && key != KeyEnabled && isOff(name) {
			return nil, setting.Errorf(label, "it contradicts %.200s=off: remove one of them", offLabel(name))
		}
	}
	return slices.DeleteFunc(setting.Items(labels, group), isOff), nil
}

// HasLocal reports whether a service mounts a local volume by this very name. The name may be a template that gives each slot a volume of
// its own. A global service has no slots: the id of its node stands for one.
func HasLocal(spec *swarm.ServiceSpec, name string) bool {
	hasSlots := spec.Mode.Global == nil && spec.Mode.GlobalJob == nil
	if IsTemplate(name) && !(hasSlots && isPerSlot(name)) {
		return false
	}
	c := spec.TaskTemplate.ContainerSpec
	return c != nil && slices.ContainsFunc(c.Mounts, func(m mount.Mount) bool { return m.Source == name && IsLocal(m) })
}

// IsTemplate reports whether the name of a volume is filled in for each task.
func IsTemplate(name string) bool { return strings.Contains(name, "{{") }

var (
	templateAction = regexp.MustCompile(`(?s){{.*?}}`)
	templateField  = regexp.MustCompile(`[$.][\w.]*`)
)

// MayExpandTo reports whether the source of a mount, which may be a template, could give a name to some task.
func MayExpandTo(source, name string) bool {
	if !IsTemplate(source) {
		return source == name
	}

	literals := templateAction.Split(source, -1)
	for i, text := range literals {
		literals[i] = regexp.QuoteMeta(text)
	}
	matches, _ := regexp.MatchString("^"+strings.Join(literals, ".*")+"$", name) // Only invalid UTF-8 fails, and no volume has that.
	return matches
}

// isPerSlot reports whether a template names one volume for each slot, whichever task fills the slot and wherever it runs.
func isPerSlot(template string) bool {
	usesSlot := false
	for _, action := range templateAction.FindAllString(template, -1) {
		for _, field := range templateField.FindAllString(action, -1) {
			switch field {
			case ".Task.Slot":
				usesSlot = true
			case ".Service.Name":
			default:
				return false
			}
		}
	}
	return usesSlot
}
