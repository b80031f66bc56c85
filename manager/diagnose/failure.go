package diagnose

import (
	"cmp"
	"context"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/distribution/reference"
	"github.com/moby/moby/api/types/mount"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api"
	"skein/manager/api/printable"
	"skein/manager/api/volume"
	"skein/runtime/packed"
	"skein/runtime/reason"
)

// exitFailure explains a task whose process ran. Its log, in lower case, may choose among fixes, and never becomes part of one.
func (s *service) exitFailure(t api.Task, log string) Finding {
	why, spec, limit := t.Reason.Code, orZero(t.Spec.ContainerSpec), limits(t.Spec)
	code := orZero(t.Status.ContainerStatus).ExitCode
	switch {
	case t.Status.State == swarm.TaskStateComplete:
		return problem("exits", s.update("--restart-condition on-failure").WithNote("Use that for a one-off task. If it is a server, run it in the foreground instead."), "the program exits with code 0, and is restarted each time")
	case why == reason.ProbeNotRun:
		fix := s.update("--health-cmd {}", need("COMMAND")).WithNote("It is run by /bin/sh of the image. Or: --no-healthcheck")
		return problem("health-command", fix, "the command of the health check cannot be run in the image")
	case why == reason.Unhealthy, why == reason.ProbeTimeout:
		h := orZero(spec.Healthcheck)
		fix := s.update("--health-start-period {}", max(time.Minute, 2*h.StartPeriod)).WithNote("That helps a program that starts slowly. Otherwise fix what the probe reports.")
		if why == reason.ProbeTimeout {
			fix = s.update("--health-timeout {}", 4*cmp.Or(h.Timeout, 30*time.Second))
		}
		return problem("unhealthy", fix, "the health check failed, %s after the task was created", printable.Duration(t.Status.Timestamp.Sub(t.CreatedAt)))
	case why == reason.OutOfMemory:
		return s.outOfMemory("out-of-memory", "it", t, t.Reason.Node != "")
	case spec.ReadOnly && strings.Contains(log, "read-only file system"):
		return problem("read-only", s.writableRoot(), "the program tried to write to its read-only root file system, and crashed (exit code %d)", code)
	case limit.Pids > 0 && containsAny(log, "resource temporarily unavailable", "can't fork", "cannot fork"):
		return problem("pids-limit", s.update("--limit-pids {}", 4*limit.Pids), "the program reached its limit of %d processes and threads, and crashed (exit code %d)", limit.Pids, code)
	}
	var fix Fix
	if containsAny(log, "environ", "is not set", "must be set", "not specified", "unbound variable", "parameter not set") {
		fix = s.update("--env-add {}", need("SETTING")).WithNote("Its log suggests a missing environment variable: give it as SETTING, in the form NAME=VALUE.")
	}
	return problem("crash", fix, "the program crashed (exit code %d)", code)
}

