// Package volumeserver is the leader's side of volumes: it takes in what nodes have, answers their claims, and serves the routes of package
// manager/api/volume. The rules are in package volumes.
package volumeserver

import (
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"skein/manager/api/endpoint"
	"skein/manager/api/volume"
	"skein/manager/api/volumepb"
	"skein/manager/feature"
	"skein/manager/placement"
	"skein/manager/store"
	"skein/manager/volumes"
	"skein/runtime/errkind"
)

// Server answers nodes and people.
type Server struct {
	volumepb.UnimplementedVolumesServer
	env feature.Env
	// Node connects to a node.
	Node func(n *store.Node) (_ volumepb.NodeVolumesClient, done func(), _ error)
	// External returns the names and templates of the volumes that a stack declares external. It may be nil.
	External func(tx store.ReadTx, stack string) []string
	// OfOtherStacks returns the names and templates of the volumes that each other stack mounts, or would after a rollback. It may be nil.
	OfOtherStacks func(tx store.ReadTx, except string) map[string][]string
	// Describe adds to a list what other features know.
	Describe []func(store.ReadTx, []volume.Volume) []volume.Volume
	// BeforeRemove, if it is set, lets another feature take note of a volume as it is before a person removes a copy.
	BeforeRemove func(ctx context.Context, name string) error
	// Seeds answers ResolveSeeds. The revisions that it takes are another feature's.
	Seeds func(context.Context, *volumepb.SeedConflicts) (*volumepb.SeedResolution, error)
	// turn has one decision follow the other: two nodes must not both be the first to create a volume, and a record that is not there has no
	// version to expect.
	turn chan struct{}
	// advisedNodes has, by the path of a missing bound folder, the id of the node on which people were told to create it.
	advisedNodes sync.Map
}

// New returns the server of a manager.
func New(env feature.Env) *Server {
	return &Server{env: env, turn: make(chan struct{}, 1), Node: feature.NodesOf(env, volumepb.NewNodeVolumesClient).Connect}
}

// Feature is how the server joins a manager.
func (s *Server) Feature() feature.Feature {
	return feature.Feature{
		Name:     "volumes",
		Lead:     s.lead,
		Services: map[*grpc.ServiceDesc]any{&volumepb.Volumes_ServiceDesc: s},
		Routes: feature.Routes(
			endpoint.Bind(endpoint.ListVolumes, s.list),
			endpoint.BindBody(endpoint.PlaceVolume, s.handle(s.place)),
			endpoint.BindBody(endpoint.AdoptVolume, s.handle(s.adopt)),
			endpoint.BindBody(endpoint.ResetVolume, s.handle(s.reset)),
			endpoint.BindBody(endpoint.RemoveVolume, s.handle(s.Remove)),
		),
	}
}

// lead records what no claim and no report tells, until ctx ends.
func (s *Server) lead(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return s.recordBoundFolders(ctx) })
	group.Go(func() error { return s.settleInits(ctx) })
	return group.Wait()
}

// decide commits what f changes.
func (s *Server) decide(ctx context.Context, f func(*volumes.Catalog) error) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	// A caller that gives up must not let the next one decide while this entry is still on its way.
	_, err := s.env.Store.Update(context.WithoutCancel(ctx), func(tx store.WriteTx) error {
		catalog := volumes.Open(tx, placement.Fits)
		if err := f(catalog); err != nil {
			return err
		}
		tx.Add(catalog.Changes()...)
		return nil
	})
	return err
}

// Report takes in all that a node has.
func (s *Server) Report(ctx context.Context, r *volumepb.ReportRequest) (answer *volumepb.Answer, err error) {
	if err := s.admit(ctx, r.Found, len(r.Removed)+len(r.Anonymous)+len(r.Cleared)); err != nil {
		return nil, err
	}
	untracked := r.Untracked.GetNames()
	if len(untracked) > volumepb.MaxUntracked || slices.ContainsFunc(untracked, func(name string) bool { return len(name) > maxWord }) {
		return nil, errkind.Invalid("a node may report at most %d volumes with a driver or a device, with names of at most %d bytes", volumepb.MaxUntracked, maxWord)
	}
	for done := false; !done && err == nil; {
		err = s.decide(ctx, func(c *volumes.Catalog) error {
			answer, done = c.Report(r)
			return nil
		})
	}
	return answer, err
}

// Claim decides whether a task may use its volumes.
func (s *Server) Claim(ctx context.Context, r *volumepb.ClaimRequest) (answer *volumepb.Answer, err error) {
	if len(r.Database.GetProgram()) > maxWord || len(r.Database.GetDirectory()) > maxName {
		return nil, errkind.Invalid("task %.100s: the name of its database's program or directory is too long", r.TaskId)
	}
	if err := s.admit(ctx, r.Found, len(r.Removed)+len(r.Running)); err != nil {
		return nil, err
	}
	err = s.decide(ctx, func(c *volumes.Catalog) error {
		answer = c.Claim(r)
		for _, f := range r.Found {
			if c.IsFolder(f.Name) {
				answer.ProjectFolders = append(answer.ProjectFolders, f.Name)
			}
		}
		return nil
	})
	if err == nil && answer.MissingFolder != nil {
		err = s.adviseOneNode(ctx, r, answer)
	}
	return answer, err
}

// ResolveSeeds decides which files of a node give way to those of a project.
func (s *Server) ResolveSeeds(ctx context.Context, r *volumepb.SeedConflicts) (*volumepb.SeedResolution, error) {
	if err := s.env.Linearize(ctx); err != nil {
		return nil, err
	}
	return s.Seeds(ctx, r)
}

// Bounds of what a node says of a volume.
const (
	maxName = 4096 // a path
	maxWord = 256
)

// admit checks what a node says, and returns when this manager's store is current.
func (s *Server) admit(ctx context.Context, found []*volumepb.Found, others int) error {
	if len(found) > volumepb.MaxFound || others > 2*volumepb.MaxFound {
		return errkind.Invalid("a node may report at most %d volumes", volumepb.MaxFound)
	}
	seen := map[string]bool{}
	for _, f := range found {
		known := slices.Contains([]volume.Kind{volume.Named, volume.Unnamed, volume.Bind}, volume.Kind(f.Kind))
		if !known || f.Name == "" || seen[f.Name] || max(len(f.Name), len(f.Target)) > maxName || len(f.Id) > maxWord || len(f.Stack) > maxWord {
			return errkind.Invalid("volume %.100q: want a known kind, and a name of at most %d bytes that is listed once", f.Name, maxName)
		}
		seen[f.Name] = true
	}
	return s.env.Linearize(ctx)
}
