// This file has the tokens of the web page: links, which open nothing but a session, and sessions.

package users

import (
	"context"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/errkind"
)

// maxLoginsPerKind bounds the links of one user, and likewise the sessions.
// The oldest makes room, so that logging in cannot fill the record.
const maxLoginsPerKind = 10

// Issue gives a user a link or a session.
func (s *Server) Issue(ctx context.Context, user string, proof *api.Proof, life time.Duration) (t *api.UserToken, _ error) {
	err := s.change(ctx, func(_ store.ReadTx, rec *api.AccessRecord) error {
		if _, err := findUser(rec, user); err != nil {
			return err
		}
		t = addLogin(rec, user, proof, life)
		return nil
	})
	return t, err
}

// Redeem replaces a link by a session. That is one change, so of two who have the link only one gets in.
func (s *Server) Redeem(ctx context.Context, link, session *api.Proof, life time.Duration) (t *api.UserToken, _ error) {
	err := s.change(ctx, func(_ store.ReadTx, rec *api.AccessRecord) error {
		used := takeToken(rec, link)
		if used == nil || expired(used) {
			return errkind.Unauthenticated("this link is used, revoked or has expired: ask an admin for a new one")
		}
		t = addLogin(rec, used.User, session, life)
		return nil
	})
	return t, err
}

// EndSession revokes a session, and returns it.
func (s *Server) EndSession(ctx context.Context, session *api.Proof) (t *api.UserToken, _ error) {
	err := s.change(ctx, func(_ store.ReadTx, rec *api.AccessRecord) error {
		t = takeToken(rec, session)
		if t == nil {
			return errkind.Unauthenticated("the session has ended already")
		}
		return nil
	})
	return t, err
}

// EndSessions revokes all sessions and links.
func (s *Server) EndSessions(ctx context.Context) error {
	return s.change(ctx, func(_ store.ReadTx, rec *api.AccessRecord) error {
		rec.Tokens = slices.DeleteFunc(rec.Tokens, isLinkOrSession)
		return nil
	})
}

// Holder returns the user of a token, or nil. This manager's replica may lag, so the answer must not open the API.
func (x Index) Holder(p *api.Proof) (u *api.User) {
	x.Store.View(func(tx store.ReadTx) {
		rec := tx.Cluster().GetAccess()
		if t := tokenOf(rec, p); t != nil && !expired(t) {
			u, _ = findUser(rec, t.User)
		}
	})
	return u
}

func isLinkOrSession(t *api.UserToken) bool {
	return t.Proof.Kind == api.ProofLink || t.Proof.Kind == api.ProofSession
}

// addLogin adds a link or a session. It drops expired tokens, and at the limit the user's oldest one of the same kind.
func addLogin(rec *api.AccessRecord, user string, proof *api.Proof, life time.Duration) *api.UserToken {
	rec.Tokens = slices.DeleteFunc(rec.Tokens, expired)
	var sameKind []*api.UserToken
	for _, t := range rec.Tokens {
		if t.User == user && t.Proof.Kind == proof.Kind {
			sameKind = append(sameKind, t)
		}
	}
	if len(sameKind) >= maxLoginsPerKind {
		// Tokens are only ever appended, so the first is the oldest.
		takeToken(rec, sameKind[0].Proof)
	}
	now := time.Now()
	t := &api.UserToken{Id: api.NewID(), User: user, Proof: proof, Created: now.UnixNano(), Expires: now.Add(life).UnixNano()}
	rec.Tokens = append(rec.Tokens, t)
	return t
}

// takeToken removes the token of a proof and returns it, or nil if there is none.
func takeToken(rec *api.AccessRecord, p *api.Proof) *api.UserToken {
	found := tokenOf(rec, p)
	rec.Tokens = slices.DeleteFunc(rec.Tokens, func(t *api.UserToken) bool { return t == found })
	return found
}