// startFailure explains a task that its node could not start. A name that the node sends counts only if the spec has it too.
func (s *service) startFailure(t api.Task) Finding {
	why, spec, host := t.Reason, orZero(t.Spec.ContainerSpec), s.hostOf(t.NodeID)
	switch why.Code {
	case reason.BindSource:
		if f, found := s.dataElsewhere(t, why.Name); found {
			return f
		}
		if slices.ContainsFunc(spec.Mounts, func(m mount.Mount) bool { return why.Node != "" && volume.BoundFolder(m) == why.Name }) {
			fix := run("mkdir -p -- {}", why.Name).On(why.Node).WithNote("Create it on that node only. If it is on a disk that is not mounted, mount that instead.")
			fix = fix.WithNote("If another node has its data, create nothing, and give the service the constraint node.hostname==THAT-NODE.")
			if why.Node != host { // That node may well have the folder.
				return problem("bind-source", fix, "the folder %s, which a volume binds, does not exist on node %s, and is expected on node %s", why.Name, host, why.Node)
			}
			return problem("bind-source", fix, "the folder %s, which a volume binds, does not exist on node %s", why.Name, why.Node)
		}
		if slices.ContainsFunc(spec.Mounts, func(m mount.Mount) bool { return m.Source == why.Name }) {
			fix := run("mkdir -p -- {}", why.Name).On(host).WithNote("If it is to hold data, or is a file, copy that there. Every node that may run the task needs it.")
			return problem("bind-source", fix, "%s does not exist on node %s", why.Name, host)
		}
	case reason.Sysctl:
		for name := range spec.Sysctls {
			if name == why.Name || strings.ReplaceAll(name, ".", "/") == why.Name {
				return problem("sysctl", s.update("--sysctl-rm {}", name), "sysctl %s cannot be set for a container on node %s", name, host)
			}
		}
	case reason.Ulimit:
		for _, u := range spec.Ulimits {
			if u.Name == why.Name {
				return problem("ulimit", s.update("--ulimit-rm {}", u.Name), "node %s cannot give ulimit %s=%d", host, u.Name, u.Hard)
			}
		}
	case reason.PortTaken:
		return problem("port-taken", s.republish(why.Name).WithNote("Or stop the program that uses the port."), "port %s is taken on node %s", why.Name, host)
	case reason.NotListening:
		fix := Fix{}.WithNote("Correct the port's target, or have the server listen on it at 0.0.0.0. A slower server needs a start_period.")
		return problem("target-port", fix, "a new task does not listen on its published or exposed port")
	case reason.WaitsForVolume:
		fix := Fix{}.WithNote("The task starts by itself as soon as it can use the volume.")
		return problem("volume", fix, "its task waits for a volume on node %s", host)
	case reason.DiskFull:
		return problem("disk", freeDisk(host), "the disk of node %s is full", host)
	case reason.CommandPlatform, reason.ImagePlatform:
		return s.wrongPlatform(s.byID[t.NodeID], cmp.Or(why.Name, "another processor"))
	case reason.ImageMissing, reason.RegistryLogin, reason.RegistryCA, reason.RegistryPlain, reason.RegistryTrouble:
		for _, m := range spec.Mounts {
			if m.Source == why.Name && packed.PathOf(m) != "" {
				return s.missingUpload(packed.PathOf(m), host)
			}
		}
		return s.pullFailure(spec.Image, why.Code, host)
	case reason.UnknownUser:
		fix := s.update("--user {}", "65534:65534").WithNote("65534 is the user nobody. A numeric user needs no entry in the image.")
		return problem("user", fix, "the image does not know the user or a group of %q", spec.User)
	case reason.CPULimit:
		most := cpus(s.byID[t.NodeID].Description.Resources.NanoCPUs)
		return problem("cpu-limit", s.update("--limit-cpu {}", most), "the limit is %s CPUs, and node %s has %s", cpus(limits(t.Spec).NanoCPUs), host, most)
	case reason.LogDriver:
		fix := s.update("--log-driver json-file").WithNote("Or start the collector.")
		return problem("log-driver", fix, "log driver %s cannot start on node %s", orZero(t.Spec.LogDriver).Name, host)
	case reason.Device:
		fix := s.update("--constraint-add node.hostname=={}", need("NODE")).WithNote("Name a node that has it.")
		return problem("device", fix, "node %s lacks a device that the task needs", host)
	case reason.CommandNotFound, reason.CommandNotRun, reason.NoCommand:
		if why.Name != "" {
			return missingInterpreter(why.Name)
		}
		const script = "If it is a script that is there, its first line names a missing interpreter, or ends in CRLF."
		if len(spec.Command) > 0 {
			fix := s.update("--entrypoint {}", "").WithNote("That runs the image's own entrypoint. " + script)
			return problem("command", fix, "the service's entrypoint is missing in the image, or cannot be executed")
		}
		return problem("command", s.update("--entrypoint {}", need("PROGRAM")).WithNote(script), "the command is missing in the image, or cannot be executed")
	}
	return problem("start", s.retry().WithNote("Fix the cause first: this command only retries."), "node %s cannot run the task", host)
}

