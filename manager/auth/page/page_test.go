package page

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/account"
	"skein/manager/auth/users"
	"skein/manager/control/check"
	"skein/manager/feature"
	"skein/manager/store"
	"skein/manager/store/storetest"
)

const ann, host = "ann@example.test", "skein.example.test"

// world is a leader whose page is on.
type world struct {
	*testing.T
	store  *store.Store
	users  *users.Server
	routes map[string]feature.Handler
}

func newWorld(t *testing.T) *world {
	env := feature.Env{Store: storetest.NewCluster(t, nil), Linearize: func(context.Context) error { return nil }}
	w := &world{t, env.Store, users.New(env.Store, env.Linearize), New(env, &http.Client{}).Routes}
	w.addUser(ann)
	w.ask(errdefs.ErrFailedPrecondition, "POST /skein/users/{id}/link", ann, account.LinkRequest{TTL: time.Hour})
	w.enable(nil, account.Page{Host: host})
	return w
}

func (w *world) addUser(name string) {
	if _, err := w.users.ChangeUser(w.Context(), &api.UserChange{Name: name, Create: true, AddRoles: []string{"read"}}); err != nil {
		w.Fatal(err)
	}
}

func (w *world) ask(want error, pattern, ref string, body any) any {
	w.Helper()
	text, _ := json.Marshal(body)
	answer, err := w.routes[pattern](w.Context(), feature.Request{Ref: ref, Body: text})
	if !errors.Is(err, want) {
		w.Fatalf("%s %.200s: got %v, want %v", pattern, text, err, want)
	}
	return answer
}

func (w *world) enable(want error, p account.Page) any {
	w.Helper()
	return w.ask(want, "POST /skein/page/enable", "", p)
}

func (w *world) link() string {
	link := w.ask(nil, "POST /skein/users/{id}/link", ann, account.LinkRequest{TTL: time.Hour}).(account.Link)
	return strings.TrimPrefix(link.URL, "https://"+host+"/#login=")
}

func (w *world) logIn(want error, link string) (session string) {
	w.Helper()
	session = rand.Text()
	w.ask(want, account.RouteLogIn, "", account.Login{Link: link, Session: session})
	return session
}

// opens asks both the leader and a replica.
func (w *world) opens(session string) bool {
	proof := api.NewProof(api.ProofSession, []byte(session))
	_, err := w.users.Authenticate(w.Context(), proof)
	if holder := (users.Index{Store: w.store}).Holder(proof); (holder == nil) != (err != nil) {
		w.Fatalf("the leader says %v, a replica %v", err, holder)
	}
	return err == nil
}

func TestALinkLogsInOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t)
		link, late := w.link(), w.link()
		session := w.logIn(nil, link)
		for _, wrong := range []string{"", link, session} {
			w.logIn(errdefs.ErrUnauthenticated, wrong)
		}
		if rec, _ := w.users.ListUsers(t.Context(), nil); w.opens(late) || strings.Contains(rec.String(), late) || strings.Contains(rec.String(), session) {
			t.Errorf("a link is a session, or a secret is stored: %v", rec)
		}
		time.Sleep(time.Hour)
		w.logIn(errdefs.ErrUnauthenticated, late)
		if rec, _ := w.users.ListUsers(t.Context(), nil); len(rec.Tokens) != 1 {
			t.Errorf("want the session listed, and not the expired link: %v", rec)
		}
	})
}

func TestSessionsEnd(t *testing.T) {
	for name, end := range map[string]func(w *world, session string){
		"time":         func(*world, string) { time.Sleep(time.Second) },
		"logout":       func(w *world, s string) { w.ask(nil, account.RouteLogOut, "", account.Login{Session: s}) },
		"disable":      func(w *world, _ string) { w.ask(nil, "POST /skein/page/disable", "", nil) },
		"another host": func(w *world, _ string) { w.enable(nil, account.Page{Host: "other.test"}) },
		"another user of the name": func(w *world, _ string) {
			_, _ = w.users.RemoveUser(w.Context(), &api.GetRequest{Ref: ann})
			w.addUser(ann)
		},
		"ten newer ones": func(w *world, _ string) {
			for range 10 {
				w.logIn(nil, w.link())
			}
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t)
			session := w.logIn(nil, w.link())
			w.enable(nil, account.Page{Host: host})
			if time.Sleep(account.DefaultSessionLife - time.Second); !w.opens(session) {
				t.Fatal("the session has ended early")
			}
			if end(w, session); w.opens(session) {
				t.Errorf("%s: the session goes on", name)
			}
		})
	}
}

func (w *world) addShop() {
	spec := `{"Name":"shop_web","Labels":{"skein.routes":"shop.test/a","com.docker.stack.namespace":"shop"}}`
	storetest.Commit(w, w.store, &api.Change{Kind: &api.Change_PutService{PutService: &api.ServiceRecord{Id: api.NewID(), SpecJson: []byte(spec)}}})
}

func TestSettings(t *testing.T) {
	w := newWorld(t)
	for _, p := range []account.Page{
		{}, {Host: "*.a.test"}, {Host: "https://a.test"}, {Host: "a.test:443"}, {Host: "127.0.0.1"}, {Host: host, SessionLife: -time.Hour},
		{Host: host, TrustUnverified: true}, {Host: host, ClientID: "skein"}, {Host: host, ClientID: "skein", Issuer: "http://id.test"},
	} {
		w.enable(errdefs.ErrInvalidArgument, p)
	}
	w.addShop()
	w.enable(errdefs.ErrConflict, account.Page{Host: "SHOP.test"})
	for address, want := range map[string]error{host + "/static": errdefs.ErrConflict, "*.example.test": nil, "app.example.test": nil} {
		w.store.View(func(tx store.ReadTx) {
			spec := &swarm.ServiceSpec{Annotations: swarm.Annotations{Labels: map[string]string{"skein.routes": address}}}
			if _, err := check.Hosts(tx, spec); !errors.Is(err, want) {
				t.Errorf("route %s: got %v, want %v", address, err, want)
			}
		})
	}
}
