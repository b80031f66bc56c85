package servicestatus

import (
	"slices"
	"strings"
	"testing"
)

func TestFateOfChangedFields(t *testing.T) {
	task := func(fields string) string { return `{"TaskTemplate":{` + fields + `}}` }
	container := func(fields string) string { return task(`"ContainerSpec":{` + fields + `}`) }
	image := func(name string) string { return container(`"Image":"` + name + `"`) }
	list := func(name string, items ...string) string {
		return container(`"` + name + `":[` + strings.Join(items, ",") + `]`)
	}
	constraints := func(items string) string { return task(`"Placement":{"Constraints":[` + items + `]}`) }
	ports := func(items ...string) string { return `{"EndpointSpec":{"Ports":[` + strings.Join(items, ",") + `]}}` }
	const (
		data, cache  = `{"Source":"data","Target":"/data"}`, `{"Source":"cache","Target":"/cache"}`
		key, token   = `{"SecretID":"k","SecretName":"key","File":{"Name":"key"}}`, `{"SecretID":"t","File":{"Name":"token"}}`
		web, metrics = `{"PublishedPort":80,"TargetPort":8080}`, `{"TargetPort":9100}`
	)

	for _, test := range []struct {
		name                   string
		before, written, later string
		want                   fateKind
		fields                 string
	}{
		{"the same image", image("app:1"), image("app:2"), image("app:2"), stands, ""},
		{"the former image", image("app:1"), image("app:2"), image("app:1"), undone, "Image"},
		{"a third image", image("app:1"), image("app:2"), image("app:3"), overtaken, "Image"},
		{"the tag gains a digest", image("app:1"), image("app:2"), image("app:2@sha256:b"), stands, ""},
		{"the tag loses its digest", image("app:1"), image("app:2@sha256:b"), image("app:2"), stands, ""},
		{"the former tag with a digest", image("app:1"), image("app:2"), image("app:1@sha256:a"), undone, "Image"},
		{"the former digest", image("app@sha256:a"), image("app@sha256:b"), image("app@sha256:a"), undone, "Image"},
		{"a third digest", image("app:1@sha256:a"), image("app:1@sha256:b"), image("app:1@sha256:c"), overtaken, "Image"},
		{"the update only pins the tag", image("app:1"), image("app:1@sha256:a"), image("app:2"), stands, ""},
		{"another spelling of the name", image("app:1"), image("app"), image("docker.io/library/app:latest"), stands, ""},
		{"platforms go with the digest", task(""), task(`"Placement":{"Platforms":[{"OS":"linux"}]}`), task(""), stands, ""},

		{"a field that the update left alone", image("app:1"), image("app:2"), container(`"Image":"app:2","User":"www"`), stands, ""},
		{"a restart", task(""), task(`"ForceUpdate":1`), task(""), stands, ""},
		{"replicas", `{}`, `{"Mode":{"Replicated":{"Replicas":3}}}`, `{}`, stands, ""},
		{"labels of the service", `{}`, `{"Labels":{"a":"1"}}`, `{}`, stands, ""},
		{"labels of containers", container(""), container(`"Labels":{"a":"1"}`), container(`"Labels":{"b":"1"}`), undone, "Labels.a"},
		{"defaults that a client spells out", task(""), task(`"RestartPolicy":{"Condition":"any"}`), task(""), stands, ""},
		{"a limit beside another", task(""), task(`"Resources":{"Limits":{"Pids":9}}`), task(`"Resources":{"Limits":{"Pids":9,"NanoCPUs":1}}`), stands, ""},
		{"a command is one field", list("Args", `"a"`), list("Args", `"a"`, `"b"`), list("Args", `"c"`), overtaken, "Args"},

		{"another variable", list("Env"), list("Env", `"B=1"`), list("Env", `"A=1"`, `"B=1"`), stands, ""},
		{"an added variable is removed", list("Env"), list("Env", `"B=1"`), list("Env", `"A=1"`), undone, "Env.B"},
		{"a removed variable is back", list("Env", `"A="`), list("Env"), list("Env", `"A="`), undone, "Env.A"},
		{"a removed variable gets another value", list("Env", `"A=1"`), list("Env"), list("Env", `"A=2"`), overtaken, "Env.A"},
		{"one of two is restored", list("Env"), list("Env", `"A=1"`, `"B=1"`), list("Env", `"A=1"`), undone, "Env.B"},
		{"one is restored, one replaced", list("Env"), list("Env", `"A=1"`, `"B=1"`), list("Env", `"A=2"`), overtaken, "Env.A"},

		{"another mount", list("Mounts"), list("Mounts", data), list("Mounts", cache, data), stands, ""},
		{"the mount is removed", list("Mounts"), list("Mounts", data), list("Mounts", cache), undone, "Mounts./data"},
		{"a mounted image gains a digest", list("Mounts"), list("Mounts", `{"Type":"image","Source":"site:2"}`),
			list("Mounts", `{"Type":"image","Source":"site:2@sha256:b"}`), stands, ""},
		{"another secret", list("Secrets"), list("Secrets", key), list("Secrets", token, key), stands, ""},
		{"the secret is removed", list("Secrets"), list("Secrets", key), list("Secrets", token), undone, "Secrets.key"},
		{"another config", list("Configs"), list("Configs", key), list("Configs", token, key), stands, ""},
		{"another capability", list("CapabilityAdd"), list("CapabilityAdd", `"B"`), list("CapabilityAdd", `"A"`, `"B"`), stands, ""},
		{"another address of a host", list("Hosts"), list("Hosts", `"10.0.0.1 db"`), list("Hosts", `"10.0.0.2 db"`), overtaken, "Hosts.db"},
		{"another network", task(""), task(`"Networks":[{"Target":"b"}]`), task(`"Networks":[{"Target":"a"},{"Target":"b"}]`), stands, ""},

		{"another port", ports(), ports(web), ports(metrics, web), stands, ""},
		{"the port is closed", ports(metrics), ports(metrics, web), ports(metrics), undone, "Ports.80/tcp"},
		{"another port takes its place", ports(), ports(web), ports(metrics), overtaken, "Ports.80/tcp"},
		{"the port gets another target", ports(), ports(web), ports(`{"PublishedPort":80,"TargetPort":81}`), overtaken, "Ports.80/tcp"},
		{"a third zone", constraints(`"zone==a"`), constraints(`"zone==b"`), constraints(`"zone == c"`), overtaken, "Constraints.zone"},
		{"another excluded zone", constraints(""), constraints(`"zone!=a"`), constraints(`"zone != a","zone!=b"`), stands, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			update := newFieldEdit(taskFieldsOf([]byte(test.before)), taskFieldsOf([]byte(test.written)))

			got, fields := update.fateIn(taskFieldsOf([]byte(test.later)))

			if got != test.want || !slices.Equal(fields, strings.Fields(test.fields)) {
				t.Errorf("got %d for %q, want %d for %q", got, fields, test.want, test.fields)
			}
		})
	}
}