// missingInterpreter explains a script that is there, and whose first line names a program that is not.
func missingInterpreter(name string) Finding {
	if strings.HasSuffix(printable.Line(name), `\r`) { // Managers store what a node reports with its control characters escaped.
		fix := Fix{}.WithNote(`Save it with LF line endings, and deploy again. "*.sh text eol=lf" in .gitattributes keeps git from converting it.`)
		return problem("command", fix, "the entrypoint has Windows line endings (CRLF)")
	}
	fix := Fix{}.WithNote("Install it in the image, or change the script's first line.")
	return problem("command", fix, "the entrypoint is a script for %.100q, which the image lacks", name)
}

// Cause says in a sentence why a task has failed on its node, as Why would if it had no logs.
func Cause(svc swarm.Service, t api.Task, node swarm.Node) string {
	// This runs in the leader's loops, which can ask for nothing more. To a rule that does ask, each list is empty.
	nothing := func(context.Context, string) (io.ReadCloser, error) { return nil, errdefs.ErrNotFound }
	s := &service{cluster: newCluster(context.Background(), nothing), Service: svc}
	s.byID[node.ID] = node

	switch {
	case t.Reason.Code == reason.RouteUnreachable:
		return s.unreachable(t).Cause
	case interrupted(t):
		return s.interruption(t).Cause
	case exited(t):
		return s.exitFailure(t, "").Cause
	}
	return s.startFailure(t).Cause
}

func (s *service) wrongPlatform(n swarm.Node, have string) Finding {
	p := n.Description.Platform
	want := p.OS + "/" + cmp.Or(map[string]string{"x86_64": "amd64", "aarch64": "arm64"}[p.Architecture], p.Architecture)
	return problem("platform", s.update("--image {}", need("IMAGE")).WithNote("Build it with --platform %s.", want), "the image is for %s, and node %s is %s", have, hostname(n), want)
}

// missingUpload explains a task whose node cannot get the image of a large bind. No registry has those.
func (s *service) missingUpload(inProject, host string) Finding {
	fix := run("skein deploy {}", s.Spec.Labels[stackLabel]).WithNote("Run it in the project's folder: it uploads the files again.")
	return problem("image-missing", fix, "node %s lacks the uploaded files of %s, and cannot get them from another node", host, inProject)
}

func (s *service) pullFailure(image string, why reason.Code, host string) Finding {
	other, registry := s.update("--image {}", need("IMAGE")), ""
	if name, err := reference.ParseNormalizedNamed(image); err == nil {
		registry = reference.Domain(name)
	}
	switch dir := "/etc/docker/certs.d/" + registry; why {
	case reason.RegistryLogin:
		fix := run("printf %s {} | skein registry login --password-stdin --username {} {}", need("PASSWORD"), need("ACCOUNT"), registry).
			WithNote("Some registries answer the same to a misspelt name.")
		return problem("registry-login", fix, "registry %s needs a valid login for %s", registry, image)
	case reason.RegistryCA:
		return problem("registry-tls", run("install -D -m 644 {} {}", need("CA_FILE"), dir+"/ca.crt").On(host), "node %s does not trust the certificate of registry %s", host, registry)
	case reason.RegistryPlain:
		return problem("registry-tls", restart(host).WithNote(`First add "insecure-registry": [%q] to /etc/skein/daemon.json, if that is meant.`, registry), "registry %s has no TLS", registry)
	case reason.ImageMissing:
		return problem("image-missing", other.WithNote("Or push the image."), "%s is not in its registry", image)
	}
	return problem("registry", other.WithNote("Or bring the registry back: nodes keep trying."), "node %s cannot pull from registry %s", host, registry)
}
