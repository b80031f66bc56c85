package page

import (
	"context"
	"time"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/api/account"
	"skein/manager/feature"
	"skein/runtime/errkind"
)

func (s *server) withLogin(handle func(context.Context, account.Page, account.Login) (any, error)) feature.Handler {
	return func(ctx context.Context, r feature.Request) (any, error) {
		var l account.Login
		if err := r.Decode(&l); err != nil {
			return nil, err
		}
		p, err := s.settings()
		if err != nil {
			return nil, err
		}
		return handle(ctx, p, l)
	}
}

func (s *server) logIn(ctx context.Context, p account.Page, l account.Login) (any, error) {
	session := api.NewProof(api.ProofSession, []byte(l.Session))
	if l.Code == "" {
		return describe(s.users.Redeem(ctx, api.NewProof(api.ProofLink, []byte(l.Link)), session, p.SessionLife))
	}
	address, err := s.identify(ctx, p, l)
	if err != nil {
		return nil, err
	}
	t, err := s.users.Issue(ctx, address, session, p.SessionLife)
	if errdefs.IsNotFound(err) {
		err = errkind.Denied("the cluster has no user %.100q: ask an admin to create one of that name", address)
	}
	return describe(t, err)
}

func (s *server) logOut(ctx context.Context, _ account.Page, l account.Login) (any, error) {
	return describe(s.users.EndSession(ctx, api.NewProof(api.ProofSession, []byte(l.Session))))
}

func describe(t *api.UserToken, err error) (account.Token, error) {
	return account.Token{ID: t.GetId(), User: t.GetUser(), ExpiresAt: time.Unix(0, t.GetExpires())}, err
}
