package backups

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/protobuf/proto"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/record"
	"skein/agent/engine/tasks"
	"skein/agent/engine/volumeservice"
	"skein/agent/volumes"
	"skein/manager/api"
	"skein/manager/api/backup/destination"
	"skein/manager/api/backuppb"
	"skein/manager/api/volume"
	"skein/runtime/backoff"
	"skein/runtime/errkind"
)

// scratchLabel is on the container and the volumes of a rehearsal. Its value is the rehearsal's id.
const scratchLabel = "io.skein.backup.scratch"

const (
	checkPause = time.Second
	// stayUp is all that can be asked of a service without a check.
	stayUp = 10 * time.Second
)

// sandbox is a container of a service that can reach nothing, on scratch volumes.
type sandbox struct {
	id        string
	created   time.Time
	scratch   map[string]string // by the volume or the path that each stands for
	fromImage map[string]bool   // those of the keys of scratch that get the image's files, as a new volume does
	container string
}

func newSandbox() *sandbox {
	return &sandbox{id: api.NewID(), created: time.Now(), scratch: map[string]string{}, fromImage: map[string]bool{}}
}

// addVolume returns the scratch volume that is to stand for a volume or a path.
func (box *sandbox) addVolume(name string) volumes.Volume {
	box.scratch[name] = record.NewID()
	return volumes.Volume{Name: box.scratch[name], Anonymous: true, Labels: map[string]string{scratchLabel: box.id}}
}

func (s *Server) removeSandbox(ctx context.Context, box *sandbox) error {
	return errors.Join(s.removeScratch(context.WithoutCancel(ctx), scratchLabel+"="+box.id), s.Secrets.Remove(box.id))
}

// rehearse restores volumes as scratch ones, runs a service on them that can reach nothing, and says what it has passed.
func (s *Server) rehearse(ctx context.Context, list []volumeservice.Restoring, r *backuppb.Rehearsal) (proof volume.Proof, err error) {
	box := newSandbox()
	defer func() { err = errors.Join(err, s.removeSandbox(ctx, box)) }()
	var restored int64
	for i, v := range list {
		list[i].Unpack = func(dir string) error {
			if err := v.Unpack(dir); err != nil {
				return err
			}
			size, err := unpackedSize(dir)
			restored += size
			return err
		}
		list[i].Volume = box.addVolume(v.Volume.Name)
	}
	if err := s.Volumes.Restore(ctx, list...); err != nil {
		return "", err
	}
	if restored == 0 { // A database would set itself up anew, and pass every check.
		return "", errkind.Precondition("it is empty: check that the volume is mounted where the app keeps its data")
	}
	if err := s.start(ctx, box, r); err != nil {
		return "", err
	}
	ctx, cancel := withCheckTimeout(ctx, time.Duration(r.Timeout))
	defer cancel()
	return s.prove(ctx, box.container, r.Check)
}

func withCheckTimeout(ctx context.Context, timeout time.Duration) (context.Context, context.CancelFunc) {
	return context.WithTimeoutCause(ctx, timeout, fmt.Errorf("it has not passed within %v", timeout))
}

// start starts the container of a sandbox whose volumes are made.
func (s *Server) start(ctx context.Context, box *sandbox, r *backuppb.Rehearsal) error {
	req, err := s.request(ctx, box, r)
	if err != nil {
		return err
	}
	if err := s.Pull(ctx, &api.PullImageRequest{Image: req.Config.Image}); err != nil {
		return err
	}
	if err := s.mountAnonymous(ctx, req, box); err != nil {
		return err
	}
	made, err := s.Containers.ContainerCreate(ctx, "skein-verify-"+box.id, req, "")
	if err != nil {
		return err
	}
	box.container = made.ID
	for name, as := range box.scratch { // after a prune the container would have got an empty one, on which a database starts well
		if s.Volumes.StoredLabel(as, scratchLabel) != box.id {
			return errkind.Conflict("the restored copy of volume %s was removed meanwhile: try again", name)
		}
	}
	return s.Containers.ContainerStart(ctx, made.ID)
}

