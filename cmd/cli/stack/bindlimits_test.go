package stack

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/manager/api/project"
)

var tooLarge = strings.Repeat("x", project.MaxFileBytes+1)

func track(names ...string) {
	must(exec.Command("git", "init").Output())
	must(exec.Command("git", append([]string{"add", "--force"}, names...)...).Output())
}

// deployedWeb returns a stack whose service web has secrets at some targets, and a bind if source is not empty.
func deployedWeb(source, target string, secrets ...string) map[string]swarm.Service {
	spec := &swarm.ContainerSpec{}
	if source != "" {
		spec.Mounts = []mount.Mount{{Type: mount.TypeBind, Source: source, Target: target}}
	}
	for _, name := range secrets {
		spec.Secrets = append(spec.Secrets, &swarm.SecretReference{File: &swarm.SecretReferenceFileTarget{Name: name}})
	}
	return map[string]swarm.Service{"shop_web": {Spec: swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: spec}}}}
}

// folderTasks is a cluster with one running task for each folder, which that task has at /app.
type folderTasks struct {
	client.APIClient
	host    string
	folders []string
}

func (f folderTasks) DaemonHost() string { return f.host }

func (f folderTasks) TaskList(context.Context, client.TaskListOptions) (list client.TaskListResult, _ error) {
	for _, folder := range f.folders {
		status := swarm.TaskStatus{State: swarm.TaskStateRunning, ContainerStatus: &swarm.ContainerStatus{ContainerID: folder}}
		list.Items = append(list.Items, swarm.Task{NodeID: folder, Status: status})
	}
	return list, nil
}

func (f folderTasks) ContainerStatPath(_ context.Context, folder string, o client.ContainerStatPathOptions) (client.ContainerStatPathResult, error) {
	st, err := os.Stat(filepath.Join(folder, strings.TrimPrefix(o.Path, "/app")))
	if err != nil {
		return client.ContainerStatPathResult{}, errdefs.ErrNotFound
	}
	return client.ContainerStatPathResult{Stat: container.PathStat{Mtime: st.ModTime()}}, nil
}

func TestAnOutgrownFolderRefusesTheDeploy(t *testing.T) {
	const local, remote = "unix:///skein.sock", "tcp://server:2376"
	for _, c := range []struct {
		name, host, more              string
		folders                       []string
		untracked, neverSent, covered bool
		refused                       bool
	}{
		{name: "the node has an old copy", host: local, folders: []string{"copy"}, refused: true},
		{name: "the node lacks the file", host: local, folders: []string{"other"}, refused: true},
		{name: "the task has the checkout", host: remote, folders: []string{"src"}},
		{name: "only one node has the checkout", host: local, folders: []string{"src", "copy"}, refused: true},
		{name: "no task, on the server", host: local},
		{name: "no task, from a laptop", host: remote, refused: true},
		{name: "the container has just gone", host: local, folders: []string{"gone"}},
		{name: "a secret covers the newest file", host: remote, folders: []string{"copy"}, covered: true},
		{name: "grown by untracked files", host: remote, untracked: true},
		{name: "never sent", host: remote, neverSent: true},
		{name: "left to the node", host: remote, more: "x-skein: {binds: {./src: node}}"},
	} {
		t.Run(c.name, func(t *testing.T) {
			writeTree(t, map[string]string{"src/code": "2", "src/big": tooLarge, "copy/code": "1", "copy/big": "", "other/a": ""})
			for _, name := range []string{"src/big", "copy/code", "copy/big"} {
				if err := os.Chtimes(name, time.Time{}, time.Unix(1e9, 0)); err != nil {
					t.Fatal(err)
				}
			}
			track("src/code")
			if !c.untracked {
				track("src/big")
			}

			var secrets []string
			if !c.neverSent {
				secrets = append(secrets, project.SeedTarget("/app", "code"))
			}
			if c.covered {
				secrets = append(secrets, "/app/code")
			}
			s := readText(t, "services: {web: {image: a, volumes: [./src:/app]}}\n%s", c.more)
			s.before = deployedWeb("/ci/src", "/app", secrets...)
			binds := s.readBinds()
			s.addSeeds(t.Context(), binds)

			d := &Deployment{stack: s, cluster: &cluster{APIClient: folderTasks{host: c.host, folders: c.folders}}}
			if err := d.refuseOutgrownFolders(t.Context(), binds); (err != nil) != c.refused {
				t.Errorf("got %v, want a refusal: %v", err, c.refused)
			}
		})
	}
}

func TestDockerfileLinesForALargeFolder(t *testing.T) {
	writeTree(t, map[string]string{"web/src/big": tooLarge})
	track("web")
	for _, c := range []struct{ name, service, want string }{
		{"an image", `image: "node:22", volumes: [./web:/app]`, `"FROM node:22" and "COPY ./web /app"`},
		{"read-only", `build: ., volumes: ["./web:/app:ro"]`, "COPY ./web /app"},
		{"the whole context", `build: web, volumes: [./web:/app]`, "COPY . /app"},
		{"below the context", `build: web, volumes: [./web/src:/app]`, "COPY ./src /app"},
		{"outside the context", `build: api, volumes: [./web/src:/app]`, "build context"},
		{"a space", `build: ., volumes: ["./web:/my app"]`, `COPY ["./web", "/my app"]`},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := readText(t, "services: {web: {%s}}", c.service)
			binds := s.readBinds()
			s.addSeeds(t.Context(), binds)
			if !strings.Contains(binds[0].Why, c.want) {
				t.Errorf("%s is not in: %s", c.want, binds[0].Why)
			}
		})
	}
}
