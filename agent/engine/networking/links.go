package networking

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"

	"skein/agent/engine/containers"
	"skein/agent/engine/localnet"
	"skein/agent/engine/record"
	"skein/runtime/errkind"
)

// CheckLinks checks the links of a new container.
func (nw *Service) CheckLinks(hc *container.HostConfig) ([]record.Link, error) {
	if hc.NetworkMode.IsUserDefined() || len(hc.Links) == 0 {
		return nil, nil // there they are the endpoint's
	}
	if hc.NetworkMode.IsHost() || hc.NetworkMode.IsContainer() || hc.NetworkMode.IsNone() {
		return nil, errkind.Invalid("conflicting options: %s type networking can't be used with links. This would result in undefined behavior", hc.NetworkMode.NetworkName())
	}
	var out []record.Link
	for _, s := range hc.Links {
		name, alias, err := localnet.ParseLink(s)
		if err != nil {
			return nil, err
		}
		c, err := nw.cfg.Containers.Find(name)
		if err != nil {
			return nil, errkind.Invalid("could not get container for %s: No such container: %s", name, name) // see CheckEndpoints
		}
		if c.Record().HostConfig.NetworkMode.IsHost() {
			return nil, errkind.Invalid("conflicting options: host type networking can't be used with links. This would result in undefined behavior")
		}
		out = append(out, record.Link{ID: c.Record().ID, Alias: alias})
	}
	return out, nil
}

// LinkRemove deletes a container's link. As with Docker, a running container keeps the line in its hosts file until its next start.
func (nw *Service) LinkRemove(_ context.Context, ref, alias string) error {
	c, err := nw.cfg.Containers.Acquire(ref)
	if err != nil {
		return err
	}
	defer c.Op.Unlock()
	old := c.Record()
	next := old
	i := slices.IndexFunc(next.Links, func(l record.Link) bool { return l.Alias == alias })
	if i < 0 {
		return errkind.NotFound("No such container: %s/%s", ref, alias)
	}
	next.Links = slices.Concat(next.Links[:i], next.Links[i+1:])
	hc := *next.HostConfig
	hc.Links = nw.Links(next)
	return c.Commit(func(r *record.Container) { r.Links, r.HostConfig = next.Links, &hc },
		func(r *record.Container) { r.Links, r.HostConfig = old.Links, old.HostConfig })
}

// linked lists the containers that r links to and that are still there.
func (nw *Service) linked(r record.Container) map[record.Link]record.Container {
	out := map[record.Link]record.Container{}
	for _, l := range r.Links {
		if c := nw.cfg.Containers.ByID(l.ID); c != nil {
			out[l] = c.Record()
		}
	}
	return out
}

// checkLinked refuses to start a container whose links lead nowhere.
func (nw *Service) checkLinked(r record.Container) error {
	for l, o := range nw.linked(r) {
		if !o.State.Active() {
			return errkind.Conflict("Cannot link to a non running container: /%s AS /%s/%s", o.Name, r.Name, l.Alias)
		}
	}
	return nil
}

// linkLines are the lines of a container's hosts file for those that it links to.
func (nw *Service) linkLines(r record.Container) string {
	var b strings.Builder
	linked := nw.linked(r)
	for _, l := range r.Links {
		o, ok := linked[l]
		if !ok {
			continue
		}
		names := []string{l.Alias, o.Config.Hostname}
		if l.Alias != o.Name {
			names = append(names, o.Name)
		}
		for _, ep := range o.Sandbox.Bridges {
			if n, err := nw.cfg.Local.Find(ep.BridgeID); err != nil || n.Name != localnet.DefaultBridge {
				continue
			}
			if ep.Addr4.IsValid() {
				fmt.Fprintf(&b, "%s\t%s\n", ep.Addr4.Addr(), strings.Join(names, " "))
			}
			if ep.Addr6.IsValid() {
				fmt.Fprintf(&b, "%s\t%s\n", ep.Addr6.Addr(), strings.Join(names, " "))
			}
		}
	}
	return b.String()
}

// Links writes a container's links as docker shows them.
func (nw *Service) Links(r record.Container) []string {
	var out []string
	linked := nw.linked(r)
	for _, l := range r.Links {
		if o, ok := linked[l]; ok {
			out = append(out, fmt.Sprintf("/%s:/%s/%s", o.Name, r.Name, l.Alias))
		}
	}
	return out
}

// LinkNames are the names that others have for containers, "/other/alias", by the container's id.
func (nw *Service) LinkNames() map[string][]string {
	out := map[string][]string{}
	for _, c := range nw.cfg.Containers.All() {
		r := c.Record()
		for _, l := range r.Links {
			out[l.ID] = append(out[l.ID], "/"+r.Name+"/"+l.Alias)
		}
	}
	for _, names := range out {
		slices.Sort(names)
	}
	return out
}

// updateLinksTo writes the new address of a container to the hosts files of running containers that link to it.
func (nw *Service) updateLinksTo(id string) {
	for _, c := range nw.cfg.Containers.All() {
		r := c.Record()
		if !r.State.Active() || !slices.ContainsFunc(r.Links, func(l record.Link) bool { return l.ID == id }) {
			continue
		}
		if err := nw.refreshLinks(c); err != nil {
			nw.cfg.Logger.Error("update a linked container's address in the hosts file", "container", r.Name, "err", err)
		}
	}
}

// refreshLinks rewrites the lines of a running container's hosts file that name those that it links to; the others may be its own.
func (nw *Service) refreshLinks(c *containers.Entry) error {
	r := c.Record()
	path := filepath.Join(nw.cfg.Containers.Dir(r.ID), "hosts")
	b, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	lines := strings.Split(string(b), "\n")
	changed := false
	for _, want := range strings.Split(nw.linkLines(r), "\n") {
		addr, names, ok := strings.Cut(want, "\t")
		for i, have := range lines {
			old, same, is := strings.Cut(have, "\t")
			if ok && is && same == names && strings.Contains(old, ":") == strings.Contains(addr, ":") && old != addr {
				lines[i], changed = want, true
			}
		}
	}
	if !changed {
		return nil
	}
	return nw.writeNetworkFile(r, "hosts", []byte(strings.Join(lines, "\n")))
}
