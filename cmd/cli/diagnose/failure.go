package diagnose

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/output"
)

// exitFailure explains a task whose process ran. Its log, in lower case, may choose among fixes, and never becomes part of one.
func (s *service) exitFailure(t swarm.Task, log string) Finding {
	text, spec, limit := t.Status.Err, orZero(t.Spec.ContainerSpec), limits(t.Spec)
	code := orZero(t.Status.ContainerStatus).ExitCode
	switch {
	case t.Status.State == swarm.TaskStateComplete:
		return problem("exits", s.update("--restart-condition on-failure").note("A server must stay in the foreground instead."), "the program ends with exit code 0, and is started again each time")
	case strings.Contains(text, "unhealthy container"):
		h := orZero(spec.Healthcheck)
		fix := s.update("--health-start-period {}", max(time.Minute, 2*h.StartPeriod)).note("That helps a program that starts slowly. Otherwise mend what the probe reports.")
		switch {
		case containsAny(text, "executable file not found", "exited with 127", "exited with 126", "no such file"):
			return problem("health-command", s.update("--health-cmd {}", need("COMMAND")).note("It is run by /bin/sh of the image. Or: --no-healthcheck"), "the command of the health check cannot be run in the image")
		case strings.Contains(text, "exceeded timeout"):
			fix = s.update("--health-timeout {}", 4*cmp.Or(h.Timeout, 30*time.Second))
		}
		return problem("unhealthy", fix, "the health check failed, %s after the task was created", output.Duration(t.Status.Timestamp.Sub(t.CreatedAt)))
	case strings.Contains(text, "out of memory") && limit.MemoryBytes > 0:
		return problem("out-of-memory", s.update("--limit-memory {}", mebibytes(2*limit.MemoryBytes)), "the kernel killed it at its memory limit of %s", output.Bytes(limit.MemoryBytes))
	case strings.Contains(text, "out of memory"):
		return problem("out-of-memory", s.update("--reserve-memory {}", need("SIZE")), "the kernel killed it when node %s had no memory left", s.hostOf(t.NodeID))
	case spec.ReadOnly && strings.Contains(log, "read-only file system"):
		return problem("read-only", s.update("--read-only=false").note("Or mount a tmpfs or volume where it writes."), "the program writes to its read-only root file system, and exits with %d", code)
	case limit.Pids > 0 && containsAny(log, "resource temporarily unavailable", "can't fork", "cannot fork"):
		return problem("pids-limit", s.update("--limit-pids {}", 4*limit.Pids), "the program reaches its limit of %d processes and threads, and exits with %d", limit.Pids, code)
	}
	fix := s.update("--env-add {}", need("SETTING")).note("SETTING is NAME=VALUE, if its log asks for one; --image and --args change the program.")
	return problem("crash", fix, "the program exits with %d", code)
}

