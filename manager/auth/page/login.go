package page

import (
	"context"
	"net/netip"
	"time"

	"skein/manager/api"
	"skein/manager/api/account"
	"skein/manager/auth/users"
	"skein/manager/feature"
	"skein/runtime/errkind"
)

type loginHandler func(context.Context, account.Page, account.Login) (any, error)

func (s *server) withLogin(handle loginHandler) feature.Handler {
	return func(ctx context.Context, r feature.Request) (any, error) {
		var l account.Login
		if err := r.Decode(&l); err != nil {
			return nil, err
		}
		l.Client, _ = netip.ParseAddr(r.Ref) // invalid if the request names no client
		p, err := s.settings()
		if err != nil {
			return nil, err
		}
		return handle(ctx, p, l)
	}
}

// rateLimited refuses a client that has failed too often, before its request costs a round to the other managers or to the provider.
func (s *server) rateLimited(handle loginHandler) loginHandler {
	return func(ctx context.Context, p account.Page, l account.Login) (any, error) {
		// Clients without an address share no limit, since a stranger could then lock them all out.
		// A link is too long to be guessed, so it also works from an address that is shared with a stranger.
		if !l.Client.IsValid() || s.usesValidLink(l) {
			return handle(ctx, p, l)
		}
		if !s.limiter.take(l.Client) {
			return nil, errkind.Exhausted("too many failed logins from %s: try again in %s, or ask an admin for a link", l.Client, retryInterval)
		}
		answer, err := handle(ctx, p, l)
		if err == nil {
			s.limiter.refund(l.Client)
		}
		return answer, err
	}
}

func (s *server) usesValidLink(l account.Login) bool {
	index := users.Index{Store: s.store}
	return l.Code == "" && index.Holder(api.NewProof(api.ProofLink, []byte(l.Link))) != nil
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
	user, err := s.userWithAddress(ctx, address)
	if err != nil {
		return nil, err
	}
	return describe(s.users.Issue(ctx, user, session, p.SessionLife))
}

func (s *server) logOut(ctx context.Context, _ account.Page, l account.Login) (any, error) {
	return describe(s.users.EndSession(ctx, api.NewProof(api.ProofSession, []byte(l.Session))))
}

func describe(t *api.UserToken, err error) (account.Token, error) {
	return account.Token{ID: t.GetId(), User: t.GetUser(), ExpiresAt: time.Unix(0, t.GetExpires())}, err
}
