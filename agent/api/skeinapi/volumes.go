package skeinapi

import (
	"context"
	"io"
	"net/url"
	"time"

	"skein/manager/api/backup"
	"skein/manager/api/endpoint"
	"skein/runtime/errkind"
)

// VolumeBackups saves and restores the files of this node's volumes.
type VolumeBackups interface {
	SaveVolume(ctx context.Context, name string, pause bool, w io.Writer) error
	SavePaused(ctx context.Context, name string, limit time.Duration, w io.Writer) error
	RestoreVolume(ctx context.Context, name string, o endpoint.RestoreOptions, r io.Reader) (aside string, err error)
}

// VolumeMover moves local volumes between the cluster's nodes.
type VolumeMover interface {
	MoveVolumes(ctx context.Context, m endpoint.VolumeMove) (endpoint.VolumeMove, error)
}

func (s *server) volumeRoutes() []Route {
	return []Route{
		endpoint.Bind(endpoint.BackUpVolume, s.backUpVolume),
		endpoint.Bind(endpoint.RestoreVolume, s.restoreVolume),
		endpoint.BindBody(endpoint.ReadBackup, s.readBackup),
		endpoint.BindBody(endpoint.MoveVolumes, s.moveVolumes),
		endpoint.Bind(endpoint.ListFiles, s.listFiles),
		endpoint.Bind(endpoint.GetFile, s.getFile),
	}
}

// volumeName returns the volume of a request. An id has no slashes, so the path of a project folder comes encoded once more.
func volumeName(r Request) string {
	if name, err := url.PathUnescape(r.Ref); err == nil {
		return name
	}
	return r.Ref // It is refused as the name of a volume.
}

func (s *server) backUpVolume(ctx context.Context, r Request) (out endpoint.Bytes, _ error) {
	pause, text := r.Query.Get("pause") == "1", r.Query.Get("pause-limit")
	if text == "" {
		return out, s.Volumes.SaveVolume(ctx, volumeName(r), pause, r.stream())
	}
	limit, err := time.ParseDuration(text)
	if err != nil || limit <= 0 || !pause {
		return out, errkind.Invalid("invalid value for \"pause-limit\": want a duration above zero, such as 90s, together with pause=1")
	}
	return out, s.Volumes.SavePaused(ctx, volumeName(r), limit, r.stream())
}

func (s *server) restoreVolume(ctx context.Context, r Request) (any, error) {
	options := endpoint.RestoreOptions{Replace: r.Query.Get("replace") == "1", Stack: r.Query.Get("stack")}
	aside, err := s.Volumes.RestoreVolume(ctx, volumeName(r), options, r.HTTP.Body)
	if aside == "" {
		return endpoint.None{}, err
	}
	return endpoint.VolumeRestored{Aside: aside}, err
}

func (s *server) moveVolumes(ctx context.Context, _ Request, m endpoint.VolumeMove) (endpoint.VolumeMove, error) {
	return s.Mover.MoveVolumes(ctx, m)
}

func (s *server) readBackup(ctx context.Context, r Request, get backup.Get) (out endpoint.Bytes, _ error) {
	return out, s.Member.ReadBackup(ctx, get, r.stream())
}