// request is the service's container without all that reaches beyond it: networks, devices, other namespaces, writable mounts.
func (s *Server) request(ctx context.Context, box *sandbox, r *backuppb.Rehearsal) (req container.CreateRequest, err error) {
	var a api.Assignment
	var spec swarm.TaskSpec
	if err := errors.Join(proto.Unmarshal(r.Assignment, &a), json.Unmarshal(a.SpecJson, &spec)); err != nil || spec.ContainerSpec == nil {
		return req, errkind.Invalid("the service cannot be read: %v", err)
	}
	dependencies := map[string]*api.DependencyRecord{}
	for _, encoded := range r.Dependencies {
		d := &api.DependencyRecord{}
		if err := proto.Unmarshal(encoded, d); err != nil {
			return req, errkind.Invalid("a secret or config cannot be read: %v", err)
		}
		dependencies[d.Id] = d
	}
	a.TaskId = box.id
	req, files, err := tasks.Rehearsal(&a, spec, s.Hostname, func(id string) *api.DependencyRecord { return dependencies[id] })
	if err != nil {
		return req, err
	}
	req.Config.Labels = map[string]string{scratchLabel: box.id}
	own := req.HostConfig
	req.HostConfig = &container.HostConfig{
		NetworkMode: "none", LogConfig: container.LogConfig{Type: "json-file"},
		ReadonlyRootfs: own.ReadonlyRootfs, Init: own.Init, GroupAdd: own.GroupAdd, ShmSize: own.ShmSize, Tmpfs: own.Tmpfs,
		CapAdd: own.CapAdd, CapDrop: own.CapDrop, SecurityOpt: own.SecurityOpt, Sysctls: own.Sysctls, UsernsMode: own.UsernsMode,
		Resources: container.Resources{Memory: own.Memory, NanoCPUs: own.NanoCPUs, PidsLimit: own.PidsLimit, Ulimits: own.Ulimits},
	}
	req.HostConfig.ExtraHosts = loopbackHosts(req.Config.Hostname)
	for _, m := range own.Mounts {
		req.HostConfig.Mounts = append(req.HostConfig.Mounts, s.harmless(ctx, m, box))
	}
	written, err := s.Secrets.Write(box.id, files)
	for _, f := range written {
		req.HostConfig.Mounts = append(req.HostConfig.Mounts, mount.Mount{Type: mount.TypeBind, Source: f.Source, Target: f.Target, ReadOnly: true})
	}
	return req, err
}

// loopbackHosts lets a container without a network look up its own name, as RabbitMQ does at its start.
func loopbackHosts(hostname string) []string {
	short, _, isDotted := strings.Cut(hostname, ".")
	if short == "" || strings.ContainsAny(hostname, ": \t\n") {
		return nil // The hosts file cannot hold such a name.
	}

	hosts := []string{hostname + ":127.0.0.1"}
	if isDotted {
		hosts = append(hosts, short+":127.0.0.1")
	}
	return hosts
}

// mountAnonymous mounts restored anonymous volumes at the paths for which the container would get empty ones.
func (s *Server) mountAnonymous(ctx context.Context, req container.CreateRequest, box *sandbox) error {
	img, err := s.Images.ImageInspect(ctx, req.Config.Image)
	if err != nil {
		return err
	}
	var declared []string
	if img.Config != nil {
		declared = slices.Sorted(maps.Keys(img.Config.Volumes))
	}

	mounts := req.HostConfig.Mounts
	isFree := func(target string) bool {
		_, isTmpfs := req.HostConfig.Tmpfs[target]
		return !isTmpfs && !slices.ContainsFunc(mounts, func(m mount.Mount) bool { return path.Clean(m.Target) == path.Clean(target) })
	}
	if volume.IsRedisImage(req.Config.Image) && isFree(volume.CacheDirectory) {
		files, err := s.redisMounts(box, slices.Contains(declared, volume.CacheDirectory))
		if err != nil {
			return err
		}
		mounts = append(mounts, files...)
	}
	for _, target := range declared {
		if isFree(target) {
			mounts = append(mounts, mount.Mount{Type: mount.TypeVolume, Target: target})
		}
	}

	names := slices.Sorted(maps.Keys(box.scratch))
	for i, m := range mounts {
		saved := slices.IndexFunc(names, func(name string) bool { return volume.IsUnnamedAt(name, m.Target) })
		if m.Type == mount.TypeVolume && m.Source == "" && saved >= 0 {
			mounts[i].Source = box.scratch[names[saved]]
			mounts[i].VolumeOptions = &mount.VolumeOptions{NoCopy: !box.fromImage[names[saved]]}
		}
	}
	req.HostConfig.Mounts = mounts
	return nil
}

// redisMounts returns the mount of the saved files that a task of Redis would get, if the backup has any. Its image may declare no volume,
// and a server that starts without its files passes every check.
func (s *Server) redisMounts(box *sandbox, isDeclared bool) ([]mount.Mount, error) {
	var declared, undeclared string
	for name, scratch := range box.scratch {
		if volume.IsUndeclaredCache(name) {
			undeclared = scratch
		} else if volume.IsUnnamedAt(name, volume.CacheDirectory) {
			declared = scratch
		}
	}
	if declared == "" && undeclared == "" {
		return nil, nil
	}

	slot := volume.RedisSlot{Persists: true, ImageDeclares: isDeclared, HasDeclared: declared != "", HasUndeclared: undeclared != ""}
	if !slot.UsesUndeclared() {
		return []mount.Mount{{Type: mount.TypeVolume, Target: volume.CacheDirectory}}, nil
	}

	folder, err := s.Volumes.Store().NewestFolder(undeclared)
	if folder == "" {
		return nil, err
	}
	options := &mount.VolumeOptions{NoCopy: true, Subpath: folder}
	return []mount.Mount{{Type: mount.TypeVolume, Source: undeclared, Target: volume.CacheDirectory, VolumeOptions: options}}, nil
}

