package migrate

import (
	"strings"

	"github.com/moby/moby/api/types/swarm"
)

const healthFields = `Healthcheck.Test=healthcheck.test Healthcheck.Interval=healthcheck.interval:time Healthcheck.Timeout=healthcheck.timeout:time
	Healthcheck.StartPeriod=healthcheck.start_period:time Healthcheck.StartInterval=healthcheck.start_interval:time Healthcheck.Retries=healthcheck.retries`

const containerSpecFields = healthFields + ` Image=image Command=entrypoint Args=command Hostname=hostname Env=environment Dir=working_dir User=user Groups=group_add
	Init=init TTY=tty OpenStdin=stdin_open ReadOnly=read_only Sysctls=sysctls StopSignal=stop_signal StopGracePeriod=stop_grace_period:time OomScoreAdj=oom_score_adj
	CapabilityAdd=cap_add CapabilityDrop=cap_drop DNSConfig.Nameservers=dns DNSConfig.Search=dns_search DNSConfig.Options=dns_opt`

const taskFields = `Resources.Limits.NanoCPUs=deploy.resources.limits.cpus:cpus Resources.Limits.MemoryBytes=deploy.resources.limits.memory:text
	Resources.Limits.Pids=deploy.resources.limits.pids Resources.Reservations.NanoCPUs=deploy.resources.reservations.cpus:cpus
	Resources.Reservations.MemoryBytes=deploy.resources.reservations.memory:text RestartPolicy.Condition=deploy.restart_policy.condition
	RestartPolicy.Delay=deploy.restart_policy.delay:time RestartPolicy.MaxAttempts=deploy.restart_policy.max_attempts RestartPolicy.Window=deploy.restart_policy.window:time
	Placement.Constraints=deploy.placement.constraints Placement.MaxReplicas=deploy.placement.max_replicas_per_node LogDriver.Name=logging.driver LogDriver.Options=logging.options`

const usualOfServices = `Name TaskTemplate.ForceUpdate TaskTemplate.Runtime=container TaskTemplate.Placement.Platforms TaskTemplate.ContainerSpec.Isolation=default EndpointSpec.Mode=vip`

// convertService adds a service of Swarm to the file.
func (s *stack) convertService(src *inventory, service swarm.Service) {
	name, spec, to := s.key(service.Spec.Name), objectOf(service.Spec), object{}
	task := asObject(spec["TaskTemplate"])
	container := asObject(task["ContainerSpec"])
	if container == nil {
		s.note(name, "it is left out: it runs no container")
		return
	}
	s.services = append(s.services, service)
	container.move(to, containerSpecFields)
	task.move(to, taskFields)
	to.put("labels", ownLabels(container.take("Labels")))
	to.put("deploy.labels", ownLabels(spec.take("Labels")))
	putUlimits(to, container.take("Ulimits"))
	if container.take("Privileges.NoNewPrivileges") == true {
		to.add("security_opt", "no-new-privileges")
	}
	for _, line := range asList(container.take("Hosts")) {
		address, names, _ := strings.Cut(asText(line), " ")
		for _, host := range strings.Fields(names) {
			to.add("extra_hosts", host+"="+address)
		}
	}
	for _, m := range asList(container.take("Mounts")) {
		s.mount(name, service.ID, to, asObject(m), "")
	}
	for _, n := range asList(task.take("Networks")) {
		s.attach(name, to, src.network(asText(asObject(n)["Target"])), asList(asObject(n)["Aliases"]))
	}
	for _, p := range asList(task.take("Placement.Preferences")) {
		preferences := asList(to.take("deploy.placement.preferences"))
		to.put("deploy.placement.preferences", append(preferences, map[string]any{"spread": asObject(p).take("Spread.SpreadDescriptor")}))
	}
	if p := service.Spec.TaskTemplate.Placement; p != nil && len(p.Constraints) > 0 {
		s.note(name, "check that a node of the new cluster meets its constraints: %s", strings.Join(p.Constraints, ", "))
	}
	s.convertFiles(src, to, container)
	convertDeploy(spec, to)
	s.noteRest(name, spec.rest("", usualOfServices))
	s.addService(name, to)
}

func convertDeploy(spec, to object) {
	for mode, settings := range asObject(spec.take("Mode")) {
		if name := map[string]string{"Global": "global", "ReplicatedJob": "replicated-job", "GlobalJob": "global-job"}[mode]; name != "" {
			to.put("deploy.mode", name)
		}
		for _, count := range []string{"Replicas", "TotalCompletions"} {
			if n, ok := asObject(settings)[count]; ok {
				to.force("deploy.replicas", n)
			}
		}
	}
	for from, path := range map[string]string{"UpdateConfig": "deploy.update_config", "RollbackConfig": "deploy.rollback_config"} {
		if update := asObject(spec[from]); update != nil {
			out := object{"parallelism": update.take("Parallelism")} // 0 means all
			if ratio := update.take("MaxFailureRatio"); !isEmpty(ratio) {
				out["max_failure_ratio"] = ratio
			}
			update.move(out, "Delay=delay:time Monitor=monitor:time FailureAction=failure_action Order=order")
			to.put(path, map[string]any(out))
		}
	}
	for _, p := range asList(spec.take("EndpointSpec.Ports")) {
		port := object{}
		asObject(p).move(port, "Name=name TargetPort=target PublishedPort=published Protocol=protocol PublishMode=mode")
		to.add("ports", map[string]any(port))
	}
	if asObject(spec["EndpointSpec"])["Mode"] == "dnsrr" {
		spec.move(to, "EndpointSpec.Mode=deploy.endpoint_mode")
	}
}

// convertFiles keeps secrets out of the directory: they go from cluster to cluster. Configs become files.
func (s *stack) convertFiles(src *inventory, to, container object) {
	reference := func(key string, from object) map[string]any {
		r := object{"source": key}
		from.move(r, "File.Name=target File.UID=uid File.GID=gid File.Mode=mode")
		return r
	}
	for _, r := range asList(container.take("Secrets")) {
		name := asText(asObject(r)["SecretName"])
		s.secrets[name] = asText(asObject(r)["SecretID"])
		s.declare("secrets", name, object{"external": true})
		to.add("secrets", reference(name, asObject(r)))
	}
	for _, r := range asList(container.take("Configs")) {
		config := src.configs[asText(asObject(r)["ConfigID"])]
		key := s.key(config.Name)
		entry := object{"file": "configs/" + key}
		if config.Templating != nil {
			entry.put("template_driver", config.Templating.Name)
		}
		s.files["configs/"+key] = config.Data
		s.declare("configs", key, entry)
		to.add("configs", reference(key, asObject(r)))
	}
}
