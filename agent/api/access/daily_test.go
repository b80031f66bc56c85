package access

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
	"google.golang.org/grpc"

	"skein/manager/api"
	"skein/manager/api/project"
	"skein/manager/api/stackvolume"
)

var leaderLists = map[string]string{
	"GET /skein/backups/status": `[{"Name":"shop_pg","Stack":"shop"},{"Name":"uploads","Stack":"shop"},{"Name":"shop_eu_pg","Stack":"shop_eu"},{"Name":"state"}]`,
	"GET /skein/alerts":         `[{"Object":"shop.test","Stack":"shop"},{"Object":"bank.test","Stack":"bank"},{"Object":"node1"}]`,
	"GET /skein/silences":       `[{"ID":"own","Stack":"shop"},{"ID":"banks","Stack":"bank"},{"ID":"admins","Object":"shop"}]`,
	"GET /skein/previews":       `[]`,
}

func TestDailyWorkOfADeployer(t *testing.T) {
	const backUp, silence = "POST /skein/backups/run", "POST /skein/silences"
	for _, tc := range []struct {
		line, body string
		allowed    bool
	}{
		{backUp, `{"Stack":"shop"}`, true},
		{backUp, `{"Volumes":["shop_pg","uploads"]}`, true},
		{backUp, `{"Stack":"bank"}`, false},
		{backUp, `{"Volumes":["shop_pg","shop_eu_pg"]}`, false},
		{backUp, `{"Volumes":["state"]}`, false},
		{backUp, `{"Stack":"shop","All":true}`, false},
		{"POST /skein/backups/restore", `{"Stack":"shop"}`, false},
		{"POST /skein/backups/verify", `{"Stack":"shop"}`, false},
		{"POST /skein/backups/remove", `{"Volumes":["shop_pg"]}`, false},
		{"POST /skein/backups/get", `{"Volumes":["shop_pg"]}`, false},
		{silence, `{"Object":"shop"}`, true},
		{silence, `{"Object":"shop_web"}`, true},
		{silence, `{"Object":"shop.test"}`, true},
		{silence, `{}`, false},
		{silence, `{"Object":"node1"}`, false},
		{silence, `{"Object":"bank.test"}`, false},
		{silence, `{"Object":"shop_eu_web"}`, false},
		{silence, `{"Object":"shop","Stack":"bank"}`, false},
		{"DELETE /skein/silences/own", "", true},
		{"DELETE /skein/silences/banks", "", false},
		{"DELETE /skein/silences/admins", "", false},
		{"DELETE /skein/stacks/shop", "", true},
		{"DELETE /skein/stacks/bank", "", false},
		{"DELETE /skein/previews/shop--pr-1", "", false},
	} {
		r, _, err := check("deploy:shop read", "", tc.line, tc.body)
		if tc.allowed && err != nil || !tc.allowed && !errdefs.IsPermissionDenied(err) {
			t.Errorf("%+v: %v", tc, err)
		}
		if sent, _ := io.ReadAll(r.Body); tc.allowed && tc.line == silence && !strings.Contains(string(sent), `"Stack":"shop"`) {
			t.Errorf("the silence %s is not limited to the stack", sent)
		}
		if _, _, err := check("read", "", tc.line, tc.body); !errdefs.IsPermissionDenied(err) {
			t.Errorf("%+v for a reader: %v", tc, err)
		}
	}
}

func TestWhoSeesAPreview(t *testing.T) {
	for role, want := range map[string]bool{"deploy:shop": true, "read": true, "read:shop": false, "deploy:bank": false} {
		_, shows, err := check(role, "", "GET /skein/previews", "")
		if err != nil || shows(Object{"Stack": "shop--pr-1", "Of": "shop"}) != want {
			t.Errorf("%s: %v, want it shown: %v", role, err, want)
		}
	}
}

// database returns a service that mounts shop_pg, with settings for its backups such as "to=s3 keep=90d".
func database(name, settings string) swarm.ServiceSpec {
	labels := map[string]string{api.StackLabel: "shop", "skein.standby.shop_pg.every": "5s"}
	for setting := range strings.FieldsSeq(settings) {
		key, value, _ := strings.Cut(setting, "=")
		labels["skein.backup.shop_pg."+key] = value
	}
	mounts := []mount.Mount{{Type: mount.TypeVolume, Source: "shop_pg", Target: "/data"}}
	return swarm.ServiceSpec{Annotations: swarm.Annotations{Name: name, Labels: labels}, TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Mounts: mounts}}}
}

// oneService is a stack with the service current, in which every update and every rollback leads to next.
type oneService struct {
	api.ControlClient
	api.FeaturesClient
	current, next swarm.ServiceSpec
	// The settings of the whole stack, as they are stored and as the file has them, and those left with volumes.
	stackBackup, fileBackup map[string]string
	leftBackups             map[string]map[string]string
}

func toJSON(v any) []byte {
	text, _ := json.Marshal(v)
	return text
}

func (s oneService) project() *project.Project {
	return &project.Project{Services: []project.Service{{Spec: s.next}}, Prune: true, Backup: s.fileBackup}
}

