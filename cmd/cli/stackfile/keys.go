package stackfile

import "strings"

// ignored are the keys of a service that Docker's loader takes and leaves out of the spec, with what to do instead.
var ignored = map[string]string{
	"build":          "build the image first, with \"skein build\" or \"docker compose build\"",
	"cgroup_parent":  byLabel("--cgroup-parent"),
	"cgroupns_mode":  byLabel("--cgroupns"),
	"container_name": "containers are named after their tasks; other services use the service's name or an alias",
	"depends_on":     "services start at once, and tasks that fail are started again",
	"devices":        byLabel("--device"),
	"domainname":     byLabel("--domainname"),
	"external_links": "put the services on one external network",
	"ipc":            byLabel("--ipc"),
	"links":          "services on one network find each other by name or alias",
	"mac_address":    "each task gets its own address",
	"network_mode":   "list an external network named host or none under networks",
	"pid":            byLabel("--pid"),
	"privileged":     byLabel("--privileged"),
	"security_opt":   byLabel("--security-opt"),
	"shm_size":       byLabel("--shm-size"),
	"tmpfs":          "list a mount with \"type: tmpfs\" under volumes",
	"userns_mode":    byLabel("--userns"),
}

func byLabel(flag string) string { return "put " + flag + " into the label skein.run" }

// Ignored lists the keys of the file that compose up honours and a stack does not.
func (f File) Ignored() (notes []Note) {
	add := func(advice string, path ...string) { notes = append(notes, At([]File{f}, "ignored: "+advice, path...)) }
	for name, service := range members(members(f.root)["services"]) {
		keys := members(service)
		for key := range keys {
			if advice, ok := ignored[key]; ok {
				add(advice, "services", name, key)
			}
		}
		for network, settings := range members(keys["networks"]) {
			for key := range members(settings) {
				if key == "ipv4_address" || key == "ipv6_address" {
					add("each task gets its own address; use the service's name", "services", name, "networks", network, key)
				}
			}
		}
	}
	return notes
}

// sources are the keys of a service that the fields of a spec come from.
var sources = []struct{ field, key string }{
	{"TaskTemplate.ContainerSpec.Image", "image"},
	{"TaskTemplate.ContainerSpec.Labels", "labels"},
	{"TaskTemplate.ContainerSpec.Env", "environment"},
	{"TaskTemplate.ContainerSpec.Mounts", "volumes"},
	{"TaskTemplate.ContainerSpec.Healthcheck", "healthcheck"},
	{"TaskTemplate.ContainerSpec.Hostname", "hostname"},
	{"TaskTemplate.ContainerSpec.Hosts", "extra_hosts"},
	{"TaskTemplate.ContainerSpec.Isolation", "isolation"},
	{"TaskTemplate.ContainerSpec.Sysctls", "sysctls"},
	{"TaskTemplate.ContainerSpec.Ulimits", "ulimits"},
	{"TaskTemplate.ContainerSpec.CapabilityAdd", "cap_add"},
	{"TaskTemplate.ContainerSpec.CapabilityDrop", "cap_drop"},
	{"TaskTemplate.ContainerSpec.StopSignal", "stop_signal"},
	{"TaskTemplate.ContainerSpec.Privileges.CredentialSpec", "credential_spec"},
	{"TaskTemplate.LogDriver", "logging"},
	{"TaskTemplate.Networks", "networks"},
	{"TaskTemplate.Placement", "deploy.placement"},
	{"TaskTemplate.Resources", "deploy.resources"},
	{"TaskTemplate.RestartPolicy", "deploy.restart_policy"},
	{"EndpointSpec.Ports", "ports"},
	{"EndpointSpec.Mode", "deploy.endpoint_mode"},
	{"UpdateConfig", "deploy.update_config"},
	{"RollbackConfig", "deploy.rollback_config"},
	{"Labels", "deploy.labels"},
}

// Refusal places an error about a service's spec at the key that the refused field comes from, or else at the service.
func Refusal(files []File, service string, err error) Note {
	text, path := strings.TrimPrefix(err.Error(), "invalid service spec: "), []string{"services", service}
	for _, s := range sources {
		if strings.HasPrefix(text, s.field) {
			path = append(path, strings.Split(s.key, ".")...)
			break
		}
	}
	return At(files, text, path...)
}
