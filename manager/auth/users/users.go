// Package users keeps the users of the cluster's API and their tokens, and says whose a token is.
//
// It stores digests, never a token. It runs on the leader and reads linearizably, so a revoked token opens nothing from then on. What a
// role allows is decided in agent/api/access.
package users

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"google.golang.org/protobuf/proto"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/errkind"
)

const (
	maxRecordBytes = 256 << 10 // it is part of the cluster's record, which every change rewrites
	maxText        = 1024      // of a grant or a description
	writeTimeout   = 20 * time.Second
)

var (
	validName = regexp.MustCompile(`^[a-zA-Z0-9][a-zA-Z0-9_.@-]{0,63}$`)
	// A stack owns the names that begin with "STACK_": with underscores, one role's names could be among another's.
	validRole  = regexp.MustCompile(`^(admin|(deploy|preview|read)(:[a-zA-Z0-9][a-zA-Z0-9.-]{0,62})?)$`)
	grantKinds = []string{
		"cap", "config", "device", "host-port", "image", "image-ro", "label", "log-driver", "network", "path", "path-ro", "route", "secret", "security",
		"subnet", "sysctl", "ulimit", "volume", "volume-driver",
	}
)

// Server implements api.UsersServer.
type Server struct {
	api.UnimplementedUsersServer
	store     *store.Store
	linearize func(context.Context) error

	queuedUses chan string // ids of tokens, for RecordUses
}

// New returns the service. linearize returns when the store has everything that was acknowledged.
func New(s *store.Store, linearize func(context.Context) error) *Server {
	return &Server{store: s, linearize: linearize, queuedUses: make(chan string, maxQueuedUses)}
}

// ListUsers lists users and tokens.
func (s *Server) ListUsers(ctx context.Context, _ *api.Empty) (*api.AccessRecord, error) {
	rec, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	// An expired token stays in the list, since somebody may have to replace it. Nobody has to replace an expired link or session.
	isEndedLogin := func(t *api.UserToken) bool { return isLinkOrSession(t) && expired(t) }
	tokens := slices.DeleteFunc(slices.Clone(rec.GetTokens()), isEndedLogin)
	// The answer is a new record, because the stored one also has the key of the certificate authority.
	return &api.AccessRecord{Users: rec.GetUsers(), Tokens: tokens}, nil
}

// ChangeUser creates a user, or changes its roles and grants.
func (s *Server) ChangeUser(ctx context.Context, c *api.UserChange) (*api.Empty, error) {
	if err := validate(c); err != nil {
		return nil, err
	}
	return &api.Empty{}, s.change(ctx, func(_ store.ReadTx, rec *api.AccessRecord) error {
		u, err := findUser(rec, c.Name)
		switch {
		case c.Create && err == nil:
			return errkind.Exists(`user %s already exists: change it with "skein user update"`, c.Name)
		case c.Create:
			u = &api.User{Name: c.Name}
			rec.Users = append(rec.Users, u)
		case err != nil:
			return err
		}
		u.Roles, err = editSet(u, u.Roles, c.AddRoles, c.RemoveRoles)
		if err != nil {
			return err
		}
		if len(u.Roles) == 0 {
			return errkind.Invalid("user %s needs a role: admin, deploy[:STACK], preview[:STACK] or read[:STACK]", u.Name)
		}
		u.Grants, err = editSet(u, u.Grants, c.AddGrants, c.RemoveGrants)
		return err
	})
}

// RemoveUser removes a user and its tokens.
func (s *Server) RemoveUser(ctx context.Context, r *api.GetRequest) (*api.Empty, error) {
	return &api.Empty{}, s.change(ctx, func(_ store.ReadTx, rec *api.AccessRecord) error {
		if _, err := findUser(rec, r.Ref); err != nil {
			return err
		}
		rec.Users = slices.DeleteFunc(rec.Users, func(u *api.User) bool { return u.Name == r.Ref })
		rec.Tokens = slices.DeleteFunc(rec.Tokens, func(t *api.UserToken) bool { return t.User == r.Ref })
		return nil
	})
}

func validate(c *api.UserChange) error {
	if !validName.MatchString(c.Name) {
		return errkind.Invalid("invalid user name %.80q: want 1 to 64 letters, digits, _ . @ - and a letter or digit first", c.Name)
	}
	for _, role := range c.AddRoles {
		if !validRole.MatchString(role) {
			return errkind.Invalid("invalid role %.80q: want admin, deploy[:STACK], preview[:STACK] or read[:STACK], with letters, digits, . and - in STACK", role)
		}
	}
	for _, grant := range c.AddGrants {
		kind, name, _ := strings.Cut(grant, ":")
		if !slices.Contains(grantKinds, kind) || name == "" || !printable(name) {
			return errkind.Invalid("invalid grant %.80q: want KIND:NAME, where KIND is one of %s", grant, strings.Join(grantKinds, ", "))
		}
	}
	return nil
}

func printable(s string) bool {
	return len(s) <= maxText && !strings.ContainsFunc(s, unicode.IsControl)
}

// editSet changes the roles or the grants of a user.
// Removing what is not there is an error: a typo must not leave a right in place unnoticed.
func editSet(u *api.User, set, add, remove []string) ([]string, error) {
	for _, item := range remove {
		i := slices.Index(set, item)
		if i < 0 {
			return nil, errkind.Invalid(`user %s does not have %.80q: see "skein user ls"`, u.Name, item)
		}
		set = slices.Delete(set, i, i+1)
	}
	set = append(set, add...)
	slices.Sort(set)
	return slices.Compact(set), nil
}

func findUser(rec *api.AccessRecord, name string) (*api.User, error) {
	for _, u := range rec.GetUsers() {
		if u.Name == name {
			return u, nil
		}
	}
	return nil, errkind.NotFound(`user %.80s not found: see "skein user ls"`, name)
}

func (s *Server) read(ctx context.Context) (rec *api.AccessRecord, err error) {
	if err := s.linearize(ctx); err != nil {
		return nil, err
	}
	s.store.View(func(tx store.ReadTx) { rec = tx.Cluster().GetAccess() })
	return rec, nil
}

// change stores what f makes of a copy of the record, and starts over when the cluster's record changed meanwhile.
func (s *Server) change(ctx context.Context, f func(store.ReadTx, *api.AccessRecord) error) error {
	ctx, cancel := context.WithTimeout(ctx, writeTimeout)
	defer cancel()
	if err := s.linearize(ctx); err != nil {
		return api.NotDone(err)
	}

	return s.store.UpdateRetrying(ctx, func(tx store.WriteTx) error {
		old := tx.Cluster()
		c := proto.CloneOf(old)
		if c.Access == nil {
			c.Access = &api.AccessRecord{}
		}
		if err := f(tx, c.Access); err != nil {
			return err
		}
		if proto.Size(c.Access) > maxRecordBytes {
			return errkind.Exhausted("users and tokens would take more than %d bytes: remove some", maxRecordBytes)
		}
		tx.Add(api.Expecting("cluster", old.Id, old.Meta.GetVersion()))
		tx.Add(&api.Change{Kind: &api.Change_PutCluster{PutCluster: c}})
		return nil
	})
}
