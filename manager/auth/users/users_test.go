package users

import (
	"bytes"
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/store/storetest"
)

func newServer(t *testing.T) *Server {
	return New(storetest.NewCluster(t, nil), func(context.Context) error { return nil })
}

// expect checks the error of a call.
func expect(t *testing.T, want error) func(any, error) {
	return func(_ any, err error) {
		t.Helper()
		if !errors.Is(err, want) {
			t.Fatalf("got %v, want %v", err, want)
		}
	}
}

var ann = &api.UserChange{Name: "ann", Create: true, AddRoles: []string{"read"}}

func TestUsers(t *testing.T) {
	s, ctx := newServer(t), t.Context()
	expect(t, nil)(s.ChangeUser(ctx, ann))
	expect(t, errdefs.ErrAlreadyExists)(s.ChangeUser(ctx, ann))
	for _, c := range []*api.UserChange{
		{Name: "a b"},
		{Name: "ann", AddRoles: []string{"admin:shop"}},
		{Name: "ann", AddRoles: []string{"read:"}},
		{Name: "ann", AddRoles: []string{"deploy:shop_eu"}},
		{Name: "ann", AddGrants: []string{"service:web"}},
		{Name: "ann", RemoveGrants: []string{"path:/srv"}},
		{Name: "ann", RemoveRoles: []string{"read"}},
	} {
		if _, err := s.ChangeUser(ctx, c); !errdefs.IsInvalidArgument(err) {
			t.Errorf("%v: %v, want it invalid", c, err)
		}
	}
}

func TestUserNames(t *testing.T) {
	for _, tc := range []struct {
		name  string
		valid bool
	}{
		{"ann", true},
		{"ci-shop_2", true},
		{"ann@example.com", true},
		{strings.Repeat("a", 64), true},
		{strings.Repeat("a", 65), false},
		{"", false},
		{"-ann", false},
		{"ann smith", false},
		{"ann\n", false},
	} {
		err := validate(&api.UserChange{Name: tc.name})
		if valid := err == nil; valid != tc.valid {
			t.Errorf("%q: valid is %v, want %v", tc.name, valid, tc.valid)
		}
	}
}

func TestTheOldestSessionMakesRoom(t *testing.T) {
	record := &api.AccessRecord{}
	add := func(user, kind, secret string) *api.Proof {
		proof := api.NewProof(kind, []byte(secret))
		addLogin(record, user, proof, time.Hour)
		return proof
	}
	otherUser := add("bob", api.ProofSession, "bob's")
	link := add("ann", api.ProofLink, "link")
	var sessions []*api.Proof
	for i := range maxLoginsPerKind + 1 {
		sessions = append(sessions, add("ann", api.ProofSession, strconv.Itoa(i)))
	}
	for _, tc := range []struct {
		name  string
		proof *api.Proof
		kept  bool
	}{
		{"the oldest session", sessions[0], false},
		{"the second oldest session", sessions[1], true},
		{"the newest session", sessions[maxLoginsPerKind], true},
		{"an older link of the same user", link, true},
		{"an older session of another user", otherUser, true},
	} {
		if kept := tokenOf(record, tc.proof) != nil; kept != tc.kept {
			t.Errorf("%s: kept is %v, want %v", tc.name, kept, tc.kept)
		}
	}
}

func TestTokens(t *testing.T) {
	s, ctx := newServer(t), t.Context()
	ok, refused := expect(t, nil), expect(t, errdefs.ErrUnauthenticated)
	add := func(kind, content string, expires int64) (*api.Proof, *api.AddTokenReply) {
		p := api.NewProof(kind, []byte(content))
		reply, err := s.AddToken(ctx, &api.UserToken{User: "ann", Proof: p, Expires: expires})
		ok(reply, err)
		return p, reply
	}
	ok(s.ChangeUser(ctx, ann))
	one, first := add(api.ProofCertificate, "one", 0)
	two, second := add(api.ProofCertificate, "two", 0)
	expired, _ := add(api.ProofSecret, "old", 1)
	ok(s.Authenticate(ctx, one))
	refused(s.Authenticate(ctx, expired))
	refused(s.Authenticate(ctx, api.NewProof(api.ProofSecret, []byte("one")))) // a certificate is no secret
	if list, _ := s.ListUsers(ctx, nil); list.AuthorityKey != nil {
		t.Error("the list has the authority's key")
	}

	ok(s.RemoveToken(ctx, &api.GetRequest{Ref: first.Id}))
	refused(s.Authenticate(ctx, one))
	ok(s.Authenticate(ctx, two))
	ok(s.RemoveUser(ctx, &api.GetRequest{Ref: "ann"}))
	ok(s.ChangeUser(ctx, ann))
	refused(s.Authenticate(ctx, two)) // of the former ann

	three, third := add(api.ProofCertificate, "three", 0)
	if !bytes.Equal(first.AuthorityCert, second.AuthorityCert) || bytes.Equal(first.AuthorityCert, third.AuthorityCert) {
		t.Error("the authority must stay while a certificate does, and no longer")
	}
	s.linearize = func(context.Context) error { return errdefs.ErrUnavailable }
	expect(t, errdefs.ErrUnavailable)(s.Authenticate(ctx, three))
}
