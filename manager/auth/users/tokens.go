package users

import (
	"context"
	"crypto/sha256"
	"slices"
	"time"

	"skein/manager/api"
	"skein/manager/store"
	"skein/runtime/errkind"
	"skein/runtime/reason"
)

// Authenticate returns the user whose token a proof belongs to.
func (s *Server) Authenticate(ctx context.Context, p *api.Proof) (*api.User, error) {
	rec, err := s.read(ctx)
	if err != nil {
		return nil, err
	}
	if t := tokenOf(rec, p); t != nil && !expired(t) {
		s.noteUse(t)
		return findUser(rec, t.User)
	}
	err = errkind.Unauthenticated(`the token is unknown, expired or revoked: an admin makes one with "skein token create"`)
	return nil, reason.UnknownToken.Mark(err)
}

// AddToken gives a user a token. Expired tokens and those of removed nodes make room.
func (s *Server) AddToken(ctx context.Context, r *api.UserToken) (*api.AddTokenReply, error) {
	if !printable(r.Description) {
		return nil, errkind.Invalid("invalid description of a token: want at most %d printable bytes", maxText)
	}
	reply := &api.AddTokenReply{Id: api.NewID()}
	return reply, s.change(ctx, func(tx store.ReadTx, rec *api.AccessRecord) error {
		if _, err := findUser(rec, r.User); err != nil {
			return err
		}
		proof, err := resolveProof(tx, r.Proof)
		if err != nil {
			return err
		}
		rec.Tokens = slices.DeleteFunc(rec.Tokens, func(t *api.UserToken) bool {
			return expired(t) || nodeIsGone(tx, t)
		})
		if t := tokenOf(rec, proof); t != nil {
			return errkind.Exists(`this %s acts as user %s already: end that with "skein token rm %s"`, proof.Kind, t.User, t.Id)
		}
		if proof.Kind == api.ProofCertificate {
			if err := ensureAuthority(rec); err != nil {
				return err
			}
			reply.AuthorityCert = rec.AuthorityCert
		}
		rec.Tokens = append(rec.Tokens, &api.UserToken{
			Id: reply.Id, User: r.User, Proof: proof, Description: r.Description, Created: time.Now().UnixNano(), Expires: r.Expires,
		})
		return nil
	})
}

// RemoveToken revokes the token with an id.
func (s *Server) RemoveToken(ctx context.Context, r *api.GetRequest) (*api.Empty, error) {
	return &api.Empty{}, s.change(ctx, func(_ store.ReadTx, rec *api.AccessRecord) error {
		i := slices.IndexFunc(rec.Tokens, func(t *api.UserToken) bool { return t.Id == r.Ref })
		if i < 0 {
			return errkind.NotFound(`no token has this id: see "skein token ls"`) // the argument may be a secret
		}
		rec.Tokens = slices.Delete(rec.Tokens, i, i+1)
		return nil
	})
}

// resolveProof checks a new proof, and returns it as it is stored. A node is stored by id, because a node chooses its own hostname.
func resolveProof(tx store.ReadTx, p *api.Proof) (*api.Proof, error) {
	switch p.GetKind() {
	case api.ProofNode:
		n, err := tx.FindNode(p.Value)
		if err != nil {
			return nil, err
		}
		return &api.Proof{Kind: api.ProofNode, Value: n.Id}, nil
	case api.ProofSecret, api.ProofCertificate:
		if len(p.Value) == 2*sha256.Size {
			return p, nil
		}
	}
	return nil, errkind.Invalid("invalid token: want a node, or the SHA-256 digest of a secret or a certificate")
}

// tokenOf returns the token of a proof, even an expired one, or nil. It compares digests, so its timing says nothing of a secret.
func tokenOf(rec *api.AccessRecord, p *api.Proof) *api.UserToken {
	for _, t := range rec.GetTokens() {
		if t.Proof.Kind == p.Kind && t.Proof.Value == p.Value {
			return t
		}
	}
	return nil
}

func nodeIsGone(tx store.ReadTx, t *api.UserToken) bool {
	return t.Proof.Kind == api.ProofNode && tx.Node(t.Proof.Value) == nil
}

func expired(t *api.UserToken) bool { return t.Expires != 0 && t.Expires <= time.Now().UnixNano() }
