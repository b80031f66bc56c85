package access

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/network"
	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/grpc"

	"skein/agent/api/dockerapi"
	"skein/manager/api"
	"skein/manager/api/endpoint"
)

const hostMount = `"Mounts":[{"Type":"bind","Source":"/srv"}]`

// named is name and labels of an object in the stack that its name begins with.
func named(name string) string {
	stack, _, _ := strings.Cut(name, "_")
	return inStack(name, stack)
}

func inStack(name, stack string) string {
	return fmt.Sprintf(`"Name":%q,"Labels":{%q:%q}`, name, api.StackLabel, stack)
}

func spec(name, container string) string {
	return fmt.Sprintf(`{%s,"TaskTemplate":{"ContainerSpec":{%s}}}`, named(name), container)
}

// control has an object of every name, with the id "id-NAME". Services once had a host path; shop_agent still has.
type control struct{ api.ControlClient }

func (control) GetService(_ context.Context, r *api.GetRequest, _ ...grpc.CallOption) (*api.Object, error) {
	name, now := strings.TrimPrefix(r.Ref, "id-"), `"Image":"a.example/app"`
	if name == "shop_agent" {
		now = hostMount
	}
	return &api.Object{Json: fmt.Appendf(nil, `{"ID":"id-%s","Version":{"Index":5},"Spec":%s,"PreviousSpec":%s}`, name, spec(name, now), spec(name, hostMount))}, nil
}

func (c control) GetDependency(ctx context.Context, r *api.DependencyRequest, _ ...grpc.CallOption) (*api.Object, error) {
	return c.GetService(ctx, &api.GetRequest{Ref: r.Ref})
}

func (control) GetNetwork(_ context.Context, r *api.GetRequest, _ ...grpc.CallOption) (*api.Object, error) {
	name := strings.TrimPrefix(r.Ref, "id-")
	if name == "shop_absent" {
		return nil, errdefs.ErrNotFound
	}
	return &api.Object{Json: fmt.Appendf(nil, `{"Id":"id-%s",%s}`, name, named(name))}, nil
}

func (control) GetTask(_ context.Context, r *api.GetRequest, _ ...grpc.CallOption) (*api.Object, error) {
	return &api.Object{Json: fmt.Appendf(nil, `{"ID":"task","ServiceID":"id-%s"}`, r.Ref)}, nil
}

func (control) ListRevisions(context.Context, *api.RevisionsRequest, ...grpc.CallOption) (*api.Objects, error) {
	return &api.Objects{Json: [][]byte{[]byte(`{"Spec":` + spec("shop_web", hostMount) + `}`)}}, nil
}

func check(role, grant, line, body string) (*http.Request, Filter, error) {
	method, path, _ := strings.Cut(line, " ")
	r := httptest.NewRequest(method, "/v1.50"+path, strings.NewReader(body))
	var c *api.TaskContainer
	rt := RouteOf(r)
	if rt.OnContainer() {
		cs := &swarm.ContainerSpec{}
		if rt.Ref == "shop_agent" {
			cs.Mounts = []mount.Mount{{Type: mount.TypeBind, Source: "/srv"}}
		}
		c = &api.TaskContainer{Task: "task-" + rt.Ref, Stack: strings.Split(rt.Ref, "_")[0], Spec: &swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: cs}}}
	}
	f, err := Check(r, &rt, &api.User{Name: "ann", Roles: strings.Fields(role), Grants: []string{grant}}, Cluster{
		Control: control{}, Features: leader{},
		Stacks: func() map[string]string {
			return map[string]string{"id-shop_web": "shop", "id-bank_web": "bank", "id-eu": "shop_eu"}
		},
		DriverVolumes: func() []mount.Mount {
			return []mount.Mount{{Source: "shop_nfs", VolumeOptions: &mount.VolumeOptions{DriverConfig: &mount.Driver{Options: map[string]string{"type": "nfs"}}}}}
		},
	}, c)
	return r, f, err
}

