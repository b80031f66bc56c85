package stack

import (
	"cmp"
	"context"
	"maps"
	"path/filepath"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/cli/cli/compose/convert"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
)

// model is the files as compose-go merges them, before it fills in names and implied keys.
type model struct {
	tree    map[string]any
	details types.ConfigDetails
	options *loader.Options
	// beforeEnvFiles may change the project before its env files are read. It may be nil.
	beforeEnvFiles func(*types.Project)
	readEnvFiles   func(*types.Project) error
}

func (s *Source) loadModel(ctx context.Context, name string, raw bool, more ...func(*loader.Options)) (m model, err error) {
	if err := adaptSchema(); err != nil {
		return m, err
	}
	m.readEnvFiles = s.readEnvFiles
	m.details.WorkingDir = s.dir
	if m.details.Environment, err = s.environment(true); err != nil {
		return m, err
	}
	for _, f := range s.files {
		m.details.ConfigFiles = append(m.details.ConfigFiles, types.ConfigFile{Filename: f.Name, Content: f.Text})
	}
	m.tree, err = loader.LoadModelWithContext(ctx, m.details, func(o *loader.Options) {
		o.SetProjectName(cmp.Or(loader.NormalizeProjectName(cmp.Or(name, filepath.Base(s.dir))), "stack"), name != "")
		o.SkipNormalization, o.SkipResolveEnvironment, o.SkipInterpolation = true, true, raw
		o.Profiles = s.enabledProfiles(m.details.Environment)
		for _, f := range more {
			f(o)
		}
		o.Interpolate.Substitute = stackfile.LimitExpansion(o.Interpolate.Substitute)
		if s.edited != nil {
			withoutFolder(o)
		}
		m.options = o
	})
	return m, err
}

// project applies the profiles and reads the env files.
func (m model) project() (*types.Project, error) {
	for _, service := range object(m.tree["services"]) {
		renameKey(object(service), "routes", routesExtension)
	}
	containerNames := takeContainerNames(m.tree)
	p, err := m.checkedProject()
	if err != nil {
		return nil, err
	}
	restoreContainerNames(p, containerNames)

	registerEnvFormats()
	for _, service := range p.Services {
		for i, f := range service.EnvFiles {
			service.EnvFiles[i].Format = cmp.Or(f.Format, anyEncoding)
		}
	}
	if m.beforeEnvFiles != nil {
		m.beforeEnvFiles(p)
	}
	return p, m.readEnvFiles(p)
}

// checkedProject is compose-go's ModelToProject, with our own check of depends_on.
func (m model) checkedProject() (*types.Project, error) {
	if m.options.SkipConsistencyCheck {
		return loader.ModelToProject(m.tree, m.options, m.details)
	}

	dependsOn, err := takeDependsOn(m.tree)
	if err != nil {
		return nil, err
	}

	p, err := loader.ModelToProject(m.tree, m.options, m.details)
	if err != nil {
		return nil, err
	}

	restoreDependsOn(p, dependsOn)
	return p, checkDependsOn(p)
}

// takeContainerNames removes container_name from the services that set their replicas, and returns it by service. compose-go refuses
// that key for several replicas, but here it is only an alias of the service.
func takeContainerNames(tree map[string]any) map[string]string {
	names := map[string]string{}
	for key, value := range object(tree["services"]) {
		service := object(value)
		name, hasName := service["container_name"].(string)
		setsReplicas := service["scale"] != nil || object(service["deploy"])["replicas"] != nil
		if hasName && setsReplicas {
			names[key] = name
			delete(service, "container_name")
		}
	}
	return names
}

func restoreContainerNames(p *types.Project, names map[string]string) {
	for _, services := range []types.Services{p.Services, p.DisabledServices} {
		for key, service := range services {
			service.ContainerName = cmp.Or(names[key], service.ContainerName)
			services[key] = service
		}
	}
}

