package agent

import (
	"context"
	"io"

	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/runtime/errkind"
)

// VolumeMover gives away and takes volumes of this node; agent/engine implements it.
type VolumeMover interface {
	// SendVolume calls send while nothing on this node can begin to use the volume. save writes its files. The volume goes if send says so.
	SendVolume(ctx context.Context, name string, send func(labels map[string]string, save func(io.Writer) error) (remove bool, err error)) error
	// ReceiveVolume makes a volume of what save wrote. It returns when the disk has all of it, or with nothing left of it.
	ReceiveVolume(ctx context.Context, name string, labels map[string]string, content io.Reader) error
	// RemoveVolume deletes a volume that no container has.
	RemoveVolume(ctx context.Context, name string) error
}

// SendVolume sends a volume to the manager that asks, and removes it when that is said afterwards.
func (s *Server) SendVolume(stream grpc.BidiStreamingServer[api.VolumePart, api.VolumePart]) error {
	if s.Volumes == nil {
		return s.UnimplementedAgentServer.SendVolume(stream)
	}
	asked, err := stream.Recv()
	if err != nil {
		return err
	}
	return api.ToGRPC(s.Volumes.SendVolume(stream.Context(), asked.Name, func(labels map[string]string, save func(io.Writer) error) (bool, error) {
		err := stream.Send(&api.VolumePart{Name: asked.Name, Labels: labels})
		if err == nil {
			err = save(partWriter{stream})
		}
		if err == nil {
			err = stream.Send(&api.VolumePart{Whole: true})
		}
		if err != nil {
			return false, err
		}
		return toRemove(stream)
	}))
}

// ReceiveVolume takes a volume from a manager, and removes it again when that is said afterwards.
func (s *Server) ReceiveVolume(stream grpc.BidiStreamingServer[api.VolumePart, api.VolumePart]) error {
	if s.Volumes == nil {
		return s.UnimplementedAgentServer.ReceiveVolume(stream)
	}
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	if err := s.Volumes.ReceiveVolume(stream.Context(), first.Name, first.Labels, &partReader{stream: stream}); err != nil {
		return api.ToGRPC(err)
	}
	if err := stream.Send(&api.VolumePart{Whole: true}); err != nil {
		return err
	}
	remove, err := toRemove(stream)
	if remove {
		err = s.Volumes.RemoveVolume(stream.Context(), first.Name)
	}
	return api.ToGRPC(err)
}

// toRemove waits for the manager's last word. None: the volume stays.
func toRemove(stream grpc.BidiStreamingServer[api.VolumePart, api.VolumePart]) (bool, error) {
	last, err := stream.Recv()
	if err == io.EOF {
		return false, nil
	}
	return last.GetRemove(), err
}

type partWriter struct {
	stream grpc.BidiStreamingServer[api.VolumePart, api.VolumePart]
}

// maxPart keeps parts well below the limit of a message.
const maxPart = 256 << 10

func (w partWriter) Write(p []byte) (int, error) {
	for done := 0; done < len(p); {
		n := min(maxPart, len(p)-done)
		if err := w.stream.Send(&api.VolumePart{Data: p[done : done+n]}); err != nil {
			return done, err
		}
		done += n
	}
	return len(p), nil
}

type partReader struct {
	stream grpc.BidiStreamingServer[api.VolumePart, api.VolumePart]
	rest   []byte
	whole  bool
}

func (r *partReader) Read(p []byte) (int, error) {
	for len(r.rest) == 0 {
		if r.whole {
			return 0, io.EOF
		}
		part, err := r.stream.Recv()
		if err == io.EOF {
			err = errkind.Unavailable("the volume did not come whole")
		}
		if err != nil {
			return 0, err
		}
		r.rest, r.whole = part.Data, part.Whole
	}
	n := copy(p, r.rest)
	r.rest = r.rest[n:]
	return n, nil
}