// TestRefusals: each request is refused to deploy:shop, and allowed with its grant if there is one.
func TestRefusals(t *testing.T) {
	const create, update = "POST /services/create", "POST /services/shop_web/update?version=5"
	cs := func(fields string) string { return spec("shop_web", fields) }
	top := func(fields string) string { return strings.TrimSuffix(cs(""), "}") + "," + fields + "}" }
	task := func(fields string) string { return strings.TrimSuffix(cs(""), "}}") + "," + fields + "}}" }
	volume := func(name, driver string) string {
		return cs(`"Mounts":[{"Type":"volume","Source":"` + name + `","VolumeOptions":{"DriverConfig":{` + driver + `}}}]`)
	}
	net := func(fields string) string { return `{` + named("shop_net") + `,"Driver":"overlay",` + fields + `}` }
	for _, tc := range []struct{ name, line, body, grant string }{
		{"host path", create, cs(hostMount), "path:/srv"},
		{"host path by update", update, cs(hostMount), "path:/srv"},
		{"run of a job with a host path", "POST /skein/cron/shop_agent/run", "", "path:/srv"},
		{"promotion of a canary with a host path", "POST /skein/canaries/shop_agent/promote", "", "path:/srv"},
		{"abort of a canary with a host path", "POST /skein/canaries/shop_agent/abort", "", "path:/srv"},
		{"abort back to a host path", "POST /skein/canaries/shop_canary/abort", "", "path:/srv"},
		{"cancel back to a host path", "POST /skein/deploys/shop.8/cancel", "", "path:/srv"},
		{"cancel back to a script of a service with a host path", "POST /skein/deploys/shop.9/cancel", "", "path:/srv"},
		{"host path in lower case", create, cs(strings.ToLower(hostMount)), "path:/srv"},
		{"host path in a second key", create, cs(`"Mounts":[],` + hostMount), "path:/srv"},
		{"API socket", create, cs(`"Mounts":[{"Type":"bind","Source":"/var/run/docker.sock","ReadOnly":true}]`), "path-ro:/var/run/docker.sock"},
		{"mount without type", create, cs(`"Mounts":[{"Source":"/srv"}]`), ""},
		{"tmpfs with devices", create, cs(`"Mounts":[{"Type":"tmpfs","TmpfsOptions":{"Options":[["dev"]]}}]`), ""},
		{"volume of another stack", create, volume("bank_data", ""), "volume:bank_data"},
		{"volume of a stack with a longer name", create, volume("shop_eu_data", ""), "volume:shop_eu_data"},
		{"volume by template", create, volume("shop_{{.Service.Labels.x}}", ""), ""},
		{"volume by a template that trims", create, volume("shop_e {{- .Service.Labels.x}}", ""), ""},
		{"volume options", create, volume("shop_data", `"Options":{"o":"bind","device":"/srv"}`), "volume-driver:local"},
		{"options of an anonymous volume", create, volume("", `"Options":{"device":"/srv"}`), "volume-driver:local"},
		{"volume that another service gave options", create, volume("shop_nfs", ""), "volume:shop_nfs"},
		{"the same by template", create, volume("shop_n{{.Service.Labels.x}}", ""), "volume-driver:local"},
		{"volume plugin", create, volume("shop_data", `"Name":"ceph"`), "volume-driver:ceph"},
		{"capability", create, cs(`"CapabilityAdd":["cap_net_admin"]`), "cap:NET_ADMIN"},
		{"seccomp", create, cs(`"Privileges":{"Seccomp":{"Mode":"unconfined"}}`), "security:seccomp"},
		{"apparmor", create, cs(`"Privileges":{"AppArmor":{"Mode":"disabled"}}`), "security:apparmor"},
		{"selinux", create, cs(`"Privileges":{"SELinuxContext":{"Disable":true}}`), "security:selinux"},
		{"credential spec", create, cs(`"Privileges":{"CredentialSpec":{"File":"x"}}`), ""},
		{"oom score", create, cs(`"OomScoreAdj":-1`), "security:oom-score"},
		{"sysctl", create, cs(`"Sysctls":{"kernel.shmmax":"1"}`), "sysctl:kernel.shmmax"},
		{"ulimit", create, cs(`"Ulimits":[{"Name":"rtprio"}]`), "ulimit:rtprio"},
		{"host namespace", create, cs(`"Labels":{"skein.run":"--pid host"}`), "label:skein.run=--pid host"},
		{"backups", create, top(`"Labels":{"skein.backup.shop_pg.to":"t","skein.backup.shop_old.enabled":"off"}`), "label:skein.backup.shop_pg.to=t"},
		{"priority", create, top(`"Labels":{"skein.priority":"9"}`), "label:skein.priority=9"},
		{"container in another stack", create, cs(`"Labels":{"` + api.StackLabel + `":"bank"}`), ""},
		{"secret by id under an own name", create, cs(`"Secrets":[{"SecretID":"id-bank_key","SecretName":"shop_key"}]`), "secret:bank_key"},
		{"config", create, cs(`"Configs":[{"ConfigID":"id-bank_conf"}]`), "config:bank_conf"},
		{"network by id", create, task(`"Networks":[{"Target":"id-bank_net","Aliases":["web"]}]`), "network:bank_net"},
		{"network in the old place", create, top(`"Networks":[{"Target":"bank_net"}]`), "network:bank_net"},
		{"host network", create, task(`"Networks":[{"Target":"host"}]`), "network:host"},
		{"endpoint options", create, task(`"Networks":[{"Target":"shop_net","DriverOpts":{"a":"b"}}]`), ""},
		{"device", create, task(`"Resources":{"Reservations":{"GenericResources":[{"DiscreteResourceSpec":{"Kind":"gpu"}}]}}`), "device:gpu"},
		{"log driver", create, task(`"LogDriver":{"Name":"syslog"}`), "log-driver:syslog"},
		{"options of the node's log driver", create, task(`"LogDriver":{"Options":{"syslog-address":"x"}}`), ""},
		{"plugin", create, task(`"Runtime":"plugin"`), ""},
		{"wildcard route", create, top(`"Labels":{"com.docker.stack.namespace":"shop","skein.routes":"a.test,*.shop.test"}`), "route:*.shop.test"},
		{"route for any host", create, top(`"Labels":{"com.docker.stack.namespace":"shop","skein.routes":"*","skein.routes.ask":"/a"}`), "route:*"},
		{"host port", create, top(`"EndpointSpec":{"Ports":[{"PublishedPort":22,"PublishMode":"host"}]}`), "host-port:22"},
		{"service in another stack", create, spec("bank_web", ""), ""},
		{"service in no stack", create, top(inStack("shop_web", "")), ""},
		{"name of another stack", create, top(inStack("bank_web", "shop")), ""},
		{"relabel away", update, top(inStack("shop_web", "bank")), ""},
		{"relabel as own", "POST /services/bank_web/update?version=5", cs(""), ""},
		{"relabel a secret", "POST /secrets/shop_key/update", "{" + inStack("shop_key", "bank") + "}", ""},
		{"secret with another's name", "POST /secrets/create", "{" + inStack("bank_key", "shop") + "}", ""},
		{"secret driver", "POST /secrets/create", "{" + named("shop_key") + `,"Driver":{"Name":"vault"}}`, ""},
		{"rollback", update + "&rollback=previous", cs(""), "path:/srv"},
		{"rollback to a revision", "POST /skein/services/shop_web/rollback", `{"To":1}`, "path:/srv"},
		{"update of an admin's service", "POST /services/shop_agent/update?version=5", spec("shop_agent", ""), "path:/srv"},
		{"exec in an admin's service", "POST /containers/shop_agent/exec", `{}`, "path:/srv"},
		{"cp from an admin's service", "GET /containers/shop_agent/archive", "", "path:/srv"},
		{"privileged exec", "POST /containers/shop_web/exec", `{"privileged":true}`, ""},
		{"macvlan", "POST /networks/create", net(`"driver":"macvlan"`), ""},
		{"ingress", "POST /networks/create", net(`"Ingress":true`), ""},
		{"VNI", "POST /networks/create", net(`"Options":{"com.docker.network.driver.overlay.vxlanid_list":"1"}`), ""},
		{"subnet", "POST /networks/create", net(`"IPAM":{"Config":[{"Subnet":"10.0.0.0/9"}]}`), "subnet:10.0.0.0/9"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			if _, _, err := check("deploy:shop read", "", tc.line, tc.body); !errdefs.IsPermissionDenied(err) {
				t.Errorf("%s: %v, want it denied", tc.body, err)
			}
			if _, _, err := check("deploy:shop", tc.grant, tc.line, tc.body); tc.grant != "" && err != nil {
				t.Errorf("with %s: %v", tc.grant, err)
			}
			refusedInProject(t, tc.line, tc.body, tc.grant)
		})
	}
	for grant, body := range map[string]string{ // a grant goes no further than it says
		"path-ro:/srv":               cs(hostMount),
		"path:/":                     cs(hostMount),
		"path:/srv":                  cs(`"Mounts":[{"Type":"bind","Source":"/srv","BindOptions":{"Propagation":"rshared"}}]`),
		"network:edge_net":           task(`"Networks":[{"Target":"edge_net","Aliases":["bank_web"]}]`),
		"label:skein.run=--gpus all": cs(`"Labels":{"skein.run":"--gpus all --privileged"}`),
	} {
		if _, _, err := check("deploy:shop", grant, create, body); !errdefs.IsPermissionDenied(err) {
			t.Errorf("%s with %s: %v, want it denied", body, grant, err)
		}
	}
	if _, _, err := check("deploy:shop", "", create, volume("{{.Service.Name}}-{{.Task.Slot}}", `"Options":{"size":"1g"}`)); err != nil {
		t.Errorf("a volume for each slot: %v", err)
	}
}

