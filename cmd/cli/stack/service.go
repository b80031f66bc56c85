package stack

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/cli/cli/compose/convert"
	"github.com/docker/cli/opts"
	"github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/runflags"
)

// readerLabel marks the services that the reader "compose" made.
const readerLabel = project.LabelReader

// converter makes the spec of one service.
type converter struct {
	types.ServiceConfig
	stack   *Stack
	project *types.Project
	flags   []string // options of docker run, for what a spec has no field for
}

func (c *converter) ignore(advice string, path ...string) {
	c.stack.ignore(advice, append([]string{"services", c.Name}, path...)...)
}

func (c *converter) refuse(why string, path ...string) {
	c.stack.refuse(why, append([]string{"services", c.Name}, path...)...)
}

func (c *converter) spec() *swarm.ServiceSpec {
	c.Deploy = cmp.Or(c.Deploy, &types.DeployConfig{})
	c.Image = builtName(c.project, c.ServiceConfig)
	spec := &swarm.ServiceSpec{
		Annotations: swarm.Annotations{Name: c.stack.Name + "_" + c.Name, Labels: c.stack.labels(c.Deploy.Labels)},
		TaskTemplate: swarm.TaskSpec{
			ContainerSpec: c.container(), Resources: c.resources(), RestartPolicy: c.restartPolicy(), Placement: c.placement(), Networks: c.networks(),
		},
		Mode: c.mode(), UpdateConfig: updateConfig(c.Deploy.UpdateConfig), RollbackConfig: updateConfig(c.Deploy.RollbackConfig),
		EndpointSpec: &swarm.EndpointSpec{Mode: swarm.ResolutionMode(strings.ToLower(c.Deploy.EndpointMode))},
	}
	spec.Labels[convert.LabelImage], spec.Labels[readerLabel] = c.Image, readerCompose
	if l := c.Logging; l != nil {
		spec.TaskTemplate.LogDriver = &swarm.Driver{Name: l.Driver, Options: l.Options}
	}
	if c.addRunFlags(); len(c.flags) > 0 { // the user's own come last, and win
		spec.TaskTemplate.ContainerSpec.Labels[runflags.Label] = strings.TrimSpace(strings.Join(c.flags, " ") + " " + c.Labels[runflags.Label])
	}
	c.addPorts(spec)
	c.addSettings(spec)
	if u := orZero(c.Deploy.UpdateConfig); u.Parallelism == nil && u.Delay == 0 && orZero(spec.UpdateConfig).Order != swarm.UpdateOrderStopFirst {
		c.stack.unpaced = append(c.stack.unpaced, c.Name)
	}
	if orZero(c.Deploy.UpdateConfig).Order == "" && orZero(spec.UpdateConfig).Order == swarm.UpdateOrderStartFirst {
		c.stack.unordered = append(c.stack.unordered, c.Name)
	}
	c.noteWrittenConfigs()
	c.addDependencies()
	c.addBuild()
	c.addPullPolicy(spec.TaskTemplate.ContainerSpec)
	return spec
}

func (c *converter) container() *swarm.ContainerSpec {
	cs := &swarm.ContainerSpec{
		Image: c.Image, Labels: c.stack.labels(c.Labels), Command: c.Entrypoint, Args: c.Command, Hostname: c.Hostname, Dir: c.WorkingDir,
		User: c.User, Groups: c.GroupAdd, Init: c.Init, TTY: c.Tty, OpenStdin: c.StdinOpen, ReadOnly: c.ReadOnly, Sysctls: c.Sysctls,
		StopSignal: c.StopSignal, StopGracePeriod: (*time.Duration)(c.StopGracePeriod), OomScoreAdj: c.OomScoreAdj, Isolation: container.Isolation(c.Isolation),
		Privileges: c.privileges(), Mounts: c.mounts(), Healthcheck: healthcheck(c.HealthCheck), DNSConfig: c.dns(),
	}
	if c.Entrypoint != nil && len(c.Entrypoint) == 0 { // in a spec an empty one means the image's
		if cs.Command, cs.Args = c.Command, nil; len(c.Command) == 0 {
			c.ignore("an empty entrypoint needs a command", "entrypoint")
		}
	}
	cs.CapabilityAdd, cs.CapabilityDrop = opts.EffectiveCapAddCapDrop(c.CapAdd, c.CapDrop)
	for name, value := range c.Environment {
		if value != nil {
			name += "=" + *value
		}
		cs.Env = append(cs.Env, name)
	}
	slices.Sort(cs.Env)
	for host, addresses := range sorted(c.ExtraHosts) {
		for _, a := range addresses {
			cs.Hosts = append(cs.Hosts, a+" "+host)
		}
	}
	for name, u := range sorted(c.Ulimits) {
		cs.Ulimits = append(cs.Ulimits, &container.Ulimit{Name: name, Soft: int64(cmp.Or(u.Single, u.Soft)), Hard: int64(cmp.Or(u.Single, u.Hard))})
	}
	for _, r := range c.Secrets {
		if r.Target == "/run/secrets/"+r.Source { // the default, which compose-go spells out
			r.Target = ""
		}
		attachSecret(cs, c.project.Secrets[r.Source].Name, types.FileReferenceConfig(r))
	}
	for _, r := range c.Configs {
		attachConfig(cs, c.project.Configs[r.Source].Name, types.FileReferenceConfig(r))
	}
	return cs
}

func healthcheck(h *types.HealthCheckConfig) *container.HealthConfig {
	switch {
	case h == nil:
		return nil
	case h.Disable:
		return &container.HealthConfig{Test: []string{"NONE"}}
	}
	return &container.HealthConfig{
		Test: h.Test, Retries: int(orZero(h.Retries)), Interval: time.Duration(orZero(h.Interval)), Timeout: time.Duration(orZero(h.Timeout)),
		StartPeriod: time.Duration(orZero(h.StartPeriod)), StartInterval: time.Duration(orZero(h.StartInterval)),
	}
}

// privileges uses the spec's own fields where it can: they need narrower grants than options of docker run, or none.
func (c *converter) privileges() *swarm.Privileges {
	p := &swarm.Privileges{}
	if s := c.CredentialSpec; s != nil {
		p.CredentialSpec = &swarm.CredentialSpec{Config: s.Config, File: s.File, Registry: s.Registry}
	}
	for _, option := range c.SecurityOpt {
		if !strings.Contains(option, "=") {
			option = strings.Replace(option, ":", "=", 1)
		}
		switch file, seccomp := strings.CutPrefix(option, "seccomp="); {
		case option == "no-new-privileges", option == "no-new-privileges=true":
			p.NoNewPrivileges = true
		case option == "apparmor=unconfined":
			p.AppArmor = &swarm.AppArmorOpts{Mode: swarm.AppArmorModeDisabled}
		case option == "label=disable":
			p.SELinuxContext = &swarm.SELinuxContext{Disable: true}
		case option == "seccomp=unconfined":
			p.Seccomp = &swarm.SeccompOpts{Mode: swarm.SeccompModeUnconfined}
		case seccomp && file != "builtin" && file != "":
			profile, err := readData(c.project.RelativePath(file))
			if err != nil {
				c.refuse(err.Error(), "security_opt")
			}
			p.Seccomp = &swarm.SeccompOpts{Mode: swarm.SeccompModeCustom, Profile: profile}
		default:
			c.flag("security_opt", "security-opt", option)
		}
	}
	return p
}
