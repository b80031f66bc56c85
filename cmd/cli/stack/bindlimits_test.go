package stack

import (
	"cmp"
	"io"
	"os/exec"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/preview"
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

func TestAnOutgrownFolderOfAPreview(t *testing.T) {
	for _, c := range []struct {
		name, more                    string
		isGated, untracked, neverSent bool
		refused                       bool
	}{
		{name: "a preview", refused: true},
		{name: "left to the gate", isGated: true},
		{name: "grown by untracked files", untracked: true},
		{name: "never sent", neverSent: true},
		{name: "left to the node", more: "x-skein: {binds: {./src: node}}"},
	} {
		t.Run(c.name, func(t *testing.T) {
			writeTree(t, map[string]string{"src/code": "2", "src/big": tooLarge})
			track("src/code")
			if !c.untracked {
				track("src/big")
			}

			var secrets []string
			if !c.neverSent {
				secrets = append(secrets, project.SeedTarget("/app", "code"))
			}
			s := readText(t, "services: {web: {image: a, volumes: [./src:/app]}}\n%s", c.more)
			s.before = deployedWeb("/ci/src", "/app", secrets...)
			binds := s.readBinds()
			s.addSeeds(t.Context(), binds)

			d := &Deployment{stack: s}
			if !c.isGated {
				d.Preview = &preview.Preview{}
			}
			if err := cmp.Or(d.refuseUnreadFolders(binds), d.refuseLocalRisks(io.Discard)); (err != nil) != c.refused {
				t.Errorf("got %v, want a refusal: %v", err, c.refused)
			}
		})
	}
}

func TestAFolderThatCannotBeRead(t *testing.T) {
	var (
		seeded   = deployedWeb("/ci/site", "/s", project.SeedTarget("/s", "page"))
		onNodes  = deployedWeb("/ci/site", "/s")
		readOnly = deployedWeb("", "", "/s/page")
	)
	readOnly["shop_web"].Spec.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{
		{Type: mount.TypeTmpfs, Target: "/s", TmpfsOptions: &mount.TmpfsOptions{Mode: project.FolderMode}},
	}
	const strayLink = "ln -s /nowhere site/link; git add site"

	tests := []struct {
		name, script, bind string
		before             map[string]swarm.Service
		isPreview          bool

		wantSeeds, wantWhy string
		tellsGate, refused bool
	}{
		{name: "a submodule", bind: "./site:/s", before: seeded, wantSeeds: "page theme/style"},
		{name: "a folder in the place of a file", script: "rm site/page; mkdir site/page", bind: "./site:/s", before: seeded, wantSeeds: "theme/style"},
		{name: "an unfetched submodule", script: dropTheme, bind: "./site:/s", before: seeded, wantWhy: "git submodule update --init", tellsGate: true},
		{name: "a new bind has one", script: dropTheme, bind: "./site:/s", wantWhy: "git submodule update --init", tellsGate: true, refused: true},
		{name: "a new bind is one", script: dropTheme, bind: "./site/theme:/s", wantWhy: "git submodule update --init", tellsGate: true, refused: true},
		{name: "a path of the nodes has one", script: dropTheme, bind: "./site:/s", before: onNodes, tellsGate: true},
		{name: "a link to nothing", script: strayLink, bind: "./site:/s", before: seeded, wantWhy: "Remove the link", tellsGate: true},
		{name: "the folder cannot be opened", script: "rm -r site; ln -s site site", bind: "./site:/s", before: seeded, tellsGate: true},
		{name: "the same without seeds", script: "rm -r site; ln -s site site", bind: "./site:/s", before: onNodes},
		{name: "a missing folder", script: "rm -r site", bind: "./site:/s", before: seeded},
		{name: "a preview with seeds", script: strayLink, bind: "./site:/s", before: seeded, isPreview: true, tellsGate: true, refused: true},
		{name: "a preview with read-only files", script: strayLink, bind: "./site:/s:ro", before: readOnly, isPreview: true, refused: true},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inDir(t)
			runScript(t, withTheme+test.script)
			s := readText(t, "services: {web: {image: a, volumes: [%q]}}", test.bind)
			s.before = test.before
			binds := s.readBinds()
			s.addSeeds(t.Context(), binds)
			s.adviseOnBinds(binds)
			if test.tellsGate {
				contains(t, binds[0].Why, `!"files"`)
			}

			var seeds []string
			for _, f := range binds[0].Seeds {
				seeds = append(seeds, f.Name)
			}
			if strings.Join(seeds, " ") != test.wantSeeds || !strings.Contains(binds[0].Why, test.wantWhy) {
				t.Errorf("got the seeds %q, and the reason %q", seeds, binds[0].Why)
			}

			local := s.sampleBinds(binds)
			if tellsGate := len(local) > 0 && local[0].SeedsFailed; tellsGate != test.tellsGate {
				t.Errorf("the gate is told %+v", local)
			}

			d := &Deployment{stack: s}
			if test.isPreview {
				d.Preview = &preview.Preview{}
			}
			if err := cmp.Or(d.refuseUnreadFolders(binds), d.refuseLocalRisks(io.Discard)); (err != nil) != test.refused {
				t.Errorf("got %v, want a refusal: %v", err, test.refused)
			}
		})
	}
}

func TestDockerfileLinesForALargeFolder(t *testing.T) {
	writeTree(t, map[string]string{"web/src/big": tooLarge})
	track("web")
	for _, c := range []struct{ name, service, want string }{
		{"an image", `image: "node:22", volumes: [./web:/app]`, `"FROM node:22" and "COPY ./web /app"`},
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
