package agent

import (
	"context"

	"google.golang.org/grpc"

	"skein/manager/api"
)

// LogSource reads the logs of tasks on this node; agent/engine implements it.
type LogSource interface {
	// TaskLogs calls emit for each line that the request asks for, in order, and returns when there are no more, or when ctx or emit
	// ends it. An unknown task is a not-found error.
	TaskLogs(ctx context.Context, req *api.TaskLogsRequest, emit func(*api.LogChunk) error) error
}

// NetChecker compares this node's networks in the kernel with the record; agent/engine/machine implements it.
type NetChecker interface {
	CheckNetworks(ctx context.Context, r *api.NetCheckRequest) (*api.NetCheckNode, error)
}

// maxLogLine is the longest line that crosses the wire in one chunk; longer ones are cut into several by the source.
const maxLogLine = 1 << 20

// Server answers managers about this node. Who may call it is decided by authz, before.
type Server struct {
	api.UnimplementedAgentServer
	logs LogSource
	net  NetChecker
	// Called takes the call of a manager that this node does not find; nil: such calls are not understood.
	Called func(*api.ManagersCall) error
	// Volumes, if set, lets managers move this node's volumes.
	Volumes VolumeMover
	// Pull, if set, fetches an image that tasks will need.
	Pull func(context.Context, *api.PullImageRequest) error
	// Ended, if set, takes the tasks that the calling node reports as ended.
	Ended func(ctx context.Context, tasks []string) error
}

// NewServer returns the node's api.AgentServer. Without net, networks are not compared.
func NewServer(logs LogSource, net NetChecker) *Server { return &Server{logs: logs, net: net} }

// CheckNetworks compares this node's networks with the record.
func (s *Server) CheckNetworks(ctx context.Context, r *api.NetCheckRequest) (*api.NetCheckNode, error) {
	if s.net == nil {
		return s.UnimplementedAgentServer.CheckNetworks(ctx, r)
	}
	out, err := s.net.CheckNetworks(ctx, r)
	return out, api.ToGRPC(err)
}

// FollowManagers tells this node where the managers of its cluster are.
func (s *Server) FollowManagers(ctx context.Context, r *api.ManagersCall) (*api.Empty, error) {
	if s.Called == nil {
		return s.UnimplementedAgentServer.FollowManagers(ctx, r)
	}
	return &api.Empty{}, api.ToGRPC(s.Called(r))
}

// PullImage returns when the image is on this node.
func (s *Server) PullImage(ctx context.Context, r *api.PullImageRequest) (*api.Empty, error) {
	if s.Pull == nil {
		return s.UnimplementedAgentServer.PullImage(ctx, r)
	}
	return &api.Empty{}, api.ToGRPC(s.Pull(ctx, r))
}

// TasksEnded has this node send no new connections to tasks of the calling node.
func (s *Server) TasksEnded(ctx context.Context, r *api.EndedTasks) (*api.Empty, error) {
	if s.Ended == nil {
		return s.UnimplementedAgentServer.TasksEnded(ctx, r)
	}
	return &api.Empty{}, api.ToGRPC(s.Ended(ctx, r.TaskIds))
}

// Ping shows that this node's daemon runs, and which feature level its binary knows.
func (s *Server) Ping(context.Context, *api.Empty) (*api.Pong, error) {
	return &api.Pong{FeatureLevel: api.FeatureLevel}, nil
}

// TaskLogs streams a task's log lines.
func (s *Server) TaskLogs(req *api.TaskLogsRequest, stream grpc.ServerStreamingServer[api.LogChunk]) error {
	err := s.logs.TaskLogs(stream.Context(), req, func(c *api.LogChunk) error {
		for len(c.Line) > maxLogLine {
			if err := stream.Send(&api.LogChunk{Time: c.Time, Stream: c.Stream, Line: c.Line[:maxLogLine]}); err != nil {
				return err
			}
			c = &api.LogChunk{Time: c.Time, Stream: c.Stream, Line: c.Line[maxLogLine:]}
		}
		return stream.Send(c)
	})
	return api.ToGRPC(err)
}
