package stack

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/docker/cli/cli/compose/convert"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
)

func textOf(content string, variables ...string) Text {
	return Text{Files: []project.SourceFile{{Name: "compose.yaml", Text: content}}, Variables: variables}
}

const editedFile = `services:
  web:
    build: .
    secrets: [key]
    volumes: [./conf:/etc/app:ro, ./extra.ini:/etc/app/extra.ini:ro, ./uploads:/uploads]
  idle: {image: a, profiles: [tools], volumes: [./tools:/tools]}
secrets:
  key: {file: key.txt}
`

// deployedShop is what a deploy of editedFile from /home/shop has left, with the given files as its record.
func deployedShop(recorded Text) *deployedApp {
	web := swarm.Service{ID: "web"}
	web.Spec.Labels = map[string]string{convert.LabelImage: "shop-web"}
	web.Spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{
		Image:  "shop-web@built",
		Env:    []string{"ZONE=north"},
		Mounts: []mount.Mount{{Type: mount.TypeBind, Source: "/home/shop/uploads", Target: "/uploads"}, {Type: mount.TypeTmpfs, Target: "/etc/app"}},
		Secrets: []*swarm.SecretReference{
			{SecretName: "shop_key", File: &swarm.SecretReferenceFileTarget{Name: "key"}},
			{SecretName: "main", File: &swarm.SecretReferenceFileTarget{Name: "/etc/app/main.ini"}},
			{SecretName: "extra", File: &swarm.SecretReferenceFileTarget{Name: "/etc/app/extra.ini"}},
		},
	}
	return &deployedApp{
		record:   &project.Record{Source: &project.Source{Files: recorded.Files}},
		services: map[string]swarm.Service{"shop_web": web},
		bindOf:   map[string]string{"main": "./conf", "extra": "./extra.ini"},
	}
}

func readEdit(t *testing.T, recorded, edited Text) (*Stack, error) {
	source, _, err := edited.open(t.Context(), "shop", deployedShop(recorded))
	if err != nil {
		return nil, err
	}
	source.app.services = source.edited.services // as Prepare does
	s, err := source.ReadCompose(t.Context(), "shop")
	if err == nil && len(s.Refused) > 0 {
		err = errors.New(stackfile.Format(s.Refused))
	}
	return s, err
}

func TestEditKeepsWhatCameFromTheFolder(t *testing.T) {
	const mounts = " /home/shop/uploads:/uploads :/etc/app"
	for _, c := range []struct{ name, old, new, service, want string }{
		{"unchanged", "", "", "web", "shop-web@built shop_key main extra" + mounts},
		{"a file within a folder is dropped", "./extra.ini:/etc/app/extra.ini:ro,", "", "web", "shop-web@built shop_key main" + mounts},
		{"a folder is dropped", "./conf:/etc/app:ro,", "", "web", "shop-web@built shop_key extra /home/shop/uploads:/uploads"},
		{"a secret is dropped", "secrets: [key]", "", "web", "shop-web@built main extra" + mounts},
		{"an image replaces the build", "build: .", "image: other", "web", " shop_key main extra" + mounts},
		{"a new service shares the build", "  idle:", "  worker: {image: shop-web}\n  idle:", "worker", "shop-web@built"},
	} {
		s, err := readEdit(t, textOf(editedFile), textOf(strings.Replace(editedFile, c.old, c.new, 1)))
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		container := s.Services[c.service].TaskTemplate.ContainerSpec
		got := orZero(s.keptImages[c.service].ContainerSpec).Image
		for _, ref := range container.Secrets {
			got += " " + ref.SecretName
		}
		for _, m := range container.Mounts {
			got += " " + m.Source + ":" + m.Target
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestEditRefusesWhatNeedsTheFolder(t *testing.T) {
	for _, c := range []struct{ old, new, key string }{
		{"build: .", "build: {context: ., target: debug}", "services.web.build"},
		{"./conf:", "./other:", "services.web.volumes"},
		{":/uploads", ":/elsewhere", "services.web.volumes"},
		{"key.txt", "other.txt", "secrets.key.file"},
		{"profiles: [tools],", "", "services.idle.volumes"},
	} {
		_, err := readEdit(t, textOf(editedFile), textOf(strings.Replace(editedFile, c.old, c.new, 1)))
		if err == nil || !strings.Contains(err.Error(), c.key+": "+noFolder) {
			t.Errorf("%q in place of %q: got %v, want a refusal of %s", c.new, c.old, err, c.key)
		}
	}
}

// The paths in a record are those of another machine, even where this one has them too.
func TestEditReadsNoRecordedPath(t *testing.T) {
	private := filepath.Join(t.TempDir(), "private")
	if err := os.WriteFile(private, []byte("KEY=hunter2"), 0o600); err != nil {
		t.Fatal(err)
	}
	text := textOf(fmt.Sprintf(`include: [%[1]s]
services: {web: {image: a, env_file: %[1]s, secrets: [key], configs: [conf], volumes: ["%[1]s:/a:ro"]}}
secrets: {key: {file: %[1]s}}
configs: {conf: {file: %[1]s}}
x-skein: {binds: {%[1]s: files}}`, private))
	text.Files = append(text.Files, project.SourceFile{Name: "compose.override.yaml", Text: "include: !reset []"})
	s, err := readEdit(t, text, text)
	if err != nil {
		t.Fatal(err)
	}
	if specs := string(must(json.Marshal(s.Services))); strings.Contains(specs, "hunter2") {
		t.Errorf("the env file was read: %s", specs)
	}
	if len(s.Secrets["key"].Data)+len(s.Configs["conf"].Data)+len(s.readBinds()) > 0 {
		t.Errorf("a file was read: secrets %v, configs %v, binds %v", s.Secrets, s.Configs, s.readBinds())
	}
}