// startFailure explains a task that its node could not start.
func (s *service) startFailure(t swarm.Task) Finding {
	text, spec, host := t.Status.Err, orZero(t.Spec.ContainerSpec), s.hostOf(t.NodeID)
	has := func(parts ...string) bool { return containsAny(text, parts...) }
	for _, m := range spec.Mounts {
		if strings.HasSuffix(text, "bind source path does not exist: "+m.Source) {
			fix := run("mkdir -p -- {}", m.Source).on(host).note("If it is to hold data, or is a file, copy that there. Every node that may run the task needs it.")
			return problem("bind-source", fix, "%s does not exist on node %s", m.Source, host)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(spec.Sysctls)) {
		if has("sysctl", "/proc/sys") && has(name, strings.ReplaceAll(name, ".", "/")) {
			return problem("sysctl", s.update("--sysctl-rm {}", name), "sysctl %s cannot be set for a container on node %s", name, host)
		}
	}
	for _, u := range spec.Ulimits {
		if has("ulimit "+u.Name, "RLIMIT_"+strings.ToUpper(u.Name)) {
			return problem("ulimit", s.update("--ulimit-rm {}", u.Name), "node %s cannot give ulimit %s=%d", host, u.Name, u.Hard)
		}
	}
	for _, p := range s.Endpoint.Ports {
		if port := fmt.Sprintf("%d/%s", p.PublishedPort, p.Protocol); has("already in use", "already allocated") && has(" "+port, ":"+port, fmt.Sprintf(":%d ", p.PublishedPort), fmt.Sprintf(":%d:", p.PublishedPort)) {
			return problem("port-taken", s.republish(port).note("Or end what has the port."), "port %s is taken on node %s", port, host)
		}
	}
	switch {
	case has("no space left on device", " is full: free some"):
		return problem("disk", freeDisk(host), "the disk of node %s is full", host)
	case has("exec format error", "one for this platform"):
		return s.wrongPlatform(s.byID[t.NodeID], cmp.Or(between(text, "image is for ", ","), between(text, "only for ", ":"), "another processor"))
	case has("No such image", "pull ", "registry "):
		return s.pullFailure(spec.Image, text, host)
	case has("unable to find user", "unable to find group"):
		return problem("user", s.update("--user {}", "65534:65534").note("That is nobody; numbers need no entry in the image."), "the image does not know the user or a group of %q", spec.User)
	case has("range of CPUs"):
		most := cpus(s.byID[t.NodeID].Description.Resources.NanoCPUs)
		return problem("cpu-limit", s.update("--limit-cpu {}", most), "the limit is %s CPUs, and node %s has %s", cpus(limits(t.Spec).NanoCPUs), host, most)
	case has("logging driver"):
		return problem("log-driver", s.update("--log-driver json-file").note("Or start the collector."), "log driver %s cannot start on node %s", orZero(t.Spec.LogDriver).Name, host)
	case has("custom device", "CDI device"):
		return problem("device", s.update("--constraint-add node.hostname=={}", need("NODE")).note("Name a node that has it."), "node %s lacks a device that the task needs", host)
	case has("exec: ", "exec /") && len(spec.Command) > 0:
		return problem("command", s.update("--entrypoint {}", "").note("That runs the image's own entrypoint."), "the service's entrypoint is missing in the image, or cannot be executed")
	case has("exec: ", "exec /", "no command specified"):
		return problem("command", s.update("--entrypoint {}", need("PROGRAM")), "the command is missing in the image, or cannot be executed")
	}
	return problem("start", s.update("--force").note("It tries again: remove the cause first."), "node %s cannot run the task", host)
}

func (s *service) wrongPlatform(n swarm.Node, have string) Finding {
	p := n.Description.Platform
	want := p.OS + "/" + cmp.Or(map[string]string{"x86_64": "amd64", "aarch64": "arm64"}[p.Architecture], p.Architecture)
	return problem("platform", s.update("--image {}", need("IMAGE")).note("Build it with --platform %s.", want), "the image is for %s, and node %s is %s", have, hostname(n), want)
}

func (s *service) pullFailure(image, text, host string) Finding {
	other, registry := s.update("--image {}", need("IMAGE")), ""
	if name, err := reference.ParseNormalizedNamed(image); err == nil {
		registry = reference.Domain(name)
	}
	switch dir := "/etc/docker/certs.d/" + registry; {
	case containsAny(text, "access denied", "refuses access", "denies access", "limits requests"):
		fix := run("printf %s {} | skein registry login --password-stdin --username {} {}", need("PASSWORD"), need("ACCOUNT"), registry).
			note("Some registries answer the same to a misspelt name.")
		return problem("registry-login", fix, "registry %s wants a valid login for %s", registry, image)
	case strings.Contains(text, "is not trusted"):
		return problem("registry-tls", run("install -D -m 644 {} {}", need("CA_FILE"), dir+"/ca.crt").on(host), "node %s does not trust the certificate of registry %s", host, registry)
	case strings.Contains(text, "speaks plain HTTP"):
		return problem("registry-tls", restart(host).note(`First add "insecure-registry": [%q] to /etc/skein/daemon.json, if that is meant.`, registry), "registry %s has no TLS", registry)
	case containsAny(text, "not found", "No such image"):
		return problem("image-missing", other.note("Or push the image."), "%s is not in its registry", image)
	}
	return problem("registry", other.note("Or bring the registry back: nodes keep trying."), "node %s cannot pull from registry %s", host, registry)
}
