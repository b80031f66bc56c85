package stack

import (
	"slices"
	"strings"
)

const (
	ownAddress   = "each task gets its own address; use the service's name"
	forWindows   = "it is for Windows; use cpus"
	noHooks      = "tasks have no hooks; use the entrypoint, or a service with \"x-skein: {hook: before}\""
	unprivileged = "the steps of a build get no privileges"
	inDockerfile = "set it in the Dockerfile, at RUN --mount=type=secret"
	noOrder      = "a task's networks have no order, and its default route is its node"
)

// ignored are the keys of a service that no stack honours, with what to do instead. Where it depends on the value, the converter says so.
var ignored = map[string]string{
	"attach":             "a deploy shows no logs; use \"skein service logs\"",
	"container_name":     "containers are named after their tasks",
	"cpu_count":          forWindows,
	"cpu_percent":        forWindows,
	"develop":            "it is for \"docker compose watch\"",
	"external_links":     "put the services on one external network",
	"mac_address":        ownAddress,
	"models":             "run the model's server as a service",
	"post_start":         noHooks,
	"pre_start":          noHooks,
	"pre_stop":           noHooks,
	"provider":           "the service is left out: providers are plugins of docker compose",
	"pull_refresh_after": "use --resolve-image",
	"umask":              "set it in the entrypoint",
	"use_api_socket":     "mount /var/run/docker.sock under volumes",

	"deploy.resources.reservations.devices.options": "devices come from CDI, which has no options",
	"build.entitlements":                            unprivileged,
	"build.isolation":                               "it is for Windows",
	"build.privileged":                              unprivileged,
	"build.secrets.gid":                             inDockerfile,
	"build.secrets.mode":                            inDockerfile,
	"build.secrets.uid":                             inDockerfile,
	"depends_on.*.restart":                          "a service keeps its address when it is updated, and those that depend on it run on",
	"gpus.options":                                  "devices come from CDI, which has no options",
	"networks.*.gw_priority":                        noOrder,
	"networks.*.interface_name":                     "the node names a task's interfaces",
	"networks.*.ipv4_address":                       ownAddress,
	"networks.*.ipv6_address":                       ownAddress,
	"networks.*.link_local_ips":                     ownAddress,
	"networks.*.mac_address":                        ownAddress,
	"networks.*.priority":                           noOrder,
	"networks.*.use_service_name_alias":             "a service has its name on each of its networks",
	"ports.app_protocol":                            "published ports carry any protocol",
	"volumes.bind.selinux":                          "containers get no SELinux label",
}

// harmlessNames has the keys of ignored that need no action, as a plan names them.
var harmlessNames = map[string]string{
	"attach":               "attach",
	"build.isolation":      "build.isolation",
	"container_name":       "container_name",
	"depends_on.*.restart": "depends_on.restart",
	"develop":              "develop",
	"ports.app_protocol":   "app_protocol",
	"volumes.bind.selinux": ":z and :Z",
}

type ignoredKey struct {
	path         []string
	advice       string
	harmlessName string // empty if the key may need action
}

func (s *Stack) ignoreKey(k ignoredKey) {
	if len(k.path) == 3 && k.path[0] == "services" && k.path[2] == "pre_start" {
		s.dropKey(k.path[1], "pre_start", "would not get the files that those containers prepare", `Make each a service with "x-skein: {hook: before}"`)
	}

	if k.harmlessName != "" {
		s.ignoreHarmless(k.harmlessName, k.advice, k.path...)
	} else {
		s.ignore(k.advice, k.path...)
	}
}

// findKeys lists where the services of a file have keys of the table.
func findKeys(tree map[string]any, table map[string]string) (found []ignoredKey) {
	for pattern, advice := range table {
		for _, path := range match(tree, strings.Split("services.*."+pattern, "."), nil) {
			found = append(found, ignoredKey{path: path, advice: advice, harmlessName: harmlessNames[pattern]})
		}
	}
	return found
}

// ignoredJobs lists the entries of a file's section "jobs".
func ignoredJobs(tree map[string]any) (found []ignoredKey) {
	for _, path := range match(tree, []string{"jobs", "*"}, nil) {
		found = append(found, ignoredKey{path: path, advice: `the job is left out; make it a service with "x-skein: {cron: ...}" or "deploy: {mode: replicated-job}"`})
	}
	return found
}

// dropIgnoredContainers removes jobs and pre_start hooks. compose-go would read the env files and label files of a hook, even for a Text,
// which must not open any file of this machine.
func dropIgnoredContainers(tree map[string]any) {
	delete(tree, "jobs")
	for _, service := range object(tree["services"]) {
		delete(object(service), "pre_start")
	}
}

// match returns the paths that fit a pattern. It looks through lists; * is any key.
func match(value any, pattern, path []string) (paths [][]string) {
	if len(pattern) == 0 {
		return [][]string{path}
	}
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			paths = append(paths, match(item, pattern, path)...)
		}
	case map[string]any:
		for key, member := range value {
			if pattern[0] == key || pattern[0] == "*" {
				paths = append(paths, match(member, pattern[1:], append(slices.Clip(path), key))...)
			}
		}
	}
	return paths
}
