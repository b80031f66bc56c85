package stack

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/preview"
	"skein/manager/api/project"
	"skein/runtime/packed"
)

// allowing is the Options.RefuseRisks of a command with --allow, which cannot ask.
func allowing(names ...string) func([]project.PlanNotice, bool) error {
	return func(refusals []project.PlanNotice, _ bool) error {
		for _, refusal := range refusals {
			if !slices.Contains(names, refusal.Allow) {
				return errors.New(refusal.Text)
			}
		}
		return nil
	}
}

func webWithMount(m mount.Mount, secrets ...string) map[string]swarm.Service {
	services := deployedWeb("", "", secrets...)
	services["shop_web"].Spec.TaskTemplate.ContainerSpec.Mounts = []mount.Mount{m}
	return services
}

func TestAReadOnlyFolderWithAnEmptySubmodule(t *testing.T) {
	folder := mount.Mount{Type: mount.TypeTmpfs, Target: "/s", TmpfsOptions: &mount.TmpfsOptions{Mode: project.FolderMode}}
	withItsFiles := webWithMount(folder, "/s/page", "/s/theme/style")

	tests := []struct {
		name, script, bind, allow string
		before                    map[string]swarm.Service
		isRefused                 bool
	}{
		{name: "checked out", bind: "./site", before: withItsFiles},
		{name: "tasks have its files", script: dropTheme, bind: "./site", before: withItsFiles, isRefused: true},
		{name: "allowed", script: dropTheme, bind: "./site", before: withItsFiles, allow: "./site"},
		{name: "tasks never had them", script: dropTheme, bind: "./site", before: webWithMount(folder, "/s/page")},
		{name: "a path of the nodes", script: dropTheme, bind: "./site", before: deployedWeb("/ci/site", "/s")},
		{name: "a new bind has one", script: dropTheme, bind: "./site", isRefused: true},
		{name: "a new bind is one", script: dropTheme, bind: "./site/theme", isRefused: true},
		{name: "a new bind is beside one", script: dropTheme, bind: "./site/page"},
		{name: "its files were copied there", script: dropTheme + "echo b >site/theme/style", bind: "./site", before: withItsFiles},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			writeTree(t, map[string]string{"compose.yaml": webWith(`volumes: ["` + test.bind + `:/s:ro"]`)})
			runScript(t, withTheme+test.script)

			_, err := gitDeploy{Options: Options{RefuseRisks: allowing(test.allow)}, services: test.before}.prepare(t)
			if (err != nil) != test.isRefused || err != nil && !strings.Contains(err.Error(), "git submodule update") {
				t.Errorf("got %v, want a refusal: %v", err, test.isRefused)
			}
		})
	}
}

func TestALargeFolderWithAnEmptySubmodule(t *testing.T) {
	tests := []struct {
		name, deployedAfter, then string
		isRefused                 bool
	}{
		{name: "the image has its files", then: dropTheme, isRefused: true},
		{name: "the image never had them", deployedAfter: dropTheme, then: "true"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			writeTree(t, map[string]string{"compose.yaml": webWith(`volumes: ["./site:/s:ro"]`), "site/big": tooLarge})
			runScript(t, withTheme+test.deployedAfter)
			first := must(gitDeploy{Options: Options{RefuseRisks: allowing("./site")}}.prepare(t))
			image := packed.ImageOf("shop", first.stack.packed[0].layer)

			runScript(t, test.then)
			_, err := gitDeploy{Options: Options{RefuseRisks: allowing()}, services: webWithMount(image.Mount("./site", "/s"))}.prepare(t)
			if (err != nil) != test.isRefused {
				t.Errorf("got %v, want a refusal: %v", err, test.isRefused)
			}
		})
	}
}

func TestAPreviewMayKeepItsOldSeeds(t *testing.T) {
	tests := []struct {
		name, allow string
		isRefused   bool
	}{
		{name: "not allowed", isRefused: true},
		{name: "allowed", allow: "./site"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			inDir(t)
			runScript(t, withTheme+dropTheme)
			s := readText(t, "services: {web: {image: a, volumes: [./site:/s]}}")
			s.before = deployedWeb("/ci/site", "/s", project.SeedTarget("/s", "page"))
			binds := s.readBinds()
			s.addSeeds(t.Context(), binds)

			d := &Deployment{stack: s}
			d.Preview = &preview.Preview{}
			d.RefuseRisks = allowing(test.allow)
			if err := d.refuseUnreadFolders(binds); err != nil {
				t.Fatal(err)
			}

			var notices strings.Builder
			err := d.refuseLocalRisks(&notices)
			if (err != nil) != test.isRefused || strings.Contains(notices.String(), "allowed: ./site") == test.isRefused {
				t.Errorf("got %v and the notices %q, want a refusal: %v", err, &notices, test.isRefused)
			}
		})
	}
}
