package gateway

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/events"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"skein/agent/api/skeinapi"
	"skein/manager/api"
	"skein/manager/api/account"
	"skein/manager/api/checkup"
	"skein/manager/api/logspb"
	"skein/manager/api/project"
)

// roles are also the tokens and the names of their users.
var roles = []string{"admin", "read", "read:shop", "read:bank", "deploy", "deploy:shop", "deploy:bank"}

// everything is the answer of node and leader. Each filter leaves another set of its marks.
const everything = `[{"Stack":"shop","Mark":"<a>"},{"ServiceID":"id-shop_web","Mark":"<b>"},{"UsedBy":[{"Stack":"shop","Mark":"<c>"}],"Mark":"<d>"}]`

var mark = regexp.MustCompile(`(?:<|u003c)([a-d])`)

// witness is all that a gateway depends on, and notes what it is asked. The service shop_agent has a host path.
type witness struct {
	api.ControlClient
	api.UsersClient
	Index

	mu    sync.Mutex
	notes []string
}

func (w *witness) note(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.notes = append(w.notes, strings.TrimSpace(fmt.Sprintf(format, args...)))
}

func (w *witness) take() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	notes := w.notes
	w.notes = nil
	return strings.Join(notes, ", ")
}

func specOf(name string) string {
	mounts := ""
	if name == "shop_agent" {
		mounts = `"Mounts":[{"Type":"bind","Source":"/srv"}]`
	}
	return fmt.Sprintf(`{"Name":%q,"Labels":{%q:"shop"},"TaskTemplate":{"ContainerSpec":{%s}}}`, name, api.StackLabel, mounts)
}

func (w *witness) find(kind, ref string) (*api.Object, error) {
	w.note("find %s", kind)
	return &api.Object{Json: fmt.Appendf(nil, `{"ID":"id-%s","Spec":%s}`, ref, specOf(ref))}, nil
}

func (w *witness) GetService(_ context.Context, r *api.GetRequest, _ ...grpc.CallOption) (*api.Object, error) {
	return w.find("service", r.Ref)
}

func (w *witness) GetDependency(_ context.Context, r *api.DependencyRequest, _ ...grpc.CallOption) (*api.Object, error) {
	return w.find(r.Kind, r.Ref)
}

func (w *witness) ListRevisions(context.Context, *api.RevisionsRequest, ...grpc.CallOption) (*api.Objects, error) {
	w.note("find revision")
	return &api.Objects{Json: [][]byte{[]byte(`{"Spec":` + specOf("shop_web") + `}`)}}, nil
}

func (w *witness) Read(_ context.Context, r *api.FeatureRequest, _ ...grpc.CallOption) (*api.FeatureReply, error) {
	if r.Route == project.RouteStored {
		w.note("find stack %s %s", r.Ref, r.Query)
		return &api.FeatureReply{Json: []byte(`{"Target":{}}`)}, nil
	}
	w.note("leader reads %q %s %s", r.Route, r.Ref, r.Query)
	return &api.FeatureReply{Json: []byte(everything)}, nil
}

func (w *witness) Write(_ context.Context, r *api.FeatureRequest, _ ...grpc.CallOption) (*api.FeatureReply, error) {
	w.note("leader writes %q %s %s", r.Route, r.Ref, r.Query)
	return &api.FeatureReply{Json: []byte(everything)}, nil
}

func (w *witness) Authenticate(_ context.Context, p *api.Proof, _ ...grpc.CallOption) (*api.User, error) {
	for _, role := range roles {
		if proto.Equal(p, api.NewProof(api.ProofSecret, []byte(role))) {
			return &api.User{Name: role, Roles: []string{role}}, nil
		}
	}
	return nil, errdefs.ErrUnauthenticated
}

func (w *witness) ListUsers(context.Context, *api.Empty, ...grpc.CallOption) (*api.AccessRecord, error) {
	w.note("list users")
	return &api.AccessRecord{}, nil
}

func (w *witness) ChangeUser(_ context.Context, c *api.UserChange, _ ...grpc.CallOption) (*api.Empty, error) {
	w.note("change user %s, create %v", c.Name, c.Create)
	return &api.Empty{}, nil
}

func (w *witness) RemoveUser(_ context.Context, r *api.GetRequest, _ ...grpc.CallOption) (*api.Empty, error) {
	w.note("remove user %s", r.Ref)
	return &api.Empty{}, nil
}

func (w *witness) AddToken(context.Context, *api.UserToken, ...grpc.CallOption) (*api.AddTokenReply, error) {
	w.note("add token")
	return &api.AddTokenReply{}, nil
}

func (w *witness) RemoveToken(_ context.Context, r *api.GetRequest, _ ...grpc.CallOption) (*api.Empty, error) {
	w.note("remove token %s", r.Ref)
	return &api.Empty{}, nil
}

func (w *witness) Stacks() map[string]string    { return map[string]string{"id-shop_web": "shop"} }
func (w *witness) DriverVolumes() []mount.Mount { return nil }

func (w *witness) Container(ref string) (api.TaskContainer, error) {
	spec := &swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{}}}
	return api.TaskContainer{Name: ref, Task: task, NodeID: "far", Stack: "shop", Spec: spec}, nil
}