func TestAdminRoutes(t *testing.T) {
	for _, line := range []string{
		"GET /swarm", "GET /swarm/unlockkey", "POST /swarm/update", "POST /skein/join-tokens", "GET /skein/backup", "POST /nodes/x/update",
		"POST /build", "POST /grpc", "POST /session", "POST /commit", "POST /images/a/b/tag", "POST /images/load", "POST /images/create", "GET /images/a/get",
		"POST /containers/create", "POST /containers/shop_web/update", "POST /containers/shop_web/rename", "POST /volumes/create",
		"POST /networks/shop_net/connect", "POST /networks/prune", "GET /system/df", "POST /skein/registry/tokens",
		"POST /skein/users/update", "POST /skein/tokens/create", "GET /skein/tokens", "GET /a-route-of-tomorrow",
		"GET /skein/acme", "POST /skein/acme", "DELETE /skein/acme",
		"GET /metrics", "GET /skein/receivers", "POST /skein/receivers/a/set", "POST /skein/receivers/a/test", "DELETE /skein/receivers/a",
		"POST /skein/certificates", "GET /skein/certificates/a", "DELETE /skein/certificates/a", "POST /skein/certificates/a/renew", "POST /skein/certificates/*.a/order",
		"GET /nodes/../swarm", "GET /nodes/..%2Fswarm", "GET //services", "GET /v1.50/services", "HEAD /services",
	} {
		if _, _, err := check("deploy read", "", line, "{}"); !errdefs.IsPermissionDenied(err) {
			t.Errorf("%s: %v, want it denied", line, err)
		}
		if _, _, err := check("admin", "", line, "{}"); err != nil {
			t.Errorf("%s for an admin: %v", line, err)
		}
	}
}

