package migrate

import (
	"archive/tar"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/pkg/stdcopy"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/client"
	"github.com/moby/moby/client/pkg/jsonmessage"
)

// Helpers are containers and a service of an image that has nothing but skein. See package migratehelper.
const (
	labelHelper = "io.skein.migrate"
	helperImage = "skein-migrate-helper:latest"
	helperMount = "/volume"
)

func helperCommand(args ...string) []string {
	return append([]string{"/skein", "migrate-helper"}, args...)
}

// finish reads a daemon's progress to its end, and returns the error in it.
func finish(progress io.ReadCloser, err error) error {
	if err != nil {
		return err
	}
	defer progress.Close()
	return jsonmessage.DisplayJSONMessagesStream(progress, io.Discard, 0, false, nil)
}

// importHelper makes the helpers' image of a binary.
func (h *host) importHelper(ctx context.Context, binary string) error {
	program, err := os.ReadFile(binary)
	if err != nil {
		return err
	}
	var archive bytes.Buffer
	w := tar.NewWriter(&archive)
	if err = w.WriteHeader(&tar.Header{Name: "skein", Mode: 0o755, Size: int64(len(program))}); err == nil {
		_, err = w.Write(program)
	}
	if err = errors.Join(err, w.Close()); err != nil {
		return err
	}
	return finish(h.ImageImport(ctx, client.ImageImportSource{Source: &archive, SourceName: "-"}, helperImage, client.ImageImportOptions{}))
}

// startHelper starts a container that has a volume, and no network.
func (h *host) startHelper(ctx context.Context, volume string, readOnly bool) (id string, _ error) {
	r, err := h.ContainerCreate(ctx, client.ContainerCreateOptions{
		Config: &container.Config{Image: helperImage, Entrypoint: helperCommand("wait"), Labels: map[string]string{labelHelper: volume}},
		HostConfig: &container.HostConfig{NetworkMode: "none", SecurityOpt: []string{"label=disable"}, Mounts: []mount.Mount{
			{Type: mount.TypeVolume, Source: volume, Target: helperMount, ReadOnly: readOnly, VolumeOptions: &mount.VolumeOptions{NoCopy: true}},
		}},
	})
	if err == nil {
		_, err = h.ContainerStart(ctx, r.ID, client.ContainerStartOptions{})
	}
	return r.ID, err
}

// exec runs a command in a helper until ctx is done. Its output ends with an error that has its complaints.
func (h *host) exec(ctx context.Context, container string, args ...string) (in io.WriteCloser, out io.Reader, _ error) {
	created, err := h.ExecCreate(ctx, container, client.ExecCreateOptions{Cmd: helperCommand(args...), AttachStdin: true, AttachStdout: true, AttachStderr: true})
	if err != nil {
		return nil, nil, err
	}
	attached, err := h.ExecAttach(ctx, created.ID, client.ExecAttachOptions{})
	if err != nil {
		return nil, nil, err
	}
	r, w := io.Pipe()
	context.AfterFunc(ctx, func() { attached.Close(); r.Close() })
	go func() {
		var complaints bytes.Buffer
		_, err := stdcopy.StdCopy(w, &complaints, attached.Reader)
		w.CloseWithError(errors.Join(fmt.Errorf("the helper on %s has ended: %.1000s", h.address, strings.TrimSpace(complaints.String())), err))
	}()
	return attached.Conn, r, nil
}

// helperVolumes says what becomes of the volumes that helpers have mounted when those are removed.
type helperVolumes int

const (
	// keepVolumes is for the source, where helpers read the user's own data.
	keepVolumes helperVolumes = iota
	// deleteVolumes is for the cluster. A helper goes as soon as its volume is complete, so one that is left marks an unfinished copy.
	deleteVolumes
)

// removeHelpers removes all helpers and their image, also those of a run that was killed.
func (h *host) removeHelpers(ctx context.Context, volumes helperVolumes) error {
	marked := client.Filters{}.Add("label", labelHelper)
	var errs []error
	// Only the source has a helper service.
	if h.info.Swarm.ControlAvailable && volumes == keepVolumes {
		services, err := h.ServiceList(ctx, client.ServiceListOptions{Filters: marked})
		errs = append(errs, err)
		for _, s := range services.Items {
			_, err := h.ServiceRemove(ctx, s.ID, client.ServiceRemoveOptions{})
			errs = append(errs, err)
		}
	}
	// Swarm may be removing that service's containers at the same time, so this is retried.
	containersErr := await(ctx, stopLimit, func() error {
		containers, err := h.ContainerList(ctx, client.ContainerListOptions{All: true, Filters: marked})
		for _, c := range containers.Items {
			_, removeErr := h.ContainerRemove(ctx, c.ID, client.ContainerRemoveOptions{Force: true})
			if removeErr == nil && volumes == deleteVolumes {
				// The helper is gone, so a retry would not find this volume again. The user has to be told.
				errs = append(errs, h.removeUnfinishedCopy(ctx, c.Labels[labelHelper]))
			}
			if !errdefs.IsNotFound(removeErr) {
				err = errors.Join(err, removeErr)
			}
		}
		return err
	})
	errs = append(errs, containersErr)
	if _, err := h.ImageRemove(ctx, helperImage, client.ImageRemoveOptions{Force: true, PruneChildren: true}); !errdefs.IsNotFound(err) {
		errs = append(errs, err)
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("remove the helpers from %s: %w", h.address, err)
	}
	return nil
}

func (h *host) removeUnfinishedCopy(ctx context.Context, volume string) error {
	if _, err := h.VolumeRemove(ctx, volume, client.VolumeRemoveOptions{}); err != nil {
		return fmt.Errorf("volume %s is not whole, so remove it: %w", volume, err)
	}
	return nil
}
