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
		rest, ours := strings.CutPrefix(label, group+".")
		dot := strings.LastIndexByte(rest, '.')
		if !ours && label != group {
			continue
		}
		if !ours || dot < 1 {
			return nil, fmt.Errorf("label %.100q is unknown: want %s.VOLUME.KEY", label, group)
		}
		name := rest[:dot]
		if byVolume[name] == nil {
			byVolume[name] = new(defaults(name))
		}
		if err := set(byVolume[name], rest[dot+1:], labels[label]); err != nil {
			return nil, fmt.Errorf("label %.200s: %w", label, err)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(byVolume)) {
		list = append(list, *byVolume[name])
	}
	return list, nil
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