func TestHTTP2IsForAdmins(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, "/_ping", nil)
	r.ProtoMajor = 2
	if _, err := Check(r, new(RouteOf(r)), &api.User{Roles: []string{"deploy"}}, Cluster{}, nil); !errdefs.IsPermissionDenied(err) {
		t.Errorf("%v, want it denied", err)
	}
}

// TestEveryRule: no route on an object is open to another stack, and none that changes or enters something is open to a reader.
func TestEveryRule(t *testing.T) {
	patterns := slices.Collect(maps.Keys(rules))
	for _, row := range endpoint.All() {
		if _, ok := ruleOf(row.Method, Route{Row: row}); ok {
			patterns = append(patterns, row.Pattern())
		} else if row.Right != "" || row.Shows != "" {
			t.Errorf("%s has the right %q and shows %q: one of them has no check", row.Pattern(), row.Right, row.Shows)
		}
	}
	for _, pattern := range patterns {
		line := strings.Replace(pattern, "{id}", "shop_web", 1)
		if line != pattern && !strings.Contains(line, "/nodes/") && !strings.Contains(line, "/distribution/") {
			if _, _, err := check("deploy:bank", "", line, "{}"); !errdefs.IsPermissionDenied(err) && !errdefs.IsNotFound(err) {
				t.Errorf("%s for another stack: %v", line, err)
			}
		}
		if !strings.HasPrefix(line, "GET") && !strings.HasSuffix(line, "_ping") && !strings.HasSuffix(line, "/wait") {
			if _, _, err := check("read", "", line, "{"+named("shop_web")+"}"); !errdefs.IsPermissionDenied(err) {
				t.Errorf("%s for a reader: %v", line, err)
			}
		}
	}
	for _, path := range []string{"/containers/shop_web/archive", "/containers/shop_web/attach/ws", "/containers/shop_web/top?ps_args=e",
		"/skein/services/shop_web/revisions", "/exec/shop_web/json", "/distribution/a/b/json"} {
		if _, _, err := check("read", "", "GET "+path, ""); !errdefs.IsPermissionDenied(err) {
			t.Errorf("%s for a reader: %v", path, err)
		}
	}
}

