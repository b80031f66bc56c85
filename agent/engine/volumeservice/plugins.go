package volumeservice

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/volume"

	"skein/agent/engine/record"
	"skein/agent/volumes"
	"skein/agent/volumes/plugin"
	"skein/runtime/errkind"
)

// A plugin may take minutes. So it is called with the volume locked in vs.naming, never with vs.use.

// provide decides which driver has a volume, and lets a plugin create it. driver is the one asked for; empty takes a volume of that name
// wherever it is. The result is for Volume.Driver.
func (vs *Service) provide(ctx context.Context, want volumes.Volume, driver string) (string, error) {
	if v, err := vs.cfg.Store.Get(want.Name); err == nil {
		if driver != "" && driver != v.DriverName() {
			return "", errkind.Conflict("volume name %s already in use with driver %s: remove that volume, or choose another name", v.Name, v.DriverName())
		}
		return v.Driver, nil
	}
	if err := volumes.CheckName(want.Name); err != nil || driver == volumes.Local || driver == "" && (want.Anonymous || len(want.Options) > 0) {
		return "", err
	}
	if driver == "" {
		v, _ := vs.find(ctx, want.Name)
		return v.Driver, nil
	}
	p, err := vs.cfg.Store.Plugins.Open(ctx, driver)
	if err != nil {
		return "", err
	}
	if _, err := p.Get(ctx, want.Name); err == nil { // another node made it
		return driver, nil
	}
	return driver, p.Create(ctx, want.Name, want.Options)
}

// find returns a volume that this node has a record of, or else that a plugin has.
func (vs *Service) find(ctx context.Context, name string) (volumes.Volume, bool) {
	if v, err := vs.cfg.Store.Get(name); err == nil || volumes.CheckName(name) != nil {
		return v, err == nil
	}
	for _, p := range vs.plugins(ctx) {
		if _, err := p.Get(ctx, name); err == nil {
			return volumes.Volume{Name: name, Driver: p.Name}, true
		}
	}
	return volumes.Volume{}, false
}

// plugins returns the volume plugins that answer.
func (vs *Service) plugins(ctx context.Context) []plugin.Plugin {
	var out []plugin.Plugin
	for _, name := range vs.cfg.Store.Plugins.Names() {
		if p, err := vs.cfg.Store.Plugins.Open(ctx, name); err == nil {
			out = append(out, p)
		}
	}
	return out
}

// describe is apiVolume with what the volume's plugin says, if it answers.
func (vs *Service) describe(ctx context.Context, v volumes.Volume) volume.Volume {
	out := vs.apiVolume(v)
	if v.Driver == "" {
		return out
	}
	if p, err := vs.cfg.Store.Plugins.Open(ctx, v.Driver); err == nil {
		said, _ := p.Get(ctx, v.Name)
		out.Scope, out.Mountpoint, out.Status, out.CreatedAt = p.Scope(ctx), said.Mountpoint, said.Status, cmp.Or(said.CreatedAt, out.CreatedAt)
	}
	return out
}

// all lists the volumes that this node has a record of, and those of its plugins, by name.
func (vs *Service) all(ctx context.Context) []volume.Volume {
	byName := map[string]volume.Volume{}
	for _, v := range vs.cfg.Store.List() {
		if !standsIn(v) {
			byName[v.Name] = vs.apiVolume(v)
		}
	}
	for _, p := range vs.plugins(ctx) {
		list, err := p.List(ctx)
		if err != nil {
			vs.cfg.Logger.Warn("list volumes", "err", err)
		}
		scope := p.Scope(ctx)
		for _, said := range list {
			if v, known := byName[said.Name]; !known || v.Driver == p.Name {
				v.Name, v.Driver, v.Scope, v.Mountpoint = said.Name, p.Name, scope, said.Mountpoint
				byName[v.Name] = v
			}
		}
	}
	return slices.SortedFunc(maps.Values(byName), func(a, b volume.Volume) int { return cmp.Compare(a.Name, b.Name) })
}

// removeFromPlugin deletes a plugin's volume, then its record. With force the record goes whatever the plugin says.
func (vs *Service) removeFromPlugin(ctx context.Context, v volumes.Volume, force bool) error {
	one := []record.Volume{{Name: v.Name}}
	defer vs.naming.lock(one)()
	if err := vs.unused(v.Name); err != nil {
		return err
	}
	vs.unmountUnused(v.Name)
	p, err := vs.cfg.Store.Plugins.Open(ctx, v.Driver)
	if err == nil {
		err = p.Remove(ctx, v.Name)
	}
	if err != nil && !force {
		return fmt.Errorf("remove %s: %v: with --force this node forgets the volume", v.Name, err)
	}
	vs.cfg.Events.EmitVolume(v.Name, v.Driver, events.ActionDestroy)
	del, err := vs.cfg.Store.Remove(v.Name)
	if cerrdefs.IsNotFound(err) { // it was never used on this node
		return nil
	}
	if err != nil {
		return err
	}
	return del()
}
