package volumeservice

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"skein/agent/engine/containers"
	"skein/agent/engine/record"
	"skein/manager/api"
	"skein/manager/api/volume"
	"skein/runtime"
)

// visit is a container that starts and ends. Its image has one file, which holds the image's name.
type visit struct {
	service, image                       string
	writes, completes, shipsNothing      bool
	isStandalone, isExternal, onlyCopies bool
	// losesOrigin leaves the volume as 0.16.0 does.
	losesOrigin bool
}

func (n *folderNode) visit(name, target string, v visit) {
	n.Helper()
	image := n.TempDir()
	n.must(os.MkdirAll(image+target, 0o755))
	if !v.shipsNothing {
		n.must(os.WriteFile(image+target+"/release", []byte(v.image), 0o644))
	}

	labels := map[string]string{api.StackLabel: "shop"}
	if volume.IsUnnamedName(name) {
		labels[volume.LabelUnnamed] = target
	}
	if v.isExternal {
		labels = nil
	}
	id := record.NewID()
	r := record.Container{
		ID: id, Name: id, Task: id, Image: v.image,
		Config:     &container.Config{Labels: map[string]string{"com.docker.swarm.service.name": cmp.Or(v.service, "web")}},
		HostConfig: &container.HostConfig{Mounts: []mount.Mount{{Type: mount.TypeVolume, Source: name, Target: target, VolumeOptions: &mount.VolumeOptions{Labels: labels}}}},
		Volumes:    []record.Volume{{Name: name, Target: target, Labels: labels}},
	}
	if v.isStandalone {
		r.Task = ""
	}
	c, err := n.vs.register(r)
	n.must(err)
	data := n.vs.cfg.Store.Path(name)
	n.vs.unwritten.Has(data) // as the task's claim does

	prepare := n.vs.PrepareStart
	if v.onlyCopies {
		prepare = n.vs.Prepare
	}
	n.must(prepare(n.Context(), c, []runtime.Mount{{Type: "bind", Source: image}}))
	if v.writes {
		n.must(os.WriteFile(data+"/upload", []byte("1"), 0o644))
	}
	if v.losesOrigin {
		n.must(n.vs.recordsOf(name).Forget())
	}

	if v.completes {
		c.Note(func(r *record.Container) { r.State.Status = container.StateExited })
	}
	n.vs.Release(c)
	n.vs.cfg.Containers.Remove(c)
}

func TestWhoseImageAVolumeFollows(t *testing.T) {
	const static, modules = "/app/static", "/app/node_modules"
	v1, v2 := visit{image: "v1"}, visit{image: "v2"}
	written := visit{image: "v1", writes: true}
	job := func(image string) visit { return visit{service: "migrate", image: image, completes: true} }

	tests := []struct {
		name        string
		isAnonymous bool
		target      string
		visits      []visit
		want        string
	}{
		{name: "named", visits: []visit{v1, v2}, want: "v2"},
		{name: "named, rolled back", visits: []visit{v1, v2, v1}, want: "v1"},
		{name: "named and written", visits: []visit{written, v2}, want: "v1 upload"},
		{name: "a named node_modules that is written", target: modules, visits: []visit{written, v2}, want: "v1 upload"},
		{name: "named, of 0.16.0", visits: []visit{{image: "v1", losesOrigin: true}, v2}, want: "v1"},
		{name: "the welcome page of nginx", visits: []visit{v1, {service: "nginx", image: "nginx"}}, want: "v1"},
		{name: "a worker with the same image", visits: []visit{v1, {service: "worker", image: "v1"}, {service: "worker", image: "v2"}}, want: "v1"},
		{name: "an image without files there", visits: []visit{v1, {image: "v2", shipsNothing: true}, {image: "v3", shipsNothing: true}}, want: "v1"},
		{name: "external", visits: []visit{{image: "v1", isExternal: true}, {image: "v2", isExternal: true}}, want: "v1"},
		{name: "docker run", visits: []visit{{image: "v1", isStandalone: true}, {image: "v2", isStandalone: true}}, want: "v1"},
		{name: "docker cp with an ended task", visits: []visit{v1, v2, {image: "v1", onlyCopies: true}}, want: "v2"},
		{name: "a job that alone has the files", visits: []visit{job("v1"), {service: "nginx", image: "nginx"}, job("v2")}, want: "v2"},
		{name: "a migration leaves it to the app", visits: []visit{job("v1"), v1, job("v2")}, want: "v1"},
		{name: "the app after a migration", visits: []visit{job("v1"), v1, job("v2"), v2}, want: "v2"},

		{name: "anonymous", isAnonymous: true, visits: []visit{v1, v2}, want: "v2"},
		{name: "anonymous, rolled back", isAnonymous: true, visits: []visit{v1, v2, v1}, want: "v1"},
		{name: "anonymous and written", isAnonymous: true, visits: []visit{written, v2}, want: "v1 upload"},
		{name: "anonymous, of 0.16.0", isAnonymous: true, visits: []visit{{image: "v1", losesOrigin: true}, v2}, want: "v2"},
		{name: "borrowed by a command", isAnonymous: true, visits: []visit{v1, {service: "web-run", image: "v2"}}, want: "v1"},
		{name: "node_modules, written", isAnonymous: true, target: modules, visits: []visit{written, v2}, want: "v2"},
		{name: "node_modules, written and restarted", isAnonymous: true, target: modules, visits: []visit{written, v1}, want: "v1 upload"},
		{name: "node_modules of 0.16.0", isAnonymous: true, target: modules, visits: []visit{{image: "v1", writes: true, losesOrigin: true}, v2}, want: "v2"},
		{
			name: "node_modules that the container installs", isAnonymous: true, target: modules,
			visits: []visit{{image: "v1", shipsNothing: true, writes: true}, {image: "v2", shipsNothing: true}}, want: "upload",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			n := newFolderNode(t)
			n.must(os.Mkdir(filepath.Join(n.state, "containers"), 0o700))
			var err error
			n.vs.cfg.Containers, err = containers.Load(n.state, slog.New(slog.DiscardHandler))
			n.must(err)

			name, target := "shop_static", cmp.Or(test.target, static)
			if test.isAnonymous {
				name = volume.UnnamedName("web", 1, target)
			}
			for _, v := range test.visits {
				n.visit(name, target, v)
			}

			n.want(fmt.Sprintf("cd %q; test ! -e release || cat release; echo; ls | grep upload || true", n.vs.cfg.Store.Path(name)), test.want)
			if n.vs.recordsOf(name).HasLeftovers() {
				t.Error("former files are left")
			}
		})
	}
}
