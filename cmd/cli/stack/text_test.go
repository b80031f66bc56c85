package stack

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestTextReadsNoFiles(t *testing.T) {
	private := filepath.Join(t.TempDir(), "private")
	if err := os.WriteFile(private, []byte("a: *hunter2"), 0o600); err != nil { // who parses it quotes it
		t.Fatal(err)
	}
	web := func(keys string) string { return "services: {web: {image: a, " + keys + "}}\n" }
	for text, want := range map[string]string{
		web("label_file: $F"):                                  "compose.yaml:1: services.web.label_file: the web UI",
		web("label_file: [$F], profiles: [off]"):               "services.web.label_file: the web UI",
		"x-a: &a {label_file: $F}\n" + web("<<: *a"):           "services.web.label_file: the web UI",
		web("label_file: !override [$F]"):                      "services.web.label_file: the web UI",
		web("label_file: [$F]"):                                "services.web.label_file: the web UI",
		web("extends: {file: $F, service: a}"):                 "services.web.extends: the web UI",
		web("build: ."):                                        "services.web.build: the web UI",
		web("develop: {watch: [{path: $F, action: rebuild}]}"): "services.web.develop: the web UI",
		web(`volumes: [".$F:/a:ro"]`):                          "services.web.volumes: the web UI",
		web(`volumes: ["${NONE:-~}/a:/a"]`):                    "services.web.volumes: the web UI",
		web("volumes: [{type: bind, source: a, target: /a}]"):  "services.web.volumes: the web UI",
		web(`security_opt: ["${NONE:-seccomp}:$F"]`):           "services.web.security_opt: the web UI",
		web("") + "include: [$F]":                              "compose.yaml:2: include: the web UI",
		web("") + "secrets: {s: {file: $F}}":                   "secrets.s.file: the web UI",
		web("") + "configs: {c: {file: $F}}":                   "configs.c.file: the web UI",
		web("") + "x-skein: {binds: {/a: files}}":              "x-skein.binds: the web UI",

		web("") + "volumes: {v: {driver_opts: {o: bind, device: ~/a}}}": "volumes.v.driver_opts: the web UI",
		web("") + "include: [$F]\n---\ninclude: !reset []":              "one YAML document",
		web(`user: "${NONE:?failed to parse $F: }"`):                    "NONE",
		"": "one YAML document",
	} {
		_, _, err := textOf(text, "F="+private).open(t.Context(), "shop", &deployedApp{})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%s: got %v, want %s", text, err, want)
		}
	}
}

func TestTextHasOnlyItsOwnVariables(t *testing.T) {
	t.Setenv("PRIVATE", "hunter2")
	text := `services: {web: {image: a, environment: [PRIVATE, A=$PRIVATE, B=$GIVEN], volumes: ["` + t.TempDir() + `:/a:ro"]}}
secrets: {s: {environment: PRIVATE}}`
	source, _, err := textOf(text, "GIVEN=b").open(t.Context(), "shop", &deployedApp{})
	if err != nil {
		t.Fatal(err)
	}
	s, err := source.ReadCompose(t.Context(), "shop")
	if err != nil {
		t.Fatal(err)
	}
	if env := s.Services["web"].TaskTemplate.ContainerSpec.Env; !slices.Equal(env, []string{"A=", "B=b", "PRIVATE"}) || len(s.Secrets)+len(s.readBinds()) > 0 {
		t.Errorf("environment %q, secrets %v, binds %v", env, s.Secrets, s.readBinds())
	}
	if _, _, err := textOf(text, "GIVEN").open(t.Context(), "shop", &deployedApp{}); err == nil {
		t.Error("a variable needs no value")
	}
}