// harmless puts a restored volume, or an empty one, in place of a mount through which data could be changed.
func (s *Server) harmless(ctx context.Context, m mount.Mount, box *sandbox) mount.Mount {
	empty := mount.Mount{Type: mount.TypeVolume, Target: m.Target}
	name := path.Clean(m.Source)
	// A cluster volume has no backup, so a restored volume of its name is another one. An empty volume can stand for it.
	isNamesake := m.Type == mount.TypeCluster && !box.fromImage[name]
	switch {
	case box.scratch[name] != "" && !isNamesake:
		options := &mount.VolumeOptions{NoCopy: !box.fromImage[name]}
		if m.VolumeOptions != nil {
			options.Subpath = m.VolumeOptions.Subpath
			options.NoCopy = options.NoCopy || m.VolumeOptions.NoCopy
		}
		return mount.Mount{Type: mount.TypeVolume, Source: box.scratch[name], Target: m.Target, ReadOnly: m.ReadOnly, VolumeOptions: options}
	case m.Type == mount.TypeVolume:
		if _, err := s.Volumes.VolumeInspect(ctx, m.Source); err != nil || !m.ReadOnly {
			return empty
		}
	case m.Type == mount.TypeCluster:
		return empty
	case m.Type == mount.TypeBind:
		st, err := os.Stat(m.Source)
		switch {
		case err != nil, st.IsDir() && !m.ReadOnly:
			return empty
		case !st.IsDir() && !st.Mode().IsRegular(): // a socket takes writes also when it is read-only
			m.Source = os.DevNull
		}
		m.ReadOnly = true
	}
	return m
}

// prove waits for the health check, and then runs check once. Without a health check, check is repeated until it passes.
func (s *Server) prove(ctx context.Context, id string, check []string) (volume.Proof, error) {
	c, err := s.Containers.ContainerInspect(ctx, id, false)
	if err != nil {
		return "", err
	}
	health := healthCommand(c.Config)
	switch {
	case health == nil && check == nil:
		if err := backoff.Sleep(ctx, stayUp); err != nil {
			return "", context.Cause(ctx)
		}
		return volume.ProofStarted, s.alive(ctx, id)
	case health == nil:
		return volume.ProofChecked, s.await(ctx, id, "check", check)
	}
	if err := s.await(ctx, id, "healthcheck", health); err != nil || check == nil {
		return volume.ProofHealthy, err
	}
	return volume.ProofHealthyAndChecked, s.exec(ctx, id, "check", check, nil)
}

// proofInWords is what a person reads of each proof.
var proofInWords = map[volume.Proof]string{
	volume.ProofStarted:           fmt.Sprintf("the service has run for %v; it has no health check, and no check was given", stayUp),
	volume.ProofLoaded:            "the service has loaded the dump",
	volume.ProofHealthy:           "the health check has passed",
	volume.ProofChecked:           "the check has passed",
	volume.ProofHealthyAndChecked: "the health check and the check have passed",
}

func healthCommand(c *container.Config) []string {
	if c.Healthcheck == nil || len(c.Healthcheck.Test) < 2 {
		return nil
	}
	how, words := c.Healthcheck.Test[0], c.Healthcheck.Test[1:]
	switch {
	case how == "CMD":
		return words
	case how != "CMD-SHELL":
		return nil
	case len(c.Shell) > 0:
		return slices.Concat(c.Shell, words)
	}
	return slices.Concat([]string{"/bin/sh", "-c"}, words)
}

// await repeats a command until it passes, or the container has ended.
func (s *Server) await(ctx context.Context, id, setting string, command []string) (last error) {
	for {
		err := s.exec(ctx, id, setting, command, nil)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil {
			last = err
		}
		if backoff.Sleep(ctx, checkPause) != nil {
			return errors.Join(context.Cause(ctx), last)
		}
		if err := s.alive(ctx, id); err != nil {
			return err
		}
	}
}

func (s *Server) alive(ctx context.Context, id string) error {
	c, err := s.Containers.ContainerInspect(ctx, id, false)
	if err != nil || c.State.Running {
		return err
	}
	said := &destination.Tail{Limit: maxSaid}
	_ = s.Containers.ContainerLogs(ctx, id, dockerapi.LogOptions{Stdout: true, Stderr: true, Tail: 10}, func(l dockerapi.LogLine) error {
		_, err := said.Write(l.Line)
		return err
	}) // the exit code says enough
	return fmt.Errorf("the service exited with %d: %q", c.State.ExitCode, said)
}

// RemoveLeftovers removes what rehearsals have left that a crash cut short. It is called before any may begin.
func (s *Server) RemoveLeftovers(ctx context.Context) error {
	return s.removeScratch(ctx, scratchLabel)
}

// removeScratch goes by label and name together: any user can set a label.
func (s *Server) removeScratch(ctx context.Context, label string) error {
	containers, err := s.Containers.ContainerList(ctx, dockerapi.ListOptions{All: true, Filters: dockerapi.Filters{"label": {label}}})
	for _, c := range containers {
		if slices.Contains(c.Names, "/skein-verify-"+c.Labels[scratchLabel]) {
			err = errors.Join(err, s.Containers.ContainerRemove(ctx, c.ID, true, true))
		}
	}
	return errors.Join(err, s.Volumes.RemoveScratch(ctx, label))
}
