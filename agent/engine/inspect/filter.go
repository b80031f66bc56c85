package inspect

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/network"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/runtime/errkind"
)

// listFilter compiles docker's container filters; an unknown key is an error.
func (in *Inspector) listFilter(ctx context.Context, f dockerapi.Filters) (func(record.Container, *containers.Entry) bool, error) {
	var preds []func(record.Container, *containers.Entry) bool
	anyOf := func(values []string, f func(record.Container, *containers.Entry, string) bool) {
		preds = append(preds, func(r record.Container, c *containers.Entry) bool {
			for _, v := range values {
				if f(r, c, v) {
					return true
				}
			}
			return false
		})
	}
	for key, values := range f {
		switch key {
		case "id":
			anyOf(values, func(r record.Container, _ *containers.Entry, v string) bool { return strings.HasPrefix(r.ID, v) })
		case "name":
			named := f.Names("name")
			preds = append(preds, func(r record.Container, _ *containers.Entry) bool { return named(r.Name, "/"+r.Name) })
		case "label":
			preds = append(preds, func(r record.Container, _ *containers.Entry) bool { return f.MatchLabels(r.Config.Labels) })
		case "annotation":
			asLabels := dockerapi.Filters{"label": values}
			preds = append(preds, func(r record.Container, _ *containers.Entry) bool {
				return asLabels.MatchLabels(r.HostConfig.Annotations)
			})
		case "status":
			for _, v := range values {
				if err := container.ValidateContainerState(container.ContainerState(v)); err != nil {
					return nil, errkind.Invalid("invalid filter 'status=%s'", v)
				}
			}
			anyOf(values, func(r record.Container, _ *containers.Entry, v string) bool { return string(r.State.Status) == v })
		case "exited":
			for _, v := range values {
				if _, err := strconv.Atoi(v); err != nil {
					return nil, errkind.Invalid("invalid filter 'exited=%s'", v)
				}
			}
			anyOf(values, func(r record.Container, _ *containers.Entry, v string) bool {
				return r.State.Status == container.StateExited && strconv.Itoa(r.State.ExitCode) == v
			})
		case "ancestor":
			var ids []string
			for _, v := range values {
				if img, err := in.cfg.Images.Get(ctx, v); err == nil {
					for _, variant := range img.Local() {
						ids = append(ids, variant.ID.String())
					}
				}
			}
			preds = append(preds, func(r record.Container, _ *containers.Entry) bool {
				return slices.Contains(ids, r.Image) || slices.Contains(values, r.Config.Image)
			})
		case "network":
			anyOf(values, func(r record.Container, _ *containers.Entry, v string) bool {
				for n, s := range r.Networks {
					if n == v || strings.HasPrefix(s.NetworkID, v) {
						return true
					}
				}
				return false
			})
		case "health":
			for _, v := range values {
				if err := container.ValidateHealthStatus(container.HealthStatus(v)); err != nil {
					return nil, errkind.Invalid("invalid filter 'health=%s'", v)
				}
			}
			anyOf(values, func(_ record.Container, c *containers.Entry, v string) bool {
				h := c.Health()
				return h == nil && v == "none" || h != nil && string(h.Status) == v
			})
		case "before", "since", "publish", "expose", "volume", "is-task":
			p, err := in.simpleFilter(key, values)
			if err != nil {
				return nil, err
			}
			preds = append(preds, p)
		default:
			return nil, errkind.Invalid("invalid filter '%s'", key)
		}
	}
	return func(r record.Container, c *containers.Entry) bool {
		for _, p := range preds {
			if !p(r, c) {
				return false
			}
		}
		return true
	}, nil
}

func (in *Inspector) ageFilter(key string, values []string) (func(record.Container, *containers.Entry) bool, error) {
	if len(values) != 1 {
		return nil, errkind.Invalid("invalid filter '%s': want one container", key)
	}
	c, err := in.cfg.Containers.Find(values[0])
	if err != nil {
		return nil, err
	}
	at := c.Record().Created
	return func(r record.Container, _ *containers.Entry) bool {
		if key == "before" {
			return r.Created.Before(at)
		}
		return r.Created.After(at)
	}, nil
}

func (in *Inspector) simpleFilter(key string, values []string) (func(record.Container, *containers.Entry) bool, error) {
	switch key {
	case "before", "since":
		return in.ageFilter(key, values)
	case "is-task":
		want, err := strconv.ParseBool(strings.Join(values, ""))
		if err != nil {
			return nil, errkind.Invalid("invalid filter 'is-task=%s'", strings.Join(values, ","))
		}
		return func(r record.Container, _ *containers.Entry) bool { return (r.Task != "") == want }, nil
	case "volume":
		return func(r record.Container, _ *containers.Entry) bool {
			for _, m := range in.MountPoints(r) {
				if slices.Contains(values, m.Source) || slices.Contains(values, m.Destination) || slices.Contains(values, m.Name) {
					return true
				}
			}
			return false
		}, nil
	}
	return portFilter(key, values)
}

// portFilter matches published or exposed ports: FROM[-TO][/PROTOCOL].
func portFilter(key string, values []string) (func(record.Container, *containers.Entry) bool, error) {
	var want []network.PortRange
	for _, v := range values {
		r, err := network.ParsePortRange(v)
		if err != nil {
			return nil, errkind.Invalid("invalid filter '%s=%s': %v", key, v, err)
		}
		want = append(want, r)
	}
	in := func(number uint16, proto network.IPProtocol) bool {
		return slices.ContainsFunc(want, func(r network.PortRange) bool {
			return r.Proto() == proto && r.Start() <= number && number <= r.End()
		})
	}
	return func(r record.Container, _ *containers.Entry) bool {
		for p, bs := range portMap(r) {
			if key == "expose" && in(p.Num(), p.Proto()) {
				return true
			}
			for _, b := range bs {
				if n, err := strconv.ParseUint(b.HostPort, 10, 16); err == nil && key == "publish" && in(uint16(n), p.Proto()) {
					return true
				}
			}
		}
		return false
	}, nil
}
