package volume

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
)

// Settings reads the labels GROUP.VOLUME.KEY of a service, by volume.
func Settings[T any](labels map[string]string, group string, defaults func(volume string) T, set func(to *T, key, value string) error) (list []T, _ error) {
	byVolume := map[string]*T{}
	for _, label := range slices.Sorted(maps.Keys(labels)) {
		if !strings.HasPrefix(label+".", group+".") {
			continue
		}
		name, key, ok := SplitLabel(label, group)
		if !ok {
			return nil, fmt.Errorf("label %.100q is unknown: want %s.VOLUME.KEY", label, group)
		}
		if byVolume[name] == nil {
			byVolume[name] = new(defaults(name))
		}
		if err := set(byVolume[name], key, labels[label]); err != nil {
			return nil, fmt.Errorf("label %.200s: %w", label, err)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byVolume)) {
		list = append(list, *byVolume[name])
	}
	return list, nil
}

// SplitLabel reads GROUP.VOLUME.KEY.
func SplitLabel(label, group string) (volume, key string, ok bool) {
	rest, ours := strings.CutPrefix(label, group+".")
	dot := strings.LastIndexByte(rest, '.')
	if !ours || dot < 1 {
		return "", "", false
	}
	return rest[:dot], rest[dot+1:], true
}

// KeyEnabled with the value "off" is how a file ends the backups or the standby copy of a volume.
const KeyEnabled = "enabled"

// IsOff reports whether a value turns a policy off. YAML has two words for that.
func IsOff(value string) bool { return value == "off" || value == "false" }

// Policies is Settings for backups and standby copies. It leaves out the volumes for which they are turned off.
func Policies[T any](labels map[string]string, group string, defaults func(volume string) T, set func(to *T, key, value string) error) ([]T, error) {
	settings := maps.Clone(labels)
	for _, label := range slices.Sorted(maps.Keys(labels)) {
		name, key, ok := SplitLabel(label, group)
		if !ok {
			continue
		}
		off := group + "." + name + "." + KeyEnabled
		if _, turnedOff := labels[off]; !turnedOff {
			continue
		}
		if !IsOff(labels[off]) {
			return nil, fmt.Errorf("label %.200s: want off, or remove the label", off)
		}
		if key != KeyEnabled {
			return nil, fmt.Errorf("label %.200s contradicts %.200s=off: remove one of them", label, off)
		}
		delete(settings, label)
	}
	return Settings(settings, group, defaults, set)
}

// HasSettings reports whether there are labels of a group. It costs less than Settings.
func HasSettings(labels map[string]string, group string) bool {
	for label := range labels {
		if strings.HasPrefix(label, group) && strings.HasPrefix(label[len(group):], ".") {
			return true
		}
	}
	return false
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
