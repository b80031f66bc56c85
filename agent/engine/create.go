package engine

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/events"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/agent/engine/snapshots"
	"skein/agent/engine/spec"
	"skein/agent/engine/tasks"
	"skein/runtime/errkind"
	"skein/runtime/image"
)

var validName = regexp.MustCompile(`^/?[a-zA-Z0-9][a-zA-Z0-9_.-]+$`)

// ContainerCreate makes a container from a local image; it starts nothing.
func (e *Engine) ContainerCreate(ctx context.Context, name string, req container.CreateRequest, platform string) (container.CreateResponse, error) {
	if req.Config == nil {
		return container.CreateResponse{}, errkind.Invalid("config cannot be empty in order to create a container")
	}
	img, err := e.cfg.Images.Get(ctx, req.Config.Image)
	if err != nil {
		if cerrdefs.IsNotFound(err) {
			return container.CreateResponse{}, errkind.NotFound("No such image: %s", req.Config.Image)
		}
		if _, bad := reference.ParseAnyReference(req.Config.Image); errors.Is(bad, reference.ErrReferenceInvalidFormat) {
			err = errkind.Invalid("%v", bad) // Docker's whole text
		}
		return container.CreateResponse{}, err
	}
	img, _ = img.For(platform) // of a missing variant the check tells
	foreign, err := spec.CheckPlatform(req.Config.Image, img, platform)
	if err != nil {
		return container.CreateResponse{}, err
	}
	c, warnings, err := e.create(name, req, img, nil)
	if err != nil {
		return container.CreateResponse{}, err
	}
	return container.CreateResponse{ID: c.Record().ID, Warnings: append(warnings, foreign...)}, nil
}

// create validates, merges the image's configuration, and writes the record. given is nil but for a cluster's task.
func (e *Engine) create(name string, req container.CreateRequest, img image.Image, given *tasks.Given) (*containers.Entry, []string, error) {
	if req.HostConfig == nil {
		req.HostConfig = &container.HostConfig{}
	}
	id := record.NewID()
	if name == "" {
		name = e.containers.FreeName()
	}
	if !validName.MatchString(name) {
		return nil, nil, errkind.Invalid("Invalid container name (%s), only [a-zA-Z0-9][a-zA-Z0-9_.-] are allowed", name)
	}
	rec := record.Container{
		ID: id, Name: strings.TrimPrefix(name, "/"), Created: time.Now().UTC(), Image: img.ID.String(), Config: req.Config, HostConfig: req.HostConfig,
		State:    record.State{Status: container.StateCreated, Clean: true},
		Manifest: spec.Manifest(img), DefaultRotation: e.node().Log.AddsRotation(req.HostConfig.LogConfig),
	}
	warnings, err := e.node().Complete(&rec, img)
	if err != nil {
		return nil, nil, err
	}
	if given != nil {
		rec.Task, rec.Sandbox, rec.Networks, rec.Files, rec.HostPorts = given.Task, given.Sandbox, given.Networks, given.Files, given.HostPorts
		rec.FirstStartPeriod = given.FirstStartPeriod
		rec.Sandbox.ID = id
	} else if rec.Networks, err = e.Networks.CheckEndpoints(rec.HostConfig, req.NetworkingConfig); err != nil {
		return nil, nil, err
	} else if rec.Links, err = e.Networks.CheckLinks(rec.HostConfig); err != nil {
		return nil, nil, err
	}
	c, err := e.Volumes.Register(rec)
	if err != nil {
		return nil, nil, err
	}
	c.Op.Lock() // it can be found by now, and must not start without its limit
	defer c.Op.Unlock()
	if err = os.MkdirAll(e.containers.Dir(id), 0o700); err == nil {
		err = snapshots.Create(context.Background(), e.cfg.Images, rec, img)
	}
	if err == nil {
		err = c.Update(func(*record.Container) {})
	}
	if err != nil {
		err = errors.Join(err, snapshots.Remove(context.Background(), e.cfg.Images, rec))
		c.MarkRemoved()
		e.containers.Remove(c)
		_ = os.RemoveAll(e.containers.Dir(id))
		e.Volumes.RemoveAnonymous(c.Record())
		return nil, nil, fmt.Errorf("create container %s: %w", rec.Name, err)
	}
	e.Bus.EmitContainer(rec, events.ActionCreate, nil)
	return c, warnings, nil
}
