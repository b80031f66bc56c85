package spec

import (
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"

	"skein/agent/engine/record"
)

// setNetDefaults adds the sysctls that a container with its own network has unless the user sets them.
func setNetDefaults(spec *specs.Spec, r record.Container) {
	if mode := r.HostConfig.NetworkMode; mode.IsHost() || mode.IsContainer() {
		return
	}

	// As in Docker, every user may listen on low ports and ping.
	sysctls := map[string]string{"net.ipv4.ip_unprivileged_port_start": "0", "net.ipv4.ping_group_range": "0 2147483647"}

	// With the kernel's values, a database keeps the locks of a lost machine's tasks for two hours, and their replacements hang.
	// Resetting those connections would be wrong: a task on a node that has lost only its daemon still runs, and answers the probes.
	if r.Task != "" {
		sysctls["net.ipv4.tcp_keepalive_time"] = "30"
		sysctls["net.ipv4.tcp_keepalive_intvl"] = "10"
		sysctls["net.ipv4.tcp_keepalive_probes"] = "6"
	}

	for name, value := range spec.Linux.Sysctl {
		delete(sysctls, strings.ReplaceAll(name, "/", "."))
		sysctls[name] = value
	}
	spec.Linux.Sysctl = sysctls
}
