package inspect

import (
	"context"
	"fmt"
	"net/netip"
	"strings"
	"time"

	units "github.com/docker/go-units"
	"github.com/moby/moby/api/types/container"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/runtime/shellquote"
)

// ContainerList returns docker's summary of containers, newest first.
func (in *Inspector) ContainerList(ctx context.Context, o dockerapi.ListOptions) ([]container.Summary, error) {
	match, err := in.listFilter(ctx, o.Filters)
	if err != nil {
		return nil, err
	}
	_, byStatus := o.Filters["status"]
	_, byExit := o.Filters["exited"]
	out := []container.Summary{}
	linkNames := in.cfg.Networks.LinkNames()
	for _, c := range in.cfg.Containers.All() {
		r := c.Record()
		if !o.All && o.Limit <= 0 && !byStatus && !byExit && !r.State.Active() && r.State.Status != container.StateRestarting {
			continue
		}
		if !match(r, c) {
			continue
		}
		s := in.Summary(c, r)
		s.Names = append(s.Names, linkNames[r.ID]...)
		if o.Size {
			s.SizeRw, s.SizeRootFs = in.sizes(ctx, r)
		}
		out = append(out, s)
		if o.Limit > 0 && len(out) == o.Limit {
			break
		}
	}
	return out, nil
}

// portKey is a port of a protocol.
type portKey struct {
	proto string
	port  uint16
}

// Summary is the line of docker ps for the record r of c.
func (in *Inspector) Summary(c *containers.Entry, r record.Container) container.Summary {
	argv := append(append([]string{}, r.Config.Entrypoint...), r.Config.Cmd...)
	s := container.Summary{
		ID: r.ID, Names: []string{"/" + r.Name}, Image: r.Config.Image, ImageID: r.Image, Command: quoteArgs(argv), Created: r.Created.Unix(),
		Labels: r.Config.Labels, State: r.State.Status, Status: statusText(r.State, c.Health()), Mounts: in.MountPoints(r), Ports: []container.PortSummary{},
		NetworkSettings: &container.NetworkSettingsSummary{Networks: r.Networks}, ImageManifestDescriptor: r.Manifest,
	}
	if r.Damage != "" {
		s.Status += " (damaged)"
	}
	s.HostConfig.NetworkMode = string(r.HostConfig.NetworkMode)
	s.HostConfig.Annotations = r.HostConfig.Annotations
	s.Health = &container.HealthSummary{Status: container.NoHealthcheck}
	if h := health(c, r); h != nil {
		s.Health.Status, s.Health.FailingStreak = h.Status, h.FailingStreak
	}
	published := map[portKey]bool{}
	for _, hp := range r.Published() {
		published[portKey{hp.Protocol, hp.Target}] = true
		s.Ports = append(s.Ports, container.PortSummary{IP: shownHostIP(hp.HostIP), PrivatePort: hp.Target, PublicPort: hp.Published, Type: hp.Protocol})
	}
	for p := range r.Config.ExposedPorts {
		if !published[portKey{string(p.Proto()), p.Num()}] {
			s.Ports = append(s.Ports, container.PortSummary{PrivatePort: p.Num(), Type: string(p.Proto())})
		}
	}
	return s
}

func quoteArgs(argv []string) string {
	for i, a := range argv {
		if strings.ContainsAny(a, " \t\n'\"") {
			argv[i] = shellquote.Always(a)
		}
	}
	return strings.Join(argv, " ")
}

func statusText(s record.State, h *container.Health) string {
	switch s.Status {
	case container.StateRunning, container.StatePaused:
		t := "Up " + units.HumanDuration(time.Since(s.StartedAt))
		if s.Status == container.StatePaused {
			return t + " (Paused)"
		}
		if h != nil && h.Status != container.NoHealthcheck {
			if h.Status == container.Starting {
				return t + " (health: starting)"
			}
			return t + " (" + string(h.Status) + ")"
		}
		return t
	case container.StateCreated:
		return "Created"
	case container.StateDead:
		return "Dead"
	case container.StateRestarting:
		return fmt.Sprintf("Restarting (%d) %s ago", s.ExitCode, units.HumanDuration(time.Since(s.FinishedAt)))
	}
	return fmt.Sprintf("Exited (%d) %s ago", s.ExitCode, units.HumanDuration(time.Since(s.FinishedAt)))
}

// shownHostIP returns the address of a published port. The port of a task has none, which stands for all addresses.
func shownHostIP(a netip.Addr) netip.Addr {
	if !a.IsValid() {
		return netip.IPv4Unspecified()
	}
	return a
}
