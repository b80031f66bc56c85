package stack

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/compose/convert"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"
	"golang.org/x/text/encoding/unicode"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
	"skein/manager/control"
)

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func asJSON(v any) string { return string(must(json.Marshal(v))) }

// contains wants each part in the text, and none that begins with "!".
func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if bare, not := strings.CutPrefix(part, "!"); strings.Contains(text, bare) == not {
			t.Errorf("want %s in:\n%s", part, text)
		}
	}
}

// inDir changes to a new directory with files, given as name and text in turn.
func inDir(t *testing.T, files ...string) {
	t.Chdir(t.TempDir())
	for f := range slices.Chunk(files, 2) {
		if err := os.WriteFile(f[0], []byte(f[1]), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// fakeDaemon has no networks or secrets, and each config with the content "old".
type fakeDaemon struct{ client.APIClient }

func (fakeDaemon) NetworkInspect(context.Context, string, client.NetworkInspectOptions) (r client.NetworkInspectResult, err error) {
	return r, errdefs.ErrNotFound
}

func (fakeDaemon) SecretInspect(context.Context, string, client.SecretInspectOptions) (r client.SecretInspectResult, err error) {
	return r, errdefs.ErrNotFound
}

func (fakeDaemon) ConfigInspect(context.Context, string, client.ConfigInspectOptions) (r client.ConfigInspectResult, err error) {
	r.Config.Spec.Data = []byte("old")
	return r, nil
}

func managersRules(c project.Check) (project.Refusals, error) {
	var received project.Check
	err := json.Unmarshal([]byte(asJSON(c)), &received)
	return control.Check(received), err
}

// testCluster has a global service "agent" in the stacks docker and compose, named after their readers, and one that publishes port 80.
func testCluster() *cluster {
	c := &cluster{APIClient: fakeDaemon{}, refusals: managersRules, services: make([]swarm.Service, 3)}
	for i, stack := range []string{"docker", "compose"} {
		s := &c.services[i].Spec
		s.Name, s.Labels, s.Mode.Global = stack+"_agent", map[string]string{convert.LabelNamespace: stack}, &swarm.GlobalService{}
	}
	c.services[1].Spec.Labels[readerLabel] = readerCompose
	c.services[2].Spec.Name, c.services[2].Endpoint.Ports = "proxy", []swarm.PortConfig{{PublishedPort: 80}}
	return c
}

// outcome is what the user is told about a.yml, and the specs if they would be deployed.
func outcome(t *testing.T, c *cluster, name string, in Input) string {
	in.Files = append([]string{"a.yml"}, in.Files...)
	source, err := Open(in)
	if err != nil {
		return "refused: " + err.Error()
	}
	var log strings.Builder
	s, err := c.read(t.Context(), source, name, &log)
	if err != nil {
		return "refused: " + err.Error()
	}
	return log.String() + stackfile.Format(s.Ignored) + asJSON(s.Services)
}

func TestAnOutageDoesNotChooseTheReader(t *testing.T) {
	inDir(t, "a.yml", "services: {web: {image: web}}")
	c := testCluster()
	c.refusals = func(project.Check) (project.Refusals, error) {
		c.refusals = managersRules
		return project.Refusals{}, errdefs.ErrUnavailable
	}
	contains(t, outcome(t, c, "new", Input{}), "refused: unavailable")
}

func TestALargeStackIsCheckedInParts(t *testing.T) {
	text := "services:\n"
	for i := range 10 {
		text += fmt.Sprintf("  s%d: {image: web, environment: {A: %s}}\n", i, strings.Repeat("a", checkBatch/4))
	}
	inDir(t, "a.yml", text)
	c := testCluster()
	c.refusals = func(batch project.Check) (project.Refusals, error) {
		if n := len(batch.Services); n > 3 {
			t.Errorf("%d services in one request", n)
		}
		return project.Refusals{Services: map[string]string{slices.Max(slices.Collect(maps.Keys(batch.Services))): "the last of its request"}}, nil
	}
	contains(t, outcome(t, c, "compose", Input{}), "services.s2", "services.s5", "services.s8", "services.s9", "!services.s0")
}

func TestAStackKeepsItsReader(t *testing.T) {
	const file = "services:\n  web:\n    image: web:${TAG:-1}\n    privileged: true\n    env_file: env\n"
	asDocker := []string{"web:1", `A=\"b\"`, "a.yml:4: services.web.privileged: ignored", `!"skein.run"`}
	asCompose := []string{"web:2", "A=b", `"skein.run":"--privileged"`, "!ignored"}
	for name, c := range map[string]struct {
		stack, reader, more string
		want                []string
	}{
		"new":                    {stack: "new", more: "    command: get /?a&b", want: append(asCompose, "A has another value", ":6: services.web.command: has other words")},
		"deployed by compose":    {stack: "compose", want: asCompose},
		"deployed by docker":     {stack: "docker", want: append(asDocker, ".env: ignored")},
		"asked to change":        {stack: "docker", reader: "compose", want: asCompose},
		"asked to change back":   {stack: "compose", reader: "docker", want: asDocker},
		"with a key of compose":  {stack: "docker", more: "    mem_limit: 1g", want: append(asCompose, "--reader docker refuses")},
		"that only docker takes": {stack: "new", more: "    depends_on: [gone]", want: append(asDocker, "--reader compose refuses")},
		"with a new mistake":     {stack: "compose", more: "    depends_on: [gone]", want: []string{"refused: a.yml:2: ", "gone"}},
	} {
		t.Run(name, func(t *testing.T) {
			inDir(t, "a.yml", file+c.more, ".env", "TAG=2", "env", `A="b"`)
			contains(t, outcome(t, testCluster(), c.stack, Input{Reader: c.reader}), c.want...)
		})
	}
}

func TestReadersAgreeOnAnOrdinaryFile(t *testing.T) {
	inDir(t, "key", "k", "a.yml", `
services:
  web:
    image: web
    command: serve --title "a b"
    environment: [A=1, A1=2, UNSET]
    ports: ["90-91:80-81", "53/udp"]
    volumes: ["data:/data:ro", {type: bind, source: ./, target: /srv}]
    secrets: [z, {source: a, mode: 0400}]
    configs: [c]
    networks: {default: {aliases: [www]}, back: }
    healthcheck: {test: ok, interval: 1s}
    restart: always
    deploy: {replicas: 2, update_config: {delay: 1s}, resources: {limits: {cpus: "0.3", memory: 1G}}}
volumes: {data: }
networks: {back: {ipam: {config: [{subnet: 10.9.0.0/24}]}}}
secrets: {a: {file: key}, z: {file: key, name: other}}
configs: {c: {file: key}}
`)
	source := must(Open(Input{Files: []string{"a.yml"}}))
	compose, docker := must(source.ReadCompose(t.Context(), "Shop")), must(source.ReadDocker("Shop"))
	delete(compose.Services["web"].Labels, readerLabel)
	contains(t, asJSON(compose), asJSON(docker))
}

func TestSeveralFiles(t *testing.T) {
	inDir(t, "a.yml", `include: [db.yml]
services:
  web:
    extends: {file: base.yml, service: base}
    ports: ["80:80"]
    env_file: [{path: raw, format: raw}, {path: missing, required: false}]
    volumes: [data:/data]
    secrets: [key]
  debug: {image: debug, profiles: [debug], build: .}
volumes: {data: }
secrets: {key: {environment: KEY}}
`, "b.yml", "services: {web: {ports: !override [81]}}", "base.yml", "services: {base: {image: 'web:${TAG}', mac_address: a}}",
		"db.yml", "services:\n  db:\n    image: db\n    mac_address: b", "raw", "A='$b'", "vars", "TAG=7\nKEY=sesame")
	in := Input{Files: []string{"b.yml"}, EnvFiles: []string{"vars"}}
	contains(t, outcome(t, testCluster(), "new", in), "web:7", `"TargetPort":81`, "A='$b'", "db.yml:4: services.db.mac_address: ignored", "a.yml:4: services.web.mac_address: ignored", "!debug")
	in.Env = []string{"COMPOSE_PROFILES=debug", "TAG=8"}
	contains(t, outcome(t, testCluster(), "new", in), "new_debug", "web:8")

	in.Files = []string{"a.yml", "b.yml"}
	source := must(Open(in))
	for _, raw := range []bool{false, true} {
		text := string(must(source.Config(t.Context(), raw)))
		contains(t, text, "!sesame")
		in.Files, in.Stdin = []string{"-"}, strings.NewReader(text)
		contains(t, asJSON(must(must(Open(in)).ReadCompose(t.Context(), "new"))), asJSON(must(source.ReadCompose(t.Context(), "new"))))
	}
}

func TestFilesAsPeopleSaveThem(t *testing.T) {
	utf16 := func(order unicode.Endianness, bom unicode.BOMPolicy) func(string) string {
		return func(s string) string { return must(unicode.UTF16(order, bom).NewEncoder().String(s)) }
	}
	works := []string{`"web:2"`, `"A=ü"`, "a.yml:5: services.web.attach: ignored"}
	for _, c := range []struct {
		save func(string) string
		want []string
	}{
		{func(s string) string { return "\ufeff" + strings.ReplaceAll(s, "\n", "\r\n") }, works},
		{func(s string) string { return "# a comment\r" + strings.ReplaceAll(s, "\n", "\r") }, works[:2]},
		{utf16(unicode.LittleEndian, unicode.UseBOM), works},
		{utf16(unicode.BigEndian, unicode.UseBOM), works},
		{utf16(unicode.LittleEndian, unicode.IgnoreBOM), []string{"refused: a.yml", "control characters are not allowed"}},
		{strings.NewReplacer("    env", "\tenv").Replace, []string{"a.yml:4: indented with a tab"}},
		{strings.NewReplacer("image: ", "image:\u00a0").Replace, []string{"a.yml:3: a no-break space"}},
		{strings.NewReplacer("services", "```yaml\nservices").Replace, []string{"a.yml:1: a code fence"}},
		{strings.NewReplacer("attach", "atach").Replace, []string{"refused: a.yml:5: "}},
		{strings.NewReplacer("${TAG}", "${NONE:?set it}").Replace, []string{"refused: a.yml:3: ", "set it"}},
	} {
		inDir(t, "a.yml", c.save("services:\n  web:\n    image: web:${TAG}\n    env_file: env\n    attach: false\n"), ".env", c.save("TAG=2\n"), "env", c.save("A=ü\n"))
		contains(t, outcome(t, testCluster(), "new", Input{}), c.want...)
	}
}

func TestAllRefusalsAreListed(t *testing.T) {
	inDir(t, "conf", "new", "a.yml", `services:
  web:
    image: web
    ports: ["80:80"]
  db:
    image: db
    deploy:
      placement: {constraints: [nonsense]}
  agent: {image: agent, networks: [edge], secrets: [key]}
networks:
  default: {driver: macvlan}
  unused: {driver: macvlan}
  edge: {external: true}
secrets: {key: {external: true}, unused: {external: true}}
configs: {conf: {file: conf}}
`)
	for _, stack := range []string{"compose", "docker"} {
		contains(t, outcome(t, testCluster(), stack, Input{}), "refused: a.yml:4: services.web.ports: port 80/tcp is published by service proxy", ":8: services.db.deploy.placement: ",
			":9: services.agent.deploy.mode: ", ":11: networks.default: ", ":13: networks.edge: ", ":14: secrets.key: ", "!configs.conf", "!unused")
	}
}