func (w *witness) Containers(string, bool) ([]api.TaskContainer, error) {
	return []api.TaskContainer{{Name: "<b>", ServiceID: "id-shop_web"}, {Name: "<d>"}}, nil
}

func (w *witness) Audit(e logspb.AuditEntry) { w.note("audit %q %s", e.Request, e.Object) }

func (w *witness) Search(context.Context, *logspb.Query) (*logspb.Found, error) {
	w.note("search own log")
	return &logspb.Found{}, nil
}

// gateway is that of a manager, a worker, or with the role "" of a node in no cluster.
func (w *witness) gateway(role string) *Gateway {
	cluster := &Cluster{
		NodeID: "here",
		Role:   func(_ context.Context, n api.NodeIdentity) (string, error) { return n.Role, nil },
		DialManager: func(context.Context) (Conn, error) {
			w.note("dial a manager")
			return nil, errors.New("off")
		},
		DialNode: func(_ context.Context, id, _ string) (Conn, error) {
			w.note("dial node %s", id)
			return nil, errors.New("off")
		},
	}
	switch role {
	case api.RoleManager:
		cluster.Manager = &Manager{Control: w, Users: w, Features: w, Index: w, NodeAddr: func(id string) string { return id }}
	case "":
		cluster = nil
	}
	handlers := skeinapi.New(skeinapi.Config{})
	for row := range handlers {
		handlers[row] = func(r skeinapi.Request) {
			w.note("node answers %s", row.PathOf(r.Ref))
			io.WriteString(r.Writer, everything)
		}
	}
	return New(Config{
		Cluster:  func() *Cluster { return cluster },
		Handlers: handlers,
		Audit:    w,
		NameOf: func(_ context.Context, kind, ref string) string {
			if !strings.Contains(ref, "shop") {
				return ""
			}
			return kind + ":" + ref
		},
		Emit:   func(m events.Message) { w.note("event %s %q", m.Action, m.Actor.Attributes["request"]) },
		TaskOf: func(string) (string, bool) { return "", false },
		Checkup: func(context.Context, string) (any, error) {
			w.note("checkup")
			return checkup.Report{}, nil
		},
	})
}

// TestDecisions compares who may ask, who answers, what is shown and what is recorded with testdata/decisions.txt. That file is the
// behaviour of a release, so it is never recorded anew. A paragraph has a request, and what came of it for each caller.
func TestDecisions(t *testing.T) {
	w := &witness{}
	onManager, onWorker := w.gateway(api.RoleManager), w.gateway(api.RoleWorker)
	type caller struct {
		name, token string
		handler     http.Handler
		peer        api.NodeIdentity
	}
	callers := []caller{
		{name: "alone", handler: w.gateway("").Socket()},
		{name: "root", handler: onManager.Socket()},
		{name: "root-on-worker", handler: onWorker.Socket()},
		{name: "admin-on-worker", token: "admin", handler: onWorker.Socket()},
		{name: "worker", peer: worker},
		{name: "admin-via-worker", token: "admin", peer: worker},
		{name: "manager", peer: manager},
		{name: "stranger", token: "wrong", handler: onManager.Socket()},
	}
	for _, role := range roles {
		callers = append(callers, caller{name: role, token: role, handler: onManager.Socket()})
	}
	for i, c := range callers {
		if c.handler == nil {
			callers[i].handler = viaPeer(t, servePeer(t, onManager, c.peer))
		}
	}
	recorded, err := os.ReadFile("testdata/decisions.txt")
	if err != nil {
		t.Fatal(err)
	}
	for want := range strings.SplitSeq(strings.TrimSpace(string(recorded)), "\n\n") {
		request, _, _ := strings.Cut(want, "\n")
		parts := append(strings.SplitN(request, " ", 3), "")
		var outcomes []string
		who := map[string][]string{}
		for _, c := range callers {
			r := httptest.NewRequest(parts[0], "/v1.50"+parts[1], strings.NewReader(parts[2]))
			r.Header.Set(authorHeader, "{}")
			if c.token != "" {
				r.Header.Set(account.TokenHeader, c.token)
			}
			answer := httptest.NewRecorder()
			c.handler.ServeHTTP(answer, r)
			shown := ""
			for _, m := range mark.FindAllStringSubmatch(answer.Body.String(), -1) {
				shown += m[1]
			}
			outcome := strings.TrimSpace(fmt.Sprintf("%d [%s] %s", answer.Code, shown, strings.ReplaceAll(w.take(), "/v1.50", "")))
			if !slices.Contains(outcomes, outcome) {
				outcomes = append(outcomes, outcome)
			}
			who[outcome] = append(who[outcome], c.name)
		}
		got := request
		for _, outcome := range outcomes {
			got += "\n\t" + strings.Join(who[outcome], " ") + " => " + outcome
		}
		if got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

// viaPeer sends requests to a gateway's entrance for nodes. An answer ends after its request is audited.
func viaPeer(t *testing.T, addr string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		r.RequestURI, r.URL.Scheme, r.URL.Host = "", "http", addr
		resp, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		w.WriteHeader(resp.StatusCode)
		io.Copy(w, resp.Body)
	})
}
