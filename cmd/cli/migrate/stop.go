package migrate

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/runtime/shellquote"
)

// wayBackFile gets the commands that start the source's stacks again.
const wayBackFile = "way-back.txt"

// writers are the containers that have not ended and may write to the volume.
func (v *volume) writers(ctx context.Context) ([]container.Summary, error) {
	list, err := v.host.ContainerList(ctx, client.ContainerListOptions{Filters: client.Filters{}.Add("volume", v.from)})
	return slices.DeleteFunc(list.Items, func(c container.Summary) bool {
		return !slices.ContainsFunc(c.Mounts, func(m container.MountPoint) bool { return m.Name == v.from && m.RW })
	}), err
}

// running are the services that can be scaled down, and are not.
func (s *stack) running() []swarm.Service {
	return slices.DeleteFunc(slices.Clone(s.services), func(v swarm.Service) bool { return replicas(v) == 0 })
}

func replicas(s swarm.Service) uint64 {
	if r := s.Spec.Mode.Replicated; r != nil && r.Replicas != nil {
		return *r.Replicas
	}
	return 0
}

// stops reports whether a container ends with the stack's stop.
func (s *stack) stops(c container.Summary) bool {
	return slices.Contains(s.containers, c.ID) || slices.ContainsFunc(s.services, func(v swarm.Service) bool {
		return v.ID == c.Labels["com.docker.swarm.service.id"] && v.Spec.Mode.Replicated != nil
	})
}

func (h *host) scale(ctx context.Context, id string, n uint64) error {
	r, err := h.ServiceInspect(ctx, id, client.ServiceInspectOptions{})
	if err != nil || r.Service.Spec.Mode.Replicated == nil {
		return err
	}
	r.Service.Spec.Mode.Replicated.Replicas = &n
	_, err = h.ServiceUpdate(ctx, id, client.ServiceUpdateOptions{Version: r.Service.Version, Spec: r.Service.Spec})
	return err
}

// noteWayBack adds to the file: after a run that was killed, the source no longer knows its numbers.
func (c *carrier) noteWayBack() error {
	var text strings.Builder
	for _, s := range c.stopped() {
		for _, service := range s.running() {
			fmt.Fprintf(&text, "docker -H %s service scale -d %s=%d\n", shellquote.Word(c.src.address), service.Spec.Name, replicas(service))
		}
		if len(s.containers) > 0 {
			fmt.Fprintf(&text, "docker -H %s start %s\n", shellquote.Word(c.src.address), strings.Join(s.containers, " "))
		}
	}
	f, err := os.OpenFile(filepath.Join(c.dir, wayBackFile), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	_, err = f.WriteString(text.String())
	return errors.Join(err, f.Sync(), f.Close())
}

// stop returns when nothing writes to the volumes any more.
func (c *carrier) stop(ctx context.Context) error {
	if err := c.noteWayBack(); err != nil {
		return err
	}
	for _, s := range c.stopped() {
		c.say("Stopping %s on the source", s.name)
		for _, service := range s.running() {
			if err := c.src.scale(ctx, service.ID, 0); err != nil {
				return fmt.Errorf("stop service %s: %w", service.Spec.Name, err)
			}
		}
		for _, id := range slices.Backward(s.containers) { // what others depend on was made first
			if _, err := c.src.ContainerStop(ctx, id, client.ContainerStopOptions{}); err != nil {
				return fmt.Errorf("stop container %.12s: %w", id, err)
			}
		}
	}
	return await(ctx, stopLimit, func() error {
		for _, cp := range c.copies {
			if writers, err := cp.writers(ctx); err != nil || len(writers) > 0 {
				return errors.Join(err, fmt.Errorf("volume %s is still in use on %s", cp.from, cp.host.address))
			}
		}
		return nil
	})
}

// restart undoes the stop.
func (c *carrier) restart(ctx context.Context) error {
	var errs []error
	for _, s := range c.stopped() {
		c.say("Starting %s on the source again", s.name)
		for _, service := range s.running() {
			errs = append(errs, c.src.scale(ctx, service.ID, replicas(service)))
		}
		for _, id := range s.containers {
			_, err := c.src.ContainerStart(ctx, id, client.ContainerStartOptions{})
			errs = append(errs, err)
		}
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("start the source's stacks again: %w: %s has the commands", err, filepath.Join(c.dir, wayBackFile))
	}
	return nil
}
