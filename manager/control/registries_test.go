package control_test

import (
	"encoding/base64"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/containerd/errdefs"

	"skein/manager/api"
	"skein/manager/control"
	"skein/manager/images/login"
)

// cloud answers every request in this process.
type cloud func(r *http.Request) (status int, body string)

func (c cloud) RoundTrip(r *http.Request) (*http.Response, error) {
	status, body := c(r)
	return &http.Response{StatusCode: status, Status: http.StatusText(status), Body: io.NopCloser(strings.NewReader(body)), Header: http.Header{}, Request: r}, nil
}

// Of a cloud's key a node gets a password that was made with it, and never the key.
func TestCloudKey(t *testing.T) {
	f := setup(t)
	const host, user, key = "123456789012.dkr.ecr.eu-west-1.amazonaws.com", "AKIAIOSFODNN7EXAMPLE", "hunter2"
	made := 0
	aws := cloud(func(r *http.Request) (int, string) {
		if made++; !strings.Contains(r.Header.Get("Authorization"), user) {
			return http.StatusForbidden, "no"
		}
		return http.StatusOK, `{"authorizationData": [{"authorizationToken": "` + base64.StdEncoding.EncodeToString([]byte("AWS:for hours")) + `", "expiresAt": 4.1E9}]}`
	})
	unasked := cloud(func(r *http.Request) (int, string) { t.Errorf("%s was asked", r.URL); return http.StatusForbidden, "" })
	srv := control.New(control.Config{Store: f.st, Managers: f.m, Clouds: login.New(aws, unasked), Logger: slog.New(slog.DiscardHandler)})
	set := func(user string) error {
		_, err := srv.SetRegistry(t.Context(), &api.RegistryRecord{Host: host, Auth: []byte(`{"username":"` + user + `","password":"` + key + `"}`)})
		return err
	}
	if err := set("AKIAOFSOMEBODYELSE"); !errdefs.IsInvalidArgument(err) || strings.Contains(err.Error(), key) {
		t.Errorf("a key that the cloud refuses: %v", err)
	}
	f.ok(set(user))
	svc := f.create(`{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"` + host + `/web:v1"}}}`)
	f.put(&api.Change{Kind: &api.Change_CreateTasks{CreateTasks: &api.TaskCreate{ServiceId: svc, Revision: 1, Items: []*api.TaskCreate_Item{{Slot: 1, Generation: 1}}}}})
	f.put(&api.Change{Kind: &api.Change_PlaceTasks{PlaceTasks: &api.TaskPlacement{TaskIds: []string{api.TaskID(svc, 1, "", 1)}, NodeIds: []string{f.node[1]}}}})
	before := made
	got, err := srv.GetRegistryAuth(t.Context(), &api.RegistryAuthRequest{NodeId: f.node[1], Image: host + "/web:v1"})
	if err != nil || made != before || !strings.Contains(string(got.Json), `"password":"for hours"`) || strings.Contains(string(got.Json), key) {
		t.Errorf("got %s, %v", got.GetJson(), err)
	}
	if f.ok(set(user)); made != before+1 {
		t.Error("a login took the token that is kept for proof that the key is good")
	}
}

// The cluster's credential for a registry goes only to nodes with a task whose image is from there, and no list shows it.
func TestRegistryLogin(t *testing.T) {
	f := setup(t)
	set := func(r *api.RegistryRecord) error { _, err := f.srv.SetRegistry(t.Context(), r); return err }
	secret := []byte(`{"username":"deploy","password":"hunter2"}`)
	f.ok(set(&api.RegistryRecord{Host: "https://R.example:5000/v2/", Auth: secret}))
	f.ok(set(&api.RegistryRecord{Host: "https://index.docker.io/v1/", Auth: secret}))
	bin := t.TempDir()
	f.ok(os.WriteFile(filepath.Join(bin, "docker-credential-mock"), []byte("#!/bin/sh\necho '{\"Username\":\"u\",\"Secret\":\"s\"}'\n"), 0o700))
	t.Setenv("PATH", bin+":"+os.Getenv("PATH"))
	f.ok(set(&api.RegistryRecord{Host: "cloud.example", Helper: "mock", Auth: secret}))
	if err := set(&api.RegistryRecord{Host: "other.example", Helper: "missing"}); !errdefs.IsUnavailable(err) {
		t.Errorf("a helper that is not installed: %v", err)
	}
	for _, bad := range []*api.RegistryRecord{{Host: "r.example"}, {Host: "r.example", Auth: []byte("hunter2")}, {Host: "a b", Auth: secret}, {Host: "", Auth: secret}, {Host: "user@host", Auth: secret},
		{Host: "r.example", Helper: "../sh"}} {
		if err := set(bad); !errdefs.IsInvalidArgument(err) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%v: %v, want it refused and not repeated", bad, err)
		}
	}
	list, err := f.srv.ListRegistries(t.Context(), &api.Empty{})
	f.ok(err)
	if len(list.Registries) != 3 || list.Registries[0].Host != "cloud.example" || list.Registries[1].Host != "docker.io" || list.Registries[2].Host != "r.example:5000" ||
		list.Registries[2].Username != "deploy" || strings.Contains(list.String(), "hunter2") {
		t.Errorf("list: %v", list)
	}

	svc := f.create(`{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"r.example:5000/team/web:v1"}}}`)
	task := api.TaskID(svc, 1, "", 1)
	f.put(&api.Change{Kind: &api.Change_CreateTasks{CreateTasks: &api.TaskCreate{ServiceId: svc, Revision: 1, Items: []*api.TaskCreate_Item{{Slot: 1, Generation: 1}}}}})
	f.put(&api.Change{Kind: &api.Change_PlaceTasks{PlaceTasks: &api.TaskPlacement{TaskIds: []string{task}, NodeIds: []string{f.node[1]}}}})
	for _, c := range []struct {
		node, image string
		gets        bool
		denied      bool
	}{
		{f.node[1], "r.example:5000/team/web:v1", true, false},
		{f.node[1], "r.example:5000/other", true, false}, // the credential is for the registry
		{f.node[1], "nginx", false, true},
		{f.node[1], "public.example/web", false, false}, // there is none
		{api.NewID(), "r.example:5000/team/web:v1", false, true},
		{f.node[0], "r.example:5000/team/web:v1", true, false}, // a manager
	} {
		got, err := f.srv.GetRegistryAuth(t.Context(), &api.RegistryAuthRequest{NodeId: c.node, Image: c.image})
		if errdefs.IsPermissionDenied(err) != c.denied || (err != nil) != c.denied || (len(got.GetJson()) > 0) != c.gets {
			t.Errorf("node %s for %s: got %q, %v", c.node, c.image, got.GetJson(), err)
		}
	}
	_, err = f.srv.RemoveRegistry(t.Context(), &api.GetRequest{Ref: "r.example:5000"})
	f.ok(err)
	if _, err = f.srv.RemoveRegistry(t.Context(), &api.GetRequest{Ref: "r.example:5000"}); !errdefs.IsNotFound(err) {
		t.Errorf("removed twice: %v", err)
	}
}