func (s oneService) GetService(context.Context, *api.GetRequest, ...grpc.CallOption) (*api.Object, error) {
	return &api.Object{Json: toJSON(swarm.Service{ID: "db", Spec: s.current, PreviousSpec: &s.next})}, nil
}

func (s oneService) ListRevisions(context.Context, *api.RevisionsRequest, ...grpc.CallOption) (*api.Objects, error) {
	return &api.Objects{Json: [][]byte{toJSON(swarm.Service{Spec: s.next})}}, nil
}

func (s oneService) Read(context.Context, *api.FeatureRequest, ...grpc.CallOption) (*api.FeatureReply, error) {
	return &api.FeatureReply{Json: toJSON(project.Stored{
		Specs: []swarm.ServiceSpec{s.current}, Target: s.project(), Return: project.Return{Specs: []swarm.ServiceSpec{s.next}},
		Backup: s.stackBackup, LeftBackups: s.leftBackups,
	})}, nil
}

// check returns the decisions on all requests of a kind, by their paths.
func (s oneService) check(kind string, grants []string) map[string]error {
	bodies := map[string]map[string]any{
		"deploy": {"/skein/stacks/shop/apply": s.project(), "/skein/stacks/shop/plan": s.project()},
		"update": {"/services/db/update?version=0": s.next, "/skein/updates/db/plan": s.next},
		"create": {"/services/create": s.next},
		"exec":   {"/containers/db/exec": nil},
		"env":    {"/skein/stacks/shop/variables": nil},
		"rollback": {"/skein/stacks/shop/rollback": nil, "/skein/services/db/rollback": nil, "/services/db/update?version=0&rollback=previous": nil,
			"/skein/deploys/shop.2/cancel": nil, "/skein/canaries/db/abort": nil},
	}
	cluster := Cluster{
		Control: s, Features: s, RequireOnNode: func(stackvolume.Condition) {},
		Stacks:        func() map[string]string { return map[string]string{} },
		DriverVolumes: func() []mount.Mount { return nil },
	}
	user := &api.User{Name: "bob", Roles: []string{"deploy:shop"}, Grants: grants}
	decisions := map[string]error{}
	for path, body := range bodies[kind] {
		r := httptest.NewRequest("POST", path, strings.NewReader(string(toJSON(body))))
		_, decisions[path] = Check(r, new(RouteOf(r)), user, cluster, &api.TaskContainer{Stack: "shop", Spec: &s.current})
	}
	return decisions
}

func TestGrantsForBackupSettings(t *testing.T) {
	const usual = "to=s3 keep=90d"
	unmount := func(s *swarm.ServiceSpec) { s.TaskTemplate.ContainerSpec.Mounts = nil }
	rename := func(s *swarm.ServiceSpec) { s.Name = "shop_postgres" }
	for name, tc := range map[string]struct {
		current, next    string
		edit             func(*swarm.ServiceSpec)
		allowed, refused string // kinds of requests
		grants           string // the settings whose grants allow the refused ones
	}{
		"unchanged":         {next: usual, allowed: "deploy update rollback exec env"},
		"left out":          {allowed: "deploy rollback", refused: "update", grants: usual},
		"turned off":        {next: "enabled=off", allowed: "rollback", refused: "deploy update", grants: usual},
		"turned on":         {current: "enabled=off", next: usual, refused: "deploy update rollback create", grants: usual},
		"kept shorter":      {next: "to=s3 keep=1d", allowed: "rollback", refused: "deploy update", grants: "keep=1d keep=90d"},
		"kept by default":   {next: "to=s3", allowed: "rollback", refused: "deploy update", grants: "keep=90d"},
		"another target":    {next: "to=nas keep=90d", allowed: "rollback", refused: "deploy update", grants: "to=s3 to=nas"},
		"with a command":    {next: usual + " dump=id", refused: "deploy update", grants: "dump=id"},
		"no longer mounted": {edit: unmount, refused: "deploy update rollback", grants: usual},
		"moved as a whole":  {next: usual, edit: rename, allowed: "deploy", refused: "create", grants: usual},
		"moved in part":     {next: "to=s3", edit: rename, refused: "deploy", grants: usual},
	} {
		stack := oneService{current: database("shop_db", cmp.Or(tc.current, usual)), next: database("shop_db", tc.next)}
		if tc.edit != nil {
			tc.edit(&stack.next)
		}
		expect := func(kinds string, grants []string, allowed bool) {
			for kind := range strings.FieldsSeq(kinds) {
				for path, err := range stack.check(kind, grants) {
					if allowed && err != nil || !allowed && !errdefs.IsPermissionDenied(err) {
						t.Errorf("%s: %s with the grants %v: %v, want it allowed: %v", name, path, grants, err, allowed)
					}
				}
			}
		}
		var grants []string
		for setting := range strings.FieldsSeq(tc.grants) {
			expect(tc.refused, grants, false)
			grants = append(grants, "label:skein.backup.shop_pg."+setting)
		}
		expect(tc.refused, grants, true)
		expect(tc.allowed, nil, true)

		// Any other label needs its grant even if it is unchanged.
		stack.current.Labels["skein.priority"] = "9"
		stack.next.Labels["skein.priority"] = "9"
		expect(tc.allowed, grants, false)
	}
}
