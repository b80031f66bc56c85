// Package backups does a node's part of the cluster's backups, when a manager asks: it sends snapshots, dumps and images, restores them,
// tries a service on restored volumes, and keeps the files of a target that is a directory. It decides nothing and stores no credential.
package backups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/jsonstream"
	"google.golang.org/grpc"

	"skein/agent/api/dockerapi"
	"skein/agent/engine/secretfiles"
	"skein/agent/engine/volumeservice"
	"skein/manager/api"
	"skein/manager/api/backup"
	"skein/manager/api/backup/commandtext"
	"skein/manager/api/backup/destination"
	"skein/manager/api/backuppb"
	"skein/runtime/errkind"
)

// Config is what New needs. All members are required.
type Config struct {
	Volumes    *volumeservice.Service
	Containers dockerapi.Containers
	// OfTask returns the id of a task's container, "" if there is none.
	OfTask  func(task string) string
	Images  dockerapi.Images
	Pull    func(context.Context, *api.PullImageRequest) error
	Secrets *secretfiles.Store
	// Reserve is the free space in bytes that a manager on this node needs.
	Reserve int64
	// ResticDir is the destination.Restic.Dir of this node.
	ResticDir string
	Hostname  string
	Logger    *slog.Logger
}

// Server implements backuppb.NodeBackupsServer.
type Server struct {
	backuppb.UnimplementedNodeBackupsServer
	Config
}

// New returns the server of a node.
func New(cfg Config) *Server { return &Server{Config: cfg} }

type (
	pieces = grpc.ServerStreamingServer[backuppb.Piece]
	upload = grpc.ClientStreamingServer[backuppb.Piece, backuppb.Done]
)

func (s *Server) repository(r *backuppb.Repository) *destination.Restic {
	return &destination.Restic{Repository: r.Url, Env: r.Env, Limit: r.Limit, Dir: s.ResticDir}
}

// SaveVolumes implements backuppb.NodeBackupsServer.
func (s *Server) SaveVolumes(r *backuppb.SaveRequest, to pieces) error {
	return api.ToGRPC(s.saveVolumes(to.Context(), r, to))
}

func (s *Server) saveVolumes(ctx context.Context, r *backuppb.SaveRequest, to pieces) error {
	asked := time.Now()
	if r.Repository != nil {
		if err := destination.NeedRestic(); err != nil { // before the app is paused for nothing
			return err
		}
	}
	snapshot, err := s.Volumes.Snapshot(ctx, r.Volumes, time.Duration(r.Freeze), s.Reserve)
	if err != nil {
		return err
	}
	defer func() {
		if err := snapshot.Remove(); err != nil {
			s.Logger.Warn("remove a snapshot; it goes at the next start", "err", err)
		}
	}()
	// The leader's clock orders all backups, so this node adds only how long it took.
	moment := time.Unix(0, r.Time).Add(snapshot.Taken.Sub(asked))
	taken := &backuppb.Moment{Time: moment.UnixNano(), Paused: int64(snapshot.Paused)}
	if len(r.Identities) > 0 {
		for _, volume := range r.Volumes {
			size, err := unpackedSize(snapshot.Dir(volume))
			if err != nil {
				return fmt.Errorf("volume %s: %w", volume, cmp.Or(snapshot.Verify(ctx, volume), err))
			}
			taken.Sizes = append(taken.Sizes, size)
		}
	}
	if err := to.Send(&backuppb.Piece{Moment: taken}); err != nil {
		return err
	}
	for i, volume := range r.Volumes {
		if r.Repository == nil {
			err = backuppb.Send(to, func(w io.Writer) error { return snapshot.Save(ctx, volume, w) })
		} else {
			name := r.NameOf(i, taken)
			end := &backuppb.Piece{End: true}
			end.Added, err = saveTree(ctx, s.repository(r.Repository), name, snapshot, volume)
			if err == nil {
				err = to.Send(end)
			}
		}
		if err != nil {
			return fmt.Errorf("volume %s: %w", volume, err)
		}
	}
	return nil
}

