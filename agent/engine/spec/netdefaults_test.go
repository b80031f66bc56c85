package spec

import (
	"maps"
	"strings"
	"testing"

	"github.com/moby/moby/api/types/container"
	"github.com/opencontainers/runtime-spec/specs-go"

	"skein/agent/engine/record"
)

func TestKeepaliveDefaults(t *testing.T) {
	const (
		idle        = "net.ipv4.tcp_keepalive_time"
		interval    = "net.ipv4.tcp_keepalive_intvl"
		probes      = "net.ipv4.tcp_keepalive_probes"
		withSlashes = "net/ipv4/tcp_keepalive_probes"
	)
	type sysctls = map[string]string

	for _, test := range []struct {
		name      string
		task      string
		network   container.NetworkMode
		own, want sysctls
	}{
		{name: "a task", task: "t1", want: sysctls{idle: "30", interval: "10", probes: "6"}},
		{name: "the user's value", task: "t1", own: sysctls{idle: "600"}, want: sysctls{idle: "600", interval: "10", probes: "6"}},
		{name: "written with slashes", task: "t1", own: sysctls{withSlashes: "9"}, want: sysctls{idle: "30", interval: "10", withSlashes: "9"}},
		{name: "host networking", task: "t1", network: "host"},
		{name: "another container's network", task: "t1", network: "container:db"},
		{name: "a standalone container"},
	} {
		t.Run(test.name, func(t *testing.T) {
			stored := maps.Clone(test.own)
			spec := &specs.Spec{Linux: &specs.Linux{Sysctl: stored}}
			setNetDefaults(spec, record.Container{Task: test.task, HostConfig: &container.HostConfig{NetworkMode: test.network}})

			got := spec.Linux.Sysctl
			maps.DeleteFunc(got, func(name, _ string) bool { return !strings.Contains(name, "keepalive") })
			if !maps.Equal(got, test.want) {
				t.Errorf("got %v, want %v", got, test.want)
			}
			if !maps.Equal(stored, test.own) {
				t.Errorf("the stored sysctls have changed to %v", stored)
			}
		})
	}
}