// hollow has the optional backends of the API, and panics when one is called.
type hollow struct {
	dockerapi.Archives
	dockerapi.Limits
	dockerapi.Builder
}

// A request that a rule allows reaches its handler without a router: here the path leads nowhere.
func TestEveryRuleNamesAHandler(t *testing.T) {
	docker := dockerapi.New(dockerapi.Config{Archives: hollow{}, Limits: hollow{}, Builder: hollow{}})
	for pattern := range rules {
		method, path, _ := strings.Cut(strings.Replace(pattern, "{id}", "web", 1), " ")
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, nil)
		RouteOf(r).Apply(r)
		r.URL.Path = "/v1.50/nowhere"
		docker.ServeHTTP(w, r)
		if strings.Contains(w.Body.String(), "page not found") && pattern != "GET /images/{id}/json" { // which is always refused
			t.Errorf("the API has no pattern %s", pattern)
		}
	}
}

func TestWhatPassesIsWhatWasChecked(t *testing.T) {
	const update = "POST /services/shop_web/update?version="
	body := `{` + named("shop_web") + `,"version":5,"networks":[{"Target":"shop_net"}],"TaskTemplate":{"ContainerSpec":{"Image":"a.example/b",` + hostMount + `,"MOUNTS":null}}}`
	r, _, err := check("deploy:shop", "", update+"5", body)
	got, _ := io.ReadAll(r.Body)
	if err != nil || r.URL.Path != "/v1.50/services/id-shop_web/update" || strings.Contains(string(got), "/srv") || !strings.Contains(string(got), "id-shop_net") {
		t.Errorf("%s %s: %v", r.URL.Path, got, err)
	}
	if r.Header.Get("X-Registry-Auth") != "" {
		t.Error("the credentials for the same registry are dropped")
	}
	if r, _, _ = check("deploy:shop", "", update+"5", spec("shop_web", `"Image":"b.example/app"`)); r.Header.Get("X-Registry-Auth") != "e30=" {
		t.Error("the service's credentials go to another registry")
	}
	if _, _, err := check("deploy:shop", "", update+"6", body); !errdefs.IsConflict(err) {
		t.Errorf("update of a version that was not checked: %v", err)
	}
	if _, _, err := check("deploy:shop", "", update+"5", spec("shop_web", `"Privileged":true`)); !errdefs.IsInvalidArgument(err) {
		t.Errorf("unknown field: %v", err)
	}
	for role, want := range map[string]string{
		"read":        "/v1.50/tasks/task-shop_web/logs?details=1&hide-credentials=1&stdout=1",
		"deploy:shop": "/v1.50/containers/shop_web/logs?details=1&stdout=1",
	} {
		r, _, err = check(role, "", "GET /containers/shop_web/logs?details=1&stdout=1", "")
		if err != nil || r.URL.RequestURI() != want {
			t.Errorf("a container's log for the role %s: %s, %v, want %s", role, r.URL.RequestURI(), err, want)
		}
	}
}

