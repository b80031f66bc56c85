package spec

import (
	"maps"
	"path"
	"path/filepath"
	"regexp"
	"slices"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"skein/agent/engine/record"
	"skein/agent/volumes"
	"skein/manager/api"
	"skein/runtime/errkind"
)

// checkVolumeMount refuses what the local driver does not know.
func checkVolumeMount(m mount.Mount) error {
	if m.Source != "" {
		if err := volumes.CheckName(m.Source); err != nil {
			return err
		}
	}
	o := m.VolumeOptions
	if o == nil {
		return nil
	}
	if o.Subpath != "" && m.Source == "" {
		return errkind.Invalid("invalid mount config for type \"volume\": must not set Subpath when using anonymous volumes")
	}
	if o.Subpath != "" && !filepath.IsLocal(o.Subpath) {
		return errkind.Invalid("invalid mount config for type \"volume\": subpath must be a relative path within the volume")
	}
	if d := o.DriverConfig; d != nil {
		return CheckVolumeDriver(d.Name, d.Options)
	}
	return nil
}

// CheckVolumeDriver refuses wrong options of the local driver. A plugin checks its own.
func CheckVolumeDriver(driver string, opts map[string]string) error {
	if driver != "" && driver != "local" {
		return nil
	}
	return api.CheckVolumeOptions(opts)
}

// shortName is a volume with a name of one letter in a bind.
var shortName = regexp.MustCompile(`^[a-zA-Z]:/`)

// bindShortNames makes binds of the anonymous volumes "x:/dir": the docker CLI takes the name of one letter for a Windows drive.
func bindShortNames(cfg *container.Config, hc *container.HostConfig) {
	for _, v := range slices.Sorted(maps.Keys(cfg.Volumes)) {
		if shortName.MatchString(v) {
			hc.Binds = append(slices.Clip(hc.Binds), v)
			delete(cfg.Volumes, v)
		}
	}
}

// Volumes lists the volumes of a container to be made: named in binds and mounts, anonymous ones, those of other containers, those its
// image declares. inherited are the binds of other containers. Two mounts on one target are refused; one of the container's own takes the place
// of another's.
func (n Node) Volumes(r record.Container) (list []record.Volume, inherited []mount.Mount, err error) {
	in, err := n.inherit(r.HostConfig)
	if err != nil {
		return nil, nil, err
	}
	taken := map[string]bool{}
	claim := func(target string) error {
		target = path.Clean(target)
		if taken[target] {
			return errkind.Invalid("Duplicate mount point: %s", target)
		}
		taken[target] = true
		return nil
	}
	var out []record.Volume
	add := func(m mount.Mount, driver string) error {
		if err := claim(m.Target); err != nil || m.Type != mount.TypeVolume {
			return err
		}
		v := record.Volume{Name: m.Source, Target: m.Target, ReadOnly: m.ReadOnly, Anonymous: m.Source == "", Driver: driver}
		if m.VolumeOptions != nil {
			v.NoCopy, v.Labels, v.Subpath = m.VolumeOptions.NoCopy, m.VolumeOptions.Labels, m.VolumeOptions.Subpath
			if d := m.VolumeOptions.DriverConfig; d != nil {
				v.Driver, v.Options = d.Name, d.Options
			}
		}
		out = append(out, v)
		return nil
	}
	for _, b := range r.HostConfig.Binds {
		m, err := ParseBind(b)
		if err == nil {
			err = add(m, r.HostConfig.VolumeDriver)
		}
		if err != nil {
			return nil, nil, err
		}
	}
	for _, m := range r.HostConfig.Mounts {
		if err := add(m, ""); err != nil {
			return nil, nil, err
		}
	}
	for target := range r.HostConfig.Tmpfs {
		if err := claim(target); err != nil {
			return nil, nil, err
		}
	}
	for target := range taken {
		in.drop(target)
	}
	out = append(out, in.volumes...)
	for _, v := range in.volumes {
		taken[path.Clean(v.Target)] = true
	}
	for _, m := range in.binds {
		taken[path.Clean(m.Target)] = true
	}
	for _, target := range slices.Sorted(maps.Keys(r.Config.Volumes)) {
		if taken[path.Clean(target)] {
			continue // a mount of the user's takes the place of an image's volume
		}
		m := mount.Mount{Type: mount.TypeVolume, Target: target}
		if err := checkMount(m); err != nil {
			return nil, nil, err
		}
		if err := add(m, r.HostConfig.VolumeDriver); err != nil {
			return nil, nil, err
		}
	}
	return out, in.binds, nil
}
