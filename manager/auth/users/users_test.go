package users

import (
	"bytes"
	"context"
	"errors"
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

func newServer(t *testing.T, level uint32) *Server {
	st, _ := storetest.New()
	_, err := st.Update(t.Context(), func(tx store.WriteTx) error {
		tx.Add(&api.Change{Kind: &api.Change_PutCluster{PutCluster: &api.ClusterRecord{
			Id: api.NewID(), SpecJson: []byte("{}"), OverlayPool: "10.0.0.0/9", MeshPool: "10.192.0.0/10", OverlayBits: 20, DataPort: 4789, FeatureLevel: level,
		}}})
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return New(st, func(context.Context) error { return nil })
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
	s, ctx := newServer(t, api.LevelUsers), t.Context()
	expect(t, errdefs.ErrFailedPrecondition)(newServer(t, api.LevelUsers-1).ChangeUser(ctx, ann))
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

func TestTokens(t *testing.T) {
	s, ctx := newServer(t, api.LevelUsers), t.Context()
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