// saveTree has restic store a volume of a snapshot, and returns how many bytes that has added.
func saveTree(ctx context.Context, to *destination.Restic, name backup.Name, snapshot *volumeservice.Snapshot, volume string) (int64, error) {
	if !snapshot.ReadsInPlace(volume) {
		return to.SaveTree(ctx, name.String(), snapshot.Dir(volume), backup.DataDir)
	}
	series := fmt.Sprintln(name.Cluster, name.Host, volume)
	return to.SaveTreeIf(ctx, name.String(), snapshot.Dir(volume), backup.DataDir, series, func() error { return snapshot.Verify(ctx, volume) })
}

// SaveDump implements backuppb.NodeBackupsServer.
func (s *Server) SaveDump(r *backuppb.DumpRequest, to pieces) error {
	id := s.OfTask(r.TaskId)
	if id == "" {
		return api.ToGRPC(errkind.NotFound("task %.100s has no container here", r.TaskId))
	}

	process := container.ExecCreateRequest{Cmd: r.Command, Env: r.Env}
	return api.ToGRPC(backuppb.Send(to, func(w io.Writer) error { return s.execProcess(to.Context(), id, "dump", process, nil, w) }))
}

// exec fails unless a command exits with 0. Without out, what it prints is part of the error.
// Errors name the setting that the command comes from, and never its arguments.
func (s *Server) exec(ctx context.Context, id, setting string, command []string, out io.Writer) error {
	return s.execWithInput(ctx, id, setting, command, nil, out)
}

// execWithInput is exec for a command that reads in, unless that is nil.
func (s *Server) execWithInput(ctx context.Context, id, setting string, command []string, in io.Reader, out io.Writer) error {
	return s.execProcess(ctx, id, setting, container.ExecCreateRequest{Cmd: command}, in, out)
}

// execProcess is execWithInput for a command that may have variables of its own.
func (s *Server) execProcess(ctx context.Context, id, setting string, process container.ExecCreateRequest, in io.Reader, out io.Writer) error {
	command := process.Cmd
	process.AttachStdin = in != nil
	process.AttachStdout = true
	process.AttachStderr = true

	exec, err := s.Containers.ExecCreate(ctx, id, process)
	if err != nil {
		return err
	}
	said := &destination.Tail{Limit: maxSearched}
	if out == nil {
		out = said
	}
	sent := &remembering{w: out}
	err = s.Containers.ExecStart(ctx, exec, container.ExecStartRequest{}, dockerapi.Streams{Stdin: in, Stdout: sent, Stderr: said})
	if err := errors.Join(err, sent.err, ctx.Err()); err != nil {
		// The runtime quotes a program that it cannot find, which may be a whole command line.
		return errkind.Reword(err, "%s", commandtext.HideEcho(err.Error(), command))
	}
	ended, err := s.Containers.ExecInspect(ctx, exec)
	switch {
	case err != nil:
		return err
	case ended.ExitCode == nil:
		return fmt.Errorf("the output of %s has broken off", commandtext.Name(setting, command))
	case *ended.ExitCode != 0:
		output := commandtext.HideEcho(said.String(), command)
		output = output[max(0, len(output)-maxSaid):]
		return fmt.Errorf("%s exited with %d: %q", commandtext.Name(setting, command), *ended.ExitCode, output)
	}
	return nil
}

// maxSaid bounds the output of a container in an error, in bytes.
const maxSaid = 500

// maxSearched is how much output is searched for echoes of a command before it is cut to maxSaid. Half an echo would not be found.
const maxSearched = 16 << 10

// remembering keeps the error of a writer: an exec takes it for a client that has left, and goes on.
type remembering struct {
	w   io.Writer
	err error
}

func (r *remembering) Write(p []byte) (int, error) {
	n, err := r.w.Write(p)
	r.err = errors.Join(r.err, err)
	return n, err
}

// SaveImage implements backuppb.NodeBackupsServer.
func (s *Server) SaveImage(r *backuppb.ImageRequest, to pieces) error {
	return api.ToGRPC(backuppb.Send(to, func(w io.Writer) error { return s.Images.ImageSave(to.Context(), []string{r.Image}, w) }))
}

// LoadImage implements backuppb.NodeBackupsServer.
func (s *Server) LoadImage(from upload) error {
	content := backuppb.Content(from)
	err := s.Images.ImageLoad(from.Context(), content, func(jsonstream.Message) {})
	if err == nil {
		_, err = io.Copy(io.Discard, content)
	}
	if err != nil {
		return api.ToGRPC(err)
	}
	return from.SendAndClose(&backuppb.Done{})
}
