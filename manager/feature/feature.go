// Package feature is how the parts above services join a manager: deploys, routes, schedules and the like. Each has a package of its own,
// keeps documents in the store, runs while the manager leads, and answers routes of the HTTP API.
package feature

import (
	"context"
	"io"
	"log/slog"

	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/headroom"
	"skein/manager/store"
)

// Env is what a manager gives its features.
type Env struct {
	Store *store.Store
	// Control changes objects with all checks, as a client does. api.WithAuthor names the user.
	Control api.ControlClient
	// Linearize returns when the store has all that was committed, and an error if this manager does not lead.
	Linearize func(context.Context) error
	// DialNode connects to a node's RpcAddr, and refuses any other node there. The caller closes the connection.
	DialNode func(id, addr string) (*grpc.ClientConn, error)
	// OpenPacked reads the layer of an image of package packed, which it fetches from other nodes if need be. May be nil.
	OpenPacked func(ctx context.Context, image string) (io.ReadCloser, error)
	// LookupHost returns the addresses of a host; nil: the machine's resolver does.
	LookupHost func(ctx context.Context, host string) ([]string, error)
	// Headroom measures what the nodes have left. May be nil.
	Headroom *headroom.Meter
	Log      *slog.Logger
}

// Feature is one part. All members but Name are optional.
type Feature struct {
	Name string
	// Routes, made by the function Routes, answer rows of manager/api/endpoint.
	Routes map[string]Handler
	// Lead runs for one term of this manager, until ctx is done.
	Lead func(ctx context.Context) error
	// Services are offered to nodes. Their methods need rows in manager/auth/authz, and in manager/auth/forward to run on the leader.
	Services map[*grpc.ServiceDesc]any
}

// Run calls Lead, if the feature has one.
func (f Feature) Run(ctx context.Context) error {
	if f.Lead == nil {
		return nil
	}
	return f.Lead(ctx)
}

// Await returns when done reports true, which it asks at once and after each change of an object of the kinds; or with the error of ctx or the view.
func Await(ctx context.Context, s *store.Store, done func(store.ReadTx) bool, kinds ...store.Kind) error {
	w := s.Watch(kinds...)
	defer w.Close()
	for {
		var ok bool
		if err := s.View(func(tx store.ReadTx) { ok = done(tx) }); ok || err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-w.C():
			w.Discard()
		}
	}
}
