package volume

import (
	"fmt"
	"maps"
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

// HasLocal reports whether a service mounts a local volume by this very name.
func HasLocal(spec *swarm.ServiceSpec, name string) bool {
	c := spec.TaskTemplate.ContainerSpec
	return c != nil && slices.ContainsFunc(c.Mounts, func(m mount.Mount) bool { return m.Source == name && IsLocal(m) && !strings.Contains(name, "{{") })
}
