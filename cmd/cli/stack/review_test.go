package stack

import (
	"testing"

	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"
)

func TestWhichDroppedKeysAreRisks(t *testing.T) {
	for _, test := range []struct{ name, key, want string }{
		{"the volumes of a service", "volumes_from: [data]", "shop_app.volumes_from"},
		{"those of a container", "volumes_from: ['container:data']", ""},
		{"a container that prepares files", "pre_start: [{command: [touch, /a]}]", "shop_app.pre_start"},
		{"a name", "container_name: app", ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			inDir(t, "a.yml", `services: {data: {image: a}, app: {image: a, `+test.key+`}}`)
			stack := must(must(Open(Input{Files: []string{"a.yml"}})).ReadCompose(t.Context(), "shop"))

			got := ""
			for _, key := range stack.droppedKeys {
				got += key.risk.Name
			}
			if got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}

func TestWhenTheVolumesOfAnImageMatter(t *testing.T) {
	with := func(m ...mount.Mount) *swarm.ContainerSpec { return &swarm.ContainerSpec{Mounts: m} }
	data := mount.Mount{Type: mount.TypeVolume, Source: "pg", Target: "/data"}

	for _, test := range []struct {
		name          string
		before, after *swarm.ContainerSpec
		want          bool
	}{
		{"a new service", nil, with(data), false},
		{"another spelling", with(data), with(mount.Mount{Source: "other", Target: "/data/"}), false},
		{"the mount goes", with(data), with(), true},
		{"a read-only mount goes", with(mount.Mount{Target: "/data", ReadOnly: true}), with(), false},
	} {
		t.Run(test.name, func(t *testing.T) {
			if got := givesUpMount(test.before, test.after); got != test.want {
				t.Errorf("got %v", got)
			}
		})
	}
}

func TestWhichFilesWriteRestartAlways(t *testing.T) {
	for _, test := range []struct {
		name, key string
		want      bool
	}{
		{name: "always", key: "restart: always", want: true},
		{name: "unless-stopped", key: "restart: unless-stopped", want: true},
		{name: "no key"},
		{name: "no, as the manual advises for setup services", key: `restart: "no"`},
		{name: "on-failure", key: "restart: on-failure"},
		{name: "Swarm's key, whose default is any", key: "deploy: {restart_policy: {condition: any}}"},
	} {
		t.Run(test.name, func(t *testing.T) {
			inDir(t, "a.yml", `services: {setup: {image: a}, web: {image: a, `+test.key+`}}`)
			stack := must(must(Open(Input{Files: []string{"a.yml"}})).ReadCompose(t.Context(), "shop"))

			if stack.writesRestartAlways != test.want {
				t.Errorf("got %v", stack.writesRestartAlways)
			}
		})
	}
}
