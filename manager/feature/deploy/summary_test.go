package deploy

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/feature/deploy/ledger"
	"skein/manager/feature/deploy/plan"
)

func TestSummarySpeaksOfTheComposeFile(t *testing.T) {
	container := func(fields string) string { return `"TaskTemplate":{"ContainerSpec":{` + fields + `}}` }
	image := func(name string) string {
		return `"Labels":{"com.docker.stack.image":"` + name + `"},` + container(`"Image":"`+name+`"`)
	}
	secret := func(name string) string { return container(`"Secrets":[{"SecretName":"` + name + `"}]`) }
	grouped := func(group, volume string) string {
		return `"Labels":{"skein.volume.group":"` + group + `"},` + container(`"Mounts":[{"Type":"volume","Source":"`+volume+`"}]`)
	}
	revisionOf := func(fields string) ledger.Revision {
		spec := &swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{}}}
		if err := json.Unmarshal([]byte("{"+fields+"}"), spec); err != nil {
			t.Fatal(err)
		}
		return ledger.Revision{Services: map[string]ledger.Service{"web": {Spec: spec}}}
	}
	bind := container(`"Mounts":[{"Source":"/a","BindOptions":{"CreateMountpoint":true}}]`)
	files := map[string]plan.File{"conf-1": {Path: "./app.conf"}, "conf-2": {Path: "./app.conf"}}
	for _, row := range []struct{ before, after, want string }{
		{image("host:5000/nginx:1.21@sha256:a"), image("host:5000/nginx:1.22@sha256:b"), "image 1.21 → 1.22"},
		{grouped("a", "a"), grouped("b", "b"), "volumes[0].source a → b"},
		{grouped("a", "a"), grouped("mine", "a"), "volume group: a → mine"},
		{image("nginx:1"), image("caddy:2"), "image nginx:1 → caddy:2"},
		{image("web:1@sha256:a"), image("web:1@sha256:b"), "image web:1 changed (a → b)"},
		{secret("conf-1"), secret("conf-2"), "app.conf changed"},
		{secret("conf-1"), secret("key"), "app.conf removed; secret key added"},
		{"", container(`"Env":["logLevel=debug"]`), "environment.logLevel (none) → debug"},
		{container(`"Mounts":[{"Target":"/a"}]`), container(`"Mounts":[{"Target":"/b","VolumeOptions":{"Labels":{"skein.volume.stack":"shop"}}}]`), "volumes[0].target /a → /b"},
		{container(`"DNSConfig":{"Search":["a","b"]}`), container(`"DNSConfig":{"Search":["a","c"]}`), "b removed from dns_search; dns_search[1] (none) → c"},
		{container(`"Ulimits":[{"Name":"nproc","Soft":1,"Hard":2}]`), "", "nproc removed from ulimits"},
		{container(`"Configs":[{"ConfigName":"c","File":{"Name":"/etc/c","Mode":292}}]`), "", "/etc/c removed from configs"},
		{`"Labels":{"skein.autoscale.schedule.0.cron":"0 8 * * *","skein.autoscale.schedule.0.min":"2"}`, "", "'0 8 * * *' removed from scaling windows"},
		{
			`"EndpointSpec":{"Ports":[{"PublishedPort":1,"TargetPort":80},{"PublishedPort":2,"TargetPort":81}]}`,
			`"EndpointSpec":{"Ports":[{"PublishedPort":2,"TargetPort":81},{"PublishedPort":1,"TargetPort":82}]}`,
			"ports 1:80/tcp (public on every node) → 1:82/tcp (public on every node)",
		},
		{"", `"Labels":{"myTeam":"a"}`, "labels.myTeam (none) → a"},
		{"", `"TaskTemplate":{"Resources":{"Limits":{"MemoryBytes":67108864}}}`, "resources.limits.memory (none) → 64M"},
		{"", `"TaskTemplate":{"Resources":{"Limits":{"MemoryBytes":549755813888}}}`, "resources.limits.memory (none) → 512G"},
		{container(`"Args":["db","-psecret","-c","a"]`), container(`"Args":["db","-psecret","-e"]`), "command … -c a → … -e"},
		{"", container(`"Command":["sh","-c","a b"]`), "entrypoint (none) → sh -c 'a b'"},
		{bind, container(`"Mounts":[{"Source":"data"}]`), "volumes[0].source /a → data"},
		{bind, container(`"Mounts":[{"Source":"/a"}]`), "volumes[0].bind.create_host_path true → (none)"},
		{"", `"EndpointSpec":{"Ports":[{"PublishedPort":80,"TargetPort":81}]}`, "ports (none) → 80:81/tcp (public on every node)"},
		{"", `"Labels":{"skein.routes.0.retries":"5"}`, "request retries of route 0: 2 (default) → 5"},
		{
			`"Labels":{"skein.routes.0":"a.test/hooks"}`, `"Labels":{"skein.routes.0":"a.test/hooks","skein.routes.0.maintenance":"off"}`,
			"route a.test/hooks stays open during its host's maintenance",
		},
		{
			`"Labels":{"skein.routes.0":"a.test/hooks","skein.routes.0.maintenance":"off"}`, `"Labels":{"skein.routes.0":"a.test/hooks"}`,
			"route a.test/hooks closes during its host's maintenance",
		},
		{"", `"Labels":{"skein.routes.0.retries":"2"}`, "the same settings, written differently"},
		{"", `"Labels":{"skein.backup.pg.schedule":"@daily"}`, "backup schedule of volume pg: (not set) → @daily"},
	} {
		from, to := revisionOf(row.before), revisionOf(row.after)
		changes := ledger.Compare(from, to)
		plan.Summarize(changes, from, to, files, nil)
		if got := strings.Join(changes[0].Summary, "; "); got != row.want {
			t.Errorf("%s: got %q, want %q", row.after, got, row.want)
		}
	}

	changeOf := func(from, to ledger.Revision) project.Change {
		changes := ledger.Compare(from, to)
		plan.Summarize(changes, from, to, files, nil)
		return changes[0]
	}
	if c := changeOf(ledger.Revision{}, revisionOf(`"Labels":{"skein.cron.schedule":"@daily"}`)); !strings.Contains(strings.Join(c.Summary, ""), "@daily") {
		t.Errorf("a new cron job lacks its schedule: %+v", c)
	}
	byDeployer := revisionOf(container(`"Mounts":[{"Target":"/a","VolumeOptions":{"Labels":{"skein.volume.stack":"shop"}}}]`))
	for target, want := range map[string]bool{"/a": true, "/b": false} {
		if c := changeOf(revisionOf(container(`"Mounts":[{"Target":"`+target+`"}]`)), byDeployer); c.Internal != want {
			t.Errorf("a deployer follows an admin: %+v", c)
		}
	}

	from, to := revisionOf(secret("conf-1")), revisionOf(secret("conf-2"))
	for _, want := range []project.Change{
		{Kind: "secret", Name: "conf-2", Action: project.Create, Internal: true},
		{Kind: "secret", Name: "key", Action: project.Create},
		{Kind: project.KindFile, Name: "./app.conf", Action: project.Update, Internal: true},
		{Kind: project.KindFile, Name: "./of-a-new-service", Action: project.Create},
	} {
		changes := append(ledger.Compare(from, to), project.Change{Kind: want.Kind, Name: want.Name, Action: want.Action})
		plan.Summarize(changes, from, to, files, nil)
		if changes[1].Internal != want.Internal {
			t.Errorf("%s: Internal is %v", want.Name, changes[1].Internal)
		}
	}
}