// TestAnswers: "public" must reach the user, "private" and "bank" must not.
func TestAnswers(t *testing.T) {
	const env = `"Env":["public=private"]`
	event := func(service, action string) string {
		return fmt.Sprintf(`{"Type":"container","Action":%q,"status":%[1]q,"Actor":{"Attributes":{%q:%q}}}`+"\n", action, serviceLabel, service)
	}
	for _, tc := range []struct{ role, path, answer string }{
		{"", "/services", `[{"Spec":` + spec("bank_web", "") + `},{"Spec":` + spec("shop_web", env) + `,"PreviousSpec":` + spec("shop_web", env) + "}]\n"},
		{"deploy:shop", "/services/shop_web", `{"Spec":` + spec("shop_web", `"Env":["A=public"]`) + `}`},
		{"", "/services/shop_web", `{"Spec":` + spec("shop_web", `"Mounts":[{"VolumeOptions":{"DriverConfig":{"Options":{"public":"private"}}}}]`) + `}`},
		{"", "/tasks", `[{"ServiceID":"id-shop_web","Spec":{` + env + `}},{"ServiceID":"id-bank_web"},{"ServiceID":"private"}]`},
		{"", "/containers/shop_web/json", `{"Config":{` + env + `},"HostConfig":{"LogConfig":{"Config":{"token":"private"}}}}`},
		{"", "/containers/json", `[{` + inStack("private", "shop") + `},{"Id":"public","Labels":{"` + serviceLabel + `":"id-shop_web"}}]`},
		{"", "/configs", `[{"Spec":{` + named("shop_public") + `,"Data":"private"}},{"Spec":{` + named("bank_conf") + `}}]`},
		{"", "/skein/secrets/shop_key/versions", `[{"UsedBy":[{"Service":"public","Stack":"shop"},{"Stack":"bank"},{"Service":"private"}]}]`},
		{"", "/networks/", `[{"Scope":"swarm",` + named("shop_public") + `},{"Scope":"swarm",` + named("bank_net") + `}]`},
		{"", "/info", `{"Name":"public","HttpProxy":"private","Swarm":{"Cluster":{"ID":"private"}}}`},
		{"", "/events", event("id-bank_web", "die") + event("id-shop_web", "exec_start: private") + `{"Type":"image","id":"private"}` + event("id-shop_web", "public")},
	} {
		_, filter, err := check(cmp.Or(tc.role, "read:shop"), "", "GET "+tc.path, "")
		w := httptest.NewRecorder()
		filter.Serve(w, func(w http.ResponseWriter) { io.WriteString(w, tc.answer) })
		if got := w.Body.String(); err != nil || !strings.Contains(got, "public") || strings.Contains(got, "private") || strings.Contains(got, "bank") {
			t.Errorf("%s: %v\n%s", tc.path, err, got)
		}
	}
}

// TestFieldsAreKnown fails when moby's types get a field: decide whether deploy may set it, then count it here.
func TestFieldsAreKnown(t *testing.T) {
	for v, want := range map[any]int{
		&swarm.ServiceSpec{}: 6, &swarm.TaskSpec{}: 10, &swarm.ContainerSpec{}: 28, &swarm.Privileges{}: 5, &swarm.Resources{}: 3,
		&swarm.NetworkAttachmentConfig{}: 3, &swarm.SecretSpec{}: 4, &mount.Mount{}: 10, &mount.BindOptions{}: 5, &mount.VolumeOptions{}: 4,
		&network.CreateRequest{}: 13, &container.ExecCreateRequest{}: 11,
	} {
		if got := reflect.TypeOf(v).Elem().NumField(); got != want {
			t.Errorf("%T has %d fields, the checks know %d", v, got, want)
		}
	}
}