// loadProject also returns the keys of the files that no stack honours.
func (s *Source) loadProject(ctx context.Context, name string) (*types.Project, []ignoredKey, error) {
	m, err := s.loadModel(ctx, name, false)
	if err != nil {
		return nil, nil, err
	}
	s.restoreScalars(name, m)
	keys := append(findKeys(m.tree, ignored), strayExtensions(m.tree)...)
	keys = append(keys, ignoredJobs(m.tree)...)
	dropIgnoredContainers(m.tree)
	m.tree["name"] = name // for the names of volumes and networks: that of a project can have no capitals
	if m.tree, err = loader.Normalize(m.tree, m.details.Environment); err != nil {
		return nil, nil, err
	}
	s.reading.profiles = m.options.Profiles
	s.reading.cutCommands = findCutCommands(m.tree)
	m.beforeEnvFiles = func(p *types.Project) {
		s.disableRememberedJobs(p, s.askedProfiles(m.details.Environment))
		s.noteEnvFiles(p)
	}
	p, err := m.project()
	return p, keys, err
}

// ReadCompose makes a stack of the files as docker compose understands them.
func (s *Source) ReadCompose(ctx context.Context, name string) (*Stack, error) {
	if err := s.beginReading(ctx, name, true); err != nil {
		return nil, err
	}
	p, keys, err := s.loadProject(ctx, name)
	if err != nil {
		return nil, stackfile.Locate(s.located, err)
	}
	bound, err := s.boundPaths(ctx, name, p)
	if err != nil {
		return nil, stackfile.Locate(s.located, err)
	}
	maskingHooks, err := s.confineMaskingHooks(p)
	if err != nil {
		return nil, err
	}
	if s.preview != nil {
		s.preview.rename(p)
	}
	if s.edited != nil {
		dropDataFiles(p)
	}
	keptSecrets := s.dropMissingSecretFiles(p)
	if s.images.choose != nil {
		s.images.choices = s.images.choose(p)
	}
	images := s.renameImages(name, p)
	stack := s.convert(name, p)
	for _, key := range keptSecrets {
		stack.warnOfMissingValue("its file is missing here, so it keeps its deployed content", "secrets", key)
	}
	stack.imageChoices = s.images.choices
	images.replaceBases(stack)
	stack.repositories = images.repositories
	s.finishReading(stack)
	stack.maskingHooks = maskingHooks
	if stack.bound = bound; s.preview != nil {
		s.preview.confine(stack)
	} else {
		stack.adviseAliases(p)
	}
	if s.edited != nil {
		s.edited.keepIn(stack)
	} else {
		stack.addBindSettings(object(p.Extensions[extension])[bindsKey])
	}
	s.noteCutCommands(ctx, stack)
	s.judgeCutValues(ctx, stack, true)
	s.warnOfConvertedScalars(stack)
	for _, k := range keys {
		if k.path[0] == "services" {
			if _, off := p.DisabledServices[k.path[1]]; off {
				continue
			}
		}
		stack.ignoreKey(k)
	}
	return stack, nil
}

func (s *Source) convert(name string, p *types.Project) *Stack {
	stack := s.newStack(name)
	for key, service := range sorted(p.Services) {
		if service.Provider == nil {
			stack.Services[key] = (&converter{stack: stack, project: p, ServiceConfig: service}).spec()
		}
	}
	for key, service := range sorted(p.DisabledServices) {
		if service.Build != nil {
			stack.notBuilt[tagged(builtName(p, service))] = key
		}
	}
	for key, secret := range p.Secrets {
		if !stack.onlyForBuilds(key, secret.Name) && !s.previewLacks(stack, project.UseSecret, types.FileObjectConfig(secret)) {
			stack.addData(stack.Secrets, "secrets", key, types.FileObjectConfig(secret))
		}
	}
	for key, config := range p.Configs {
		if !s.previewLacks(stack, project.UseConfig, types.FileObjectConfig(config)) {
			stack.addData(stack.Configs, "configs", key, types.FileObjectConfig(config))
		}
	}
	stack.addVolumeSettings(p)
	stack.addStackSettings(p.Extensions[extension])
	return stack
}

// labels are an object's own and the stack's.
func (s *Stack) labels(own map[string]string) map[string]string {
	return convert.AddStackLabel(convert.NewNamespace(s.Name), maps.Clone(own))
}
