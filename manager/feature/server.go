package feature

import (
	"bytes"
	"context"
	"encoding/json"
	"maps"
	"net/url"

	"skein/manager/api"
	"skein/manager/api/endpoint"
	"skein/manager/auth/authz"
	"skein/runtime/errkind"
)

// Handler answers a request on the leader, whose store is current, with what is to be sent as JSON. A GET may wait for news; it is asked
// again of the next leader.
type Handler func(context.Context, Request) (any, error)

// Request is a request of the HTTP API that its user may make.
type Request struct {
	Ref    string // what stands for {id}
	Query  url.Values
	Body   []byte
	Author api.Author
}

// Decode reads the body as JSON, and refuses unknown fields.
func (r Request) Decode(into any) error {
	dec := json.NewDecoder(bytes.NewReader(r.Body))
	dec.DisallowUnknownFields()
	if err := dec.Decode(into); err != nil {
		return errkind.Invalid("invalid JSON: %w", err)
	}
	return nil
}

// Routes returns the handlers of rows by their patterns.
func Routes(bindings ...endpoint.Binding[Request]) map[string]Handler {
	routes := map[string]Handler{}
	for _, b := range bindings {
		routes[b.Row.Pattern()] = b.Handle
	}
	return routes
}

// Server answers the routes of all features.
type Server struct {
	api.UnimplementedFeaturesServer
	env    Env
	routes map[string]Handler
}

// NewServer returns the server of the features' routes.
func NewServer(env Env, features ...Feature) *Server {
	s := &Server{env: env, routes: map[string]Handler{}}
	for _, f := range features {
		maps.Copy(s.routes, f.Routes)
	}
	return s
}

// Read answers a request that changes nothing.
func (s *Server) Read(ctx context.Context, r *api.FeatureRequest) (*api.FeatureReply, error) {
	return s.Write(ctx, r)
}

// Write answers any request.
func (s *Server) Write(ctx context.Context, r *api.FeatureRequest) (*api.FeatureReply, error) {
	handler := s.routes[r.Route]
	if handler == nil {
		return nil, errkind.NotFound("page not found")
	}
	query, err := url.ParseQuery(r.Query)
	if err != nil {
		return nil, errkind.Invalid("invalid query: %v", err)
	}
	if err := s.env.Linearize(ctx); err != nil {
		return nil, err
	}
	caller, _ := authz.CallerFrom(ctx)
	author := api.Author{User: caller.User, Node: caller.NodeID}
	answer, err := handler(api.WithAuthor(ctx, author), Request{Ref: r.Ref, Query: query, Body: r.Body, Author: author})
	if err != nil {
		return nil, err
	}
	b, err := json.Marshal(answer)
	return &api.FeatureReply{Json: b}, err
}
