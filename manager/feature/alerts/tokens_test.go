package alerts

import (
	"context"
	"strings"
	"testing"
	"time"

	"skein/manager/api"
	"skein/manager/api/alert"
	authusers "skein/manager/auth/users"
)

// Each term has a new leader, who knows of the use only from the store.
func TestATokenFromItsUseToItsRemoval(t *testing.T) {
	simulate(t, func(w *world) {
		ctx := w.t.Context()
		must := func(_ any, err error) {
			w.t.Helper()
			if err != nil {
				w.t.Fatal(err)
			}
		}
		accounts := authusers.New(w.Store, func(context.Context) error { return nil })
		go accounts.RecordUses(ctx, w.Log)

		proof := api.NewProof(api.ProofCertificate, []byte("certificate"))
		must(accounts.ChangeUser(ctx, &api.UserChange{Name: "ci", Create: true, AddRoles: []string{"deploy:shop"}}))
		token, err := accounts.AddToken(ctx, &api.UserToken{User: "ci", Proof: proof, Expires: time.Now().Add(90 * day).UnixNano()})
		must(token, err)

		time.Sleep(50 * day)
		must(accounts.Authenticate(ctx, proof))
		w.term(time.Minute)

		time.Sleep(31 * day)
		w.term(time.Minute, "firing certificate")
		w.hasTokenAlert(token.Id + " of user ci is in use and expires")

		time.Sleep(9 * day)
		w.term(time.Minute)
		w.hasTokenAlert("has expired")

		must(accounts.RemoveToken(ctx, &api.GetRequest{Ref: token.Id}))
		w.term(time.Minute, "resolved certificate")
		if sent := w.messages(); sent != 2 {
			w.t.Errorf("%d notifications, want one at each end", sent)
		}
	})
}

func (w *world) hasTokenAlert(text string) {
	w.t.Helper()
	list := w.listed()
	if len(list) != 1 || !strings.Contains(list[0].Message, text) {
		w.t.Fatalf("alerts %+v, want one with %q", list, text)
	}
	if got := event(list[0]).Actor.Attributes[alert.AttributeObjectType]; got != alert.ObjectToken {
		w.t.Errorf("its event has the object type %q, so readers would see it", got)
	}
	if conditions := w.agreed(); len(conditions) > 0 {
		w.t.Errorf("status, doctor and why report %+v, want nothing", conditions)
	}
}

func TestTokenMessage(t *testing.T) {
	created := time.Date(2030, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, tc := range []struct {
		name, description string
		proof             *api.Proof
		age               time.Duration
		want              string
	}{
		{
			name: "a client certificate", description: "pipeline", proof: &api.Proof{Kind: api.ProofCertificate, Value: "digest"}, age: 81 * day,
			want: `client certificate t1 (pipeline) of user ci is in use and expires at 2030-04-01T00:00:00Z. ` +
				`Replace it with "skein token create ci --ttl 2160h --cert-dir DIR", and remove it with "skein token rm t1"`,
		},
		{
			name: "a secret at its end", proof: &api.Proof{Kind: api.ProofSecret, Value: "digest"}, age: 90 * day,
			want: `token t1 of user ci has expired: it was valid until 2030-04-01T00:00:00Z. ` +
				`Replace it with "skein token create ci --ttl 2160h", and remove it with "skein token rm t1"`,
		},
		{
			name: "that of a node is removed first", proof: &api.Proof{Kind: api.ProofNode, Value: "n1"}, age: 81 * day,
			want: `token t1 of user ci is in use and expires at 2030-04-01T00:00:00Z. ` +
				`Remove it with "skein token rm t1", and replace it with "skein token create ci --ttl 2160h --node n1"`,
		},
	} {
		t.Run(tc.name, func(t *testing.T) {
			token := &api.UserToken{
				Id: "t1", User: "ci", Proof: tc.proof, Description: tc.description,
				Created: created.UnixNano(), Expires: created.Add(90 * day).UnixNano(),
			}
			if got := tokenMessage(token, created.Add(tc.age)); got != tc.want {
				t.Errorf("got  %s\nwant %s", got, tc.want)
			}
		})
	}
}
