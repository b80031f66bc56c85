package migrate

import (
	"fmt"
	"maps"
	"path"
	"reflect"
	"slices"
	"strings"
)

const configFields = healthFields + ` Image=image Entrypoint=entrypoint Cmd=command Env=environment WorkingDir=working_dir User=user Tty=tty OpenStdin=stdin_open
	StopSignal=stop_signal Hostname=hostname Domainname=domainname`

const hostConfigFields = `Init=init ReadonlyRootfs=read_only Privileged=privileged CapAdd=cap_add CapDrop=cap_drop Dns=dns DnsSearch=dns_search DnsOptions=dns_opt
	ExtraHosts=extra_hosts GroupAdd=group_add Sysctls=sysctls SecurityOpt=security_opt OomScoreAdj=oom_score_adj NanoCpus=cpus:cpus CpuShares=cpu_shares CpusetCpus=cpuset
	Memory=mem_limit MemoryReservation=mem_reservation PidsLimit=pids_limit LogConfig.Type=logging.driver LogConfig.Config=logging.options`

const usualOfContainers = `Config.AttachStdout Config.AttachStderr Config.ExposedPorts Config.Volumes Config.ArgsEscaped Config.MacAddress HostConfig.Binds HostConfig.Mounts
	HostConfig.NetworkMode HostConfig.MaskedPaths HostConfig.ReadonlyPaths HostConfig.ConsoleSize HostConfig.CgroupnsMode HostConfig.IpcMode=private HostConfig.IpcMode=shareable
	HostConfig.Runtime=runc HostConfig.ShmSize=67108864 HostConfig.MemorySwap HostConfig.Links`

// convertContainer adds a container of Compose to the file. image is the configuration of its image.
func (s *stack) convertContainer(src *inventory, c, image object) {
	config, host, to, id := asObject(c["Config"]), asObject(c["HostConfig"]), object{}, asText(c["Id"])
	name := asText(asObject(config["Labels"])[labelService])
	if asObject(c["State"])["Running"] == true {
		s.containers = append(s.containers, id)
	}
	if first := asObject(asObject(s.file["services"])[name]); first != nil {
		n, _ := first.take("deploy.replicas").(int64)
		first.put("deploy.replicas", max(n, 1)+1)
		return
	}
	withoutImage(config, image, id)
	to.put("labels", ownLabels(config.take("Labels")))
	config.move(to, configFields)
	host.move(to, hostConfigFields)
	putUlimits(to, host.take("Ulimits"))
	if seconds := config.take("StopTimeout"); seconds != nil {
		to.put("stop_grace_period", fmt.Sprint(seconds, "s"))
	}
	if host["ShmSize"] != int64(64<<20) {
		host.move(to, "ShmSize=shm_size")
	}
	if policy := asText(host.take("RestartPolicy.Name")); policy == "on-failure" || asObject(c["State"])["Running"] != true {
		to.put("restart", map[bool]string{true: policy, false: "no"}[policy == "on-failure"])
	}
	tmpfs := asObject(host.take("Tmpfs"))
	for _, target := range slices.Sorted(maps.Keys(tmpfs)) {
		to.add("tmpfs", strings.TrimSuffix(target+":"+asText(tmpfs[target]), ":"))
	}
	convertPorts(asObject(host.take("PortBindings")), to)
	s.convertMounts(src, name, to, asList(c["Mounts"]))
	networks := asObject(asObject(c["NetworkSettings"])["Networks"])
	for _, key := range slices.Sorted(maps.Keys(networks)) {
		aliases := slices.DeleteFunc(asList(asObject(networks[key])["Aliases"]), func(a any) bool { return strings.HasPrefix(id, asText(a)) })
		s.attach(name, to, src.network(key), aliases)
	}
	if len(networks) == 0 {
		s.note(name, "its network mode %v is left out", host["NetworkMode"])
	}
	s.noteRest(name, object{"Config": c["Config"], "HostConfig": c["HostConfig"]}.rest("", usualOfContainers))
	s.addService(name, to)
}

// withoutImage takes out what the container has from its image, so that a later version of that brings its own.
func withoutImage(config, image object, id string) {
	config["Env"] = slices.DeleteFunc(asList(config["Env"]), func(v any) bool { return slices.Contains(asList(image["Env"]), v) })
	maps.DeleteFunc(asObject(config["Labels"]), func(key string, v any) bool { return asObject(image["Labels"])[key] == v })
	same := func(key string) bool {
		return reflect.DeepEqual(config[key], image[key]) || isEmpty(config[key]) && isEmpty(image[key])
	}
	inherited := []string{"WorkingDir", "User", "StopSignal", "Healthcheck"}
	if same("Entrypoint") { // another one drops the image's command
		inherited = append(inherited, "Entrypoint", "Cmd")
	}
	for _, key := range inherited {
		if same(key) {
			delete(config, key)
		}
	}
	if strings.HasPrefix(id, asText(config["Hostname"])) {
		delete(config, "Hostname")
	}
}

func convertPorts(bindings, to object) {
	for _, key := range slices.Sorted(maps.Keys(bindings)) {
		for _, b := range asList(bindings[key]) {
			address := asText(asObject(b)["HostIp"])
			if strings.Contains(address, ":") {
				address = "[" + address + "]"
			}
			to.add("ports", strings.TrimLeft(address+":"+asText(asObject(b)["HostPort"])+":"+key, ":"))
		}
	}
}

// convertMounts gives an anonymous volume a name: Compose has kept it from container to container, and a task would not.
func (s *stack) convertMounts(src *inventory, service string, to object, mounts []any) {
	slices.SortFunc(mounts, func(a, b any) int {
		return strings.Compare(asText(asObject(a)["Destination"]), asText(asObject(b)["Destination"]))
	})
	for _, m := range mounts {
		from, name := asObject(m), ""
		out := object{"Type": from["Type"], "Target": from["Destination"], "ReadOnly": from["RW"] == false && from["Type"] != "tmpfs", "Source": from["Source"]}
		if v, ok := src.volumes[asText(from["Name"])]; ok && from["Type"] == "volume" {
			out["Source"] = v.Name
			out.put("VolumeOptions.DriverConfig", map[string]any(objectOf(map[string]any{"Name": v.Driver, "Options": v.Options})))
			if len(v.Name) == 64 && strings.Trim(v.Name, "0123456789abcdef") == "" {
				name = s.name + "_" + service + strings.ReplaceAll(path.Clean(asText(from["Destination"])), "/", "-")
			}
		}
		s.mount(service, "", to, out, name)
	}
}
