package stack

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/cli/cli/compose/convert"
	"github.com/docker/cli/cli/compose/loader"
	"github.com/docker/cli/cli/compose/schema"
	docker "github.com/docker/cli/cli/compose/types"

	"skein/cmd/cli/stackfile"
)

// composeOnly are the keys of a service that Docker's loader takes and drops, and that the reader "compose" honours.
var composeOnly = []string{
	"build", "cgroup_parent", "depends_on", "devices", "domainname", "expose", "ipc", "links", "network_mode", "pid", "privileged", "security_opt", "shm_size", "tmpfs", "userns_mode",
}

const useCompose = "the files are read as by docker stack deploy; --reader compose honours it"

// loadDocker with dotEnv stands in for the reader "compose", so it also has numbers and dates as they were typed.
func (s *Source) loadDocker(dotEnv, raw bool) (*docker.Config, []docker.ConfigFile, error) {
	env, err := s.environment(dotEnv)
	if err != nil {
		return nil, nil, err
	}
	details := docker.ConfigDetails{WorkingDir: s.dir, Environment: env}
	for _, f := range s.files {
		tree, err := loader.ParseYAML(f.Text)
		if err != nil {
			return nil, nil, fmt.Errorf("%s: %w", f.Name, err)
		}
		if dotEnv {
			writeScalars(tree, s.findScalars([]stackfile.File{f}, env, tree))
		}
		details.ConfigFiles = append(details.ConfigFiles, docker.ConfigFile{Filename: f.Name, Config: object(datesAsText(tree))})
	}
	details.Version = schema.Version(details.ConfigFiles[0].Config)
	config, err := loader.Load(details, func(o *loader.Options) {
		o.SkipInterpolation = raw
		o.Interpolate.Substitute = stackfile.LimitExpansion(o.Interpolate.Substitute)
	})
	if forbidden, ok := errors.AsType[*loader.ForbiddenPropertiesError](err); ok {
		err = fmt.Errorf("the keys %s need --reader compose", slices.Sorted(maps.Keys(forbidden.Properties)))
	}
	return config, details.ConfigFiles, stackfile.Locate(s.files, err)
}

// datesAsText replaces unquoted dates, which the validator of Docker's loader refuses, with the text that released versions deploy for them.
func datesAsText(value any) any {
	switch value := value.(type) {
	case time.Time:
		return value.String()
	case []any:
		for i, item := range value {
			value[i] = datesAsText(item)
		}
	case map[string]any:
		for key, member := range value {
			value[key] = datesAsText(member)
		}
	}
	return value
}

// ReadDocker makes the stack that docker stack deploy makes of the files.
func (s *Source) ReadDocker(name string) (*Stack, error) {
	config, files, err := s.loadDocker(false, false)
	if err != nil {
		return nil, err
	}
	stack, table := s.newStack(name), maps.Clone(ignored)
	table["cgroupns_mode"] = "the Compose specification calls it cgroup"
	for _, key := range composeOnly {
		table[key] = useCompose
	}
	for _, f := range files {
		for _, pattern := range [][]string{{extension}, {"services", "*", extension}, {"volumes", "*", extension}} {
			for _, path := range match(f.Config, pattern, nil) {
				stack.refuse(useCompose, path...) // without it a hook would run for ever
			}
		}
		for _, k := range append(findKeys(f.Config, table), strayExtensions(f.Config)...) {
			stack.ignoreKey(k)
		}
	}
	for _, service := range config.Services {
		stack.addDockerService(config, service)
	}
	s.addDockerAddresses(stack, files)
	for key, secret := range config.Secrets {
		stack.addData(stack.Secrets, "secrets", key, stack.dockerData(key, docker.FileObjectConfig(secret)))
	}
	for key, c := range config.Configs {
		stack.addData(stack.Configs, "configs", key, stack.dockerData(key, docker.FileObjectConfig(c)))
	}
	return stack, nil
}

func (s *Stack) addDockerService(config *docker.Config, service docker.ServiceConfig) {
	ns := convert.NewNamespace(s.Name)
	spec, err := convert.Service(ns, service, config.Networks, config.Volumes, nil, nil)
	if err != nil {
		s.refuse(err.Error(), "services", service.Name)
		return
	}
	s.Services[service.Name] = &spec
	if len(service.EnvFile) > 0 {
		s.dockerEnvFiles[service.Name] = service.EnvFile
	}
	s.noteSharedNetwork(service.Name, service.NetworkMode)
	if service.Restart == types.RestartPolicyNo && service.Deploy.RestartPolicy == nil {
		s.ignore(useCompose, "services", service.Name, "restart")
	}
	for _, r := range service.Secrets {
		declared, ok := config.Secrets[r.Source]
		if !ok {
			s.refuse(fmt.Sprintf("undefined secret %q", r.Source), "services", service.Name, "secrets")
		}
		attachSecret(spec.TaskTemplate.ContainerSpec, cmp.Or(declared.Name, ns.Scope(r.Source)), dockerReference(docker.FileReferenceConfig(r)))
	}
	for _, r := range service.Configs {
		declared, ok := config.Configs[r.Source]
		if !ok {
			s.refuse(fmt.Sprintf("undefined config %q", r.Source), "services", service.Name, "configs")
		}
		attachConfig(spec.TaskTemplate.ContainerSpec, cmp.Or(declared.Name, ns.Scope(r.Source)), dockerReference(docker.FileReferenceConfig(r)))
	}
	if len(service.Networks) == 0 {
		service.Networks = map[string]*docker.ServiceNetworkConfig{"default": nil}
	}
	for key := range service.Networks {
		own, external := convert.Networks(ns, config.Networks, map[string]struct{}{key: {}})
		name := cmp.Or(config.Networks[key].Name, ns.Scope(key))
		s.Networks[key] = Network{name, len(external) > 0, own[name]}
	}
}

func (s *Stack) dockerData(key string, o docker.FileObjectConfig) types.FileObjectConfig {
	return types.FileObjectConfig{
		Name: cmp.Or(o.Name, s.Name+"_"+key), File: o.File, External: types.External(o.External.External), Labels: types.Labels(o.Labels),
		Driver: o.Driver, DriverOpts: o.DriverOpts, TemplateDriver: o.TemplateDriver,
	}
}

func dockerReference(r docker.FileReferenceConfig) types.FileReferenceConfig {
	to := types.FileReferenceConfig{Source: r.Source, Target: r.Target, UID: r.UID, GID: r.GID}
	if r.Mode != nil {
		to.Mode = new(types.FileMode(*r.Mode))
	}
	return to
}

// differences lists the commands and variables that docker stack deploy would give other values: the files may have been written for it.
func (s *Source) differences(stack *Stack) (notes []stackfile.Note) {
	config, _, err := s.loadDocker(true, false)
	if err != nil {
		return nil
	}
	for _, service := range config.Services {
		spec := stack.Services[service.Name]
		if spec == nil {
			continue
		}
		add := func(key, what string) {
			notes = append(notes, stackfile.At(s.files, what+" than with docker stack deploy; --reader docker reads it that way", "services", service.Name, key))
		}
		c := spec.TaskTemplate.ContainerSpec
		if !slices.Equal(slices.Concat(c.Command, c.Args), slices.Concat(service.Entrypoint, service.Command)) {
			add("command", "has other words")
		}
		for name, value := range service.Environment {
			if value != nil && !slices.Contains(c.Env, name+"="+*value) {
				add("environment", name+" has another value")
			}
		}
	}
	return notes
}
