package users

import (
	"cmp"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"skein/manager/api"
	"skein/manager/store"
)

func TestWhichTokensAreExpiring(t *testing.T) {
	for _, tc := range []struct {
		name            string
		kind            string        // empty: a secret
		life            time.Duration // 0: no end
		usedAt, askedAt time.Duration
		want            bool
	}{
		{name: "before the last tenth", life: 90 * day, usedAt: 45 * day, askedAt: 81*day - time.Second},
		{name: "in the last tenth", life: 90 * day, usedAt: 45 * day, askedAt: 81 * day, want: true},
		{name: "a client certificate", kind: api.ProofCertificate, life: 90 * day, usedAt: 45 * day, askedAt: 81 * day, want: true},
		{name: "used only in the first half", life: 90 * day, usedAt: 44 * day, askedAt: 89 * day},
		{name: "tried only after its end", life: 90 * day, usedAt: 91 * day, askedAt: 92 * day},
		{name: "a week gets two days", life: 7 * day, usedAt: 4 * day, askedAt: 5 * day, want: true},
		{name: "a week less the time to store it", life: 7*day - time.Second, usedAt: 4 * day, askedAt: 5 * day, want: true},
		{name: "less than a week", life: 7*day - time.Hour, usedAt: 4 * day, askedAt: 6 * day},
		{name: "a year gets 14 days", life: 365 * day, usedAt: 200 * day, askedAt: 351 * day, want: true},
		{name: "a year gets no more", life: 365 * day, usedAt: 200 * day, askedAt: 350 * day},
		{name: "expired for less than a week", life: 90 * day, usedAt: 45 * day, askedAt: 97*day - time.Second, want: true},
		{name: "expired for a week", life: 90 * day, usedAt: 45 * day, askedAt: 97 * day},
		{name: "no end", usedAt: 45 * day, askedAt: 81 * day},
		{name: "a session", kind: api.ProofSession, life: 90 * day, usedAt: 45 * day, askedAt: 81 * day},
		{name: "of a removed node", kind: api.ProofNode, life: 90 * day, usedAt: 45 * day, askedAt: 81 * day},
	} {
		t.Run(tc.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newServer(t)
				go s.RecordUses(t.Context(), slog.Default())
				created := time.Now()
				token := setOnlyToken(t, s, cmp.Or(tc.kind, api.ProofSecret), tc.life)

				time.Sleep(tc.usedAt)
				if _, err := s.Authenticate(t.Context(), token.Proof); (err != nil) != expired(token) {
					t.Fatalf("authenticating: %v", err)
				}
				synctest.Wait()

				s.store.View(func(tx store.ReadTx) {
					if got := len(Expiring(tx, created.Add(tc.askedAt))) > 0; got != tc.want {
						t.Errorf("expiring: %v, want %v", got, tc.want)
					}
				})
			})
		})
	}
}

// setOnlyToken replaces all tokens by a new one.
func setOnlyToken(t *testing.T, s *Server, kind string, life time.Duration) *api.UserToken {
	t.Helper()
	token := &api.UserToken{Id: api.NewID(), User: "ci", Proof: api.NewProof(kind, []byte("secret")), Created: time.Now().UnixNano()}
	if life != 0 {
		token.Expires = time.Now().Add(life).UnixNano()
	}

	err := s.change(t.Context(), func(_ store.ReadTx, rec *api.AccessRecord) error {
		rec.Users = []*api.User{{Name: "ci", Roles: []string{"read"}}}
		rec.Tokens = []*api.UserToken{token}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return token
}
