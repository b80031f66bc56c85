// Package skeinapi has the handlers for the rows of manager/api/endpoint that a node answers from its backends. It translates, and
// decides nothing. It sees no path: agent/api/gateway has found the row, checked the caller's right and chosen the node.
package skeinapi

import (
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"os"
	"slices"

	"skein/agent/api/dockerapi"
	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/runtime/errkind"
)

const maxRefBytes = 4096

// Config names the backends. All are required but Logger.
type Config struct {
	Swarm      dockerapi.Swarm
	Member     Member
	Volumes    VolumeBackups
	OpenVolume func(name string) (*os.Root, error)
	Mover      VolumeMover
	Images     ClusterImages
	ImageNeeds func(context.Context) map[string]string // by digest: what the cluster keeps an image of this node for
	Registries dockerapi.Registries
	Registry   NodeRegistry
	Logger     *slog.Logger
	Version    string // of this program, for the Server header
}

// Request is one that its caller may make.
type Request struct {
	Ref   string // what stands for {id}
	Query url.Values
	// Caller sends further requests to this node's API with the caller's rights and name. It returns an answer when that has ended.
	Caller http.RoundTripper

	// For streams.
	HTTP   *http.Request
	Writer http.ResponseWriter
}

// Decode reads the body as Docker's routes do.
func (r Request) Decode(into any) (err error) {
	if policy, ok := into.(*endpoint.Raw[api.ImagePolicy]); ok { // the managers say what is wrong with it
		policy.RawMessage, err = dockerapi.ReadBody(r.Writer, r.HTTP)
		return err
	}
	return dockerapi.ReadJSON(r.Writer, r.HTTP, into)
}

// Route is a row with its handler.
type Route = endpoint.Binding[Request]

// Handlers has what answers a row, also with an error.
type Handlers map[*endpoint.Row]func(Request)

type server struct{ Config }

// New returns the handlers of this package, and those of more routes.
func New(cfg Config, more ...Route) Handlers {
	s := &server{cfg}
	handlers := Handlers{}
	for _, route := range slices.Concat(s.clusterRoutes(), s.serviceRoutes(), s.volumeRoutes(), s.imageRoutes(), more) {
		handlers[route.Row] = func(r Request) { s.serve(route, r) }
	}
	return handlers
}

func (s *server) serve(route Route, r Request) {
	dockerapi.Front(s.Logger, s.Version, func(w http.ResponseWriter, _ *http.Request) error {
		if len(r.Ref) > maxRefBytes {
			return errkind.Invalid("invalid name or id: must have 1 to %d bytes", maxRefBytes)
		}
		r.Writer = w
		answer, err := route.Handle(r.HTTP.Context(), r)
		if err != nil {
			return err
		}
		return Answer(w, route.Row, answer)
	}).ServeHTTP(r.Writer, r.HTTP)
}

// Answer sends what the handler of a row has returned.
func Answer(w http.ResponseWriter, row *endpoint.Row, answer any) error {
	status := http.StatusOK
	if row.Created {
		status = http.StatusCreated
	}
	switch answer.(type) {
	case endpoint.Bytes, endpoint.Progress, endpoint.Upgrade:
	case endpoint.None:
		w.WriteHeader(http.StatusNoContent)
	default:
		return dockerapi.WriteJSON(w, status, answer)
	}
	return nil
}

// stream is where a handler writes endpoint.Bytes. An error after the first byte cuts the connection, so that the client does not take
// what it has for the whole.
func (r Request) stream() http.ResponseWriter {
	r.Writer.Header().Set("Content-Type", "application/octet-stream")
	return r.Writer
}
