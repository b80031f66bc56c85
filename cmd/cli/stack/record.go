package stack

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/moby/api/types/swarm"
	"github.com/moby/moby/client"

	"skein/manager/api/project"
	"skein/manager/api/variables"
)

// This file reads Compose files together with what the cluster knows of their app, and describes them for its record.

// appRecord is what the cluster knows. A Source that is not about to be deployed has the zero value.
type appRecord struct {
	project.Record
	takesSource   bool
	deployedFrom  project.Source // empty if that is not known
	set           map[string]string
	services      map[string]swarm.Service
	configContent func(name string) []byte
}

// reading is what one pass of a reader learns about variables.
type reading struct {
	uses   []fileUse
	folder types.Mapping     // the shell's and the env files' values
	kept   map[string]string // deployed values in place of those that the folder lacks
	// ofIncludes has the values that included files have from env files of their own.
	ofIncludes map[string]string
	envFiles   []serviceEnvFile
	declared   map[[2]string]bool // by service and key: see declares
	profiles   []string
	// tagsOfBuilds has the variables in the image of a service that builds. ${TAG:?} asks for a new one there, or new code would take
	// the last release's name.
	tagsOfBuilds map[string]bool
	// lacksEnvFile is set if the values that came from env files are kept. See Source.lacksEnvFile.
	lacksEnvFile bool

	// ownEnvironments has, by service, what the files give it before any stored variable overrides a key.
	ownEnvironments map[string]types.Mapping
	// overriddenKeys has, by variable and service, what the files give a key that a stored variable overrides.
	overriddenKeys map[string]map[string]string

	cutCommands []cutCommand
	cutKeys     []cutValue // of the services' env files
	scalars     []scalarEntry
}

// useRecord lets the files be read with the stack's variables.
func (s *Source) useRecord(record *project.Record) {
	s.app = appRecord{Record: orZero(record), takesSource: record != nil, set: map[string]string{}}
	s.app.deployedFrom = orZero(s.app.Source)
	for _, v := range s.app.Variables {
		if v.Origin != project.OriginFolder {
			s.app.set[v.Name] = v.Value
		}
	}
	s.reading = reading{}
	if s.isText() {
		s.reading.kept = s.app.deployedFrom.Values
	}
}

// isText reports whether the files have no folder, so that all of their values come from the cluster.
func (s *Source) isText() bool { return len(s.files) > 0 && s.files[0].Alone }

func (d *Deployment) fetchRecord(ctx context.Context, source *Source) (err error) {
	var record *project.Record
	if d.Record != nil {
		if record, err = d.Record(); err != nil {
			return err
		}
	}
	source.useRecord(record)
	source.app.services = d.deployed(d.Name)
	source.app.configContent = func(name string) []byte {
		found, _ := d.ConfigInspect(ctx, name, client.ConfigInspectOptions{}) // Without it the loader warns of the blank.
		return found.Config.Spec.Data
	}
	return nil
}

// environment has the variables that were set for the stack, over those of the folder, over those that are kept.
func (s *Source) environment(dotEnv bool) (types.Mapping, error) {
	env, err := s.folderEnvironment(dotEnv)
	if err != nil {
		return nil, err
	}
	maps.Copy(env, s.heldVariables)
	maps.Copy(env, s.app.set)
	return env.Merge(s.reading.kept), nil
}

// values are those that the reader has used.
func (s *Source) values() map[string]string {
	return types.Mapping{}.Merge(s.app.set).Merge(s.reading.folder).Merge(s.reading.ofIncludes).Merge(s.reading.kept)
}

// beginReading must come before a reader loads the files.
func (s *Source) beginReading(ctx context.Context, stack string, dotEnv bool) (err error) {
	s.reading = reading{kept: map[string]string{}, ofIncludes: map[string]string{}}
	if !s.app.takesSource && len(s.app.services) == 0 {
		return nil
	}
	if s.reading.folder, err = s.folderEnvironment(dotEnv); err != nil {
		return err
	}
	s.reading.uses = s.findUses(ctx, stack)
	s.reading.tagsOfBuilds = tagsOfBuilds(s.reading.uses)
	if err := s.checkAuthors(); err != nil {
		return err
	}
	s.supplyReleaseValues()
	maps.DeleteFunc(s.reading.folder, s.isHeld)

	s.reading.lacksEnvFile = !s.isText() && s.lacksEnvFile()
	s.keepValuesOfEnvFiles()
	keepsAnyValue := len(s.app.services) > 0 || s.isText()
	if keepsAnyValue {
		s.findDeployedValues(stack)
	}
	s.keepCredentials(stack)
	if dotEnv && (keepsAnyValue || s.keepsFromEnvFile(profilesVariable)) {
		s.keepProfiles()
	}
	if len(s.located) > len(s.files) {
		s.findValuesOfIncludes(ctx, stack)
	}

	maps.DeleteFunc(s.reading.ofIncludes, s.isHeld)
	maps.Copy(s.reading.kept, s.heldVariables)
	return nil
}

func (s *Source) isHeld(name, _ string) bool {
	_, isHeld := s.heldVariables[name]
	return isHeld
}

// checkAuthors keeps a deployer from using the grants of whoever deploys next, or the files of that person's machine. A variable can
// name the source of a bind, make a service privileged, or say which file becomes a secret.
func (s *Source) checkAuthors() error {
	for _, use := range s.reading.uses {
		shape := shapeOf(use.path)
		needsNoGrant := shape == "services.*.image" || shape == "services.*.deploy.replicas" || strings.HasPrefix(shape, "services.*.build.args.")
		if !variables.NeedsFiles(use.Use) || needsNoGrant {
			continue
		}
		for _, v := range s.app.Variables {
			if !v.ByOtherDeployer || !slices.Contains(variables.NamesIn(use.Use), v.Name) {
				continue
			}
			own, inFolder := s.reading.folder[v.Name]
			deployed, wasDeployed := s.app.deployedFrom.Values[v.Name]
			isAgreed := inFolder && own == v.Value || wasDeployed && deployed == v.Value && s.app.hadUse(use.Use)
			if !isAgreed {
				return fmt.Errorf("%s would get the value that %s has set for %s, with your grants. "+
					"Check it with \"skein env ls --show-credentials\" and set it yourself, or let that user deploy", use.Key, v.Author, v.Name)
			}
		}
	}
	return nil
}

// hadUse reports whether the deployed files have the same text at the same place.
func (a *appRecord) hadUse(use project.Use) bool {
	return slices.ContainsFunc(a.deployedFrom.Uses, func(old project.Use) bool {
		return old.Kind == use.Kind && old.Object == use.Object && old.Key == use.Key && slices.Equal(old.Text, use.Text)
	})
}

// knowsFiles reports whether the record tells what the running services were made from.
func (a *appRecord) knowsFiles() bool {
	// The file that an older web UI has sent comes without uses.
	isDescribed := len(a.deployedFrom.Uses) > 0 || len(a.deployedFrom.ReadsDotEnv) > 0
	return isDescribed && !a.deployedFrom.Outdated
}

// lastSpec returns the spec of a deployed service. After the stack's removal it has only the environment, and for others it is empty.
func (a *appRecord) lastSpec(service string) *swarm.ServiceSpec {
	if env, wasRemoved := a.RemovedEnv[service]; wasRemoved {
		return specWithEnv(env)
	}
	return new(a.services[service].Spec)
}

func specWithEnv(env []string) *swarm.ServiceSpec {
	return &swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Env: env}}}
}

// stores reports whether a variable has a value from "skein env".
func (a *appRecord) stores(name string) bool {
	_, isStored := a.set[name]
	return isStored
}

// hasCurrentFiles reports whether the last deploy has sent its files.
func (a *appRecord) hasCurrentFiles() bool {
	return len(a.deployedFrom.Files) > 0 && !a.deployedFrom.Outdated
}

// recipients returns, by variable, the services that were named to get it.
func (a *appRecord) recipients() map[string][]string {
	recipients := map[string][]string{}
	for _, v := range a.Variables {
		recipients[v.Name] = v.Services
	}
	return recipients
}

// finishReading completes the services that a reader has made, and describes the files. recordValues adds the values later.
func (s *Source) finishReading(stack *Stack) {
	s.keepDeployedValues(stack)
	s.keepMissingEnvFiles(stack)
	s.warnOfKeptProfiles(stack)
	if !s.app.takesSource {
		return
	}
	source := s.describe(stack)
	app := variables.App{Source: source, Scopes: s.app.Scopes, Recipients: s.app.recipients(), Services: stack.specsByName()}
	before := map[string]types.Mapping{}
	for name, spec := range app.Services {
		before[name] = environmentOf(spec)
	}
	s.reading.ownEnvironments = before
	overridden := map[string]map[string]string{}
	for _, effect := range app.ApplyByName(s.values(), slices.Sorted(maps.Keys(s.app.set))) {
		if effect.Changed && (effect.Text != nil || effect.File != "") {
			if overridden[effect.Variable] == nil {
				overridden[effect.Variable] = map[string]string{}
			}
			overridden[effect.Variable][effect.Object] = before[effect.Object][effect.Key]
		}
	}
	s.reading.overriddenKeys = overridden
	source.Overridden = slices.Sorted(maps.Keys(overridden))
	stack.source = &source
}

func (s *Source) describe(stack *Stack) project.Source {
	source := project.Source{
		Basis: s.app.Version, Profiles: s.reading.profiles, Values: map[string]string{},
	}
	for _, f := range s.files {
		source.Files = append(source.Files, project.SourceFile{Name: s.recordedName(f), Text: string(f.Text)})
	}
	for _, use := range s.reading.uses {
		use, _ = stack.recordedUse(use)
		source.Uses = append(source.Uses, use.Use)
	}
	for key, spec := range sorted(stack.Services) {
		_, built := stack.builds[key]
		if built || s.isText() && slices.Contains(s.app.deployedFrom.Built, spec.Name) {
			source.Built = append(source.Built, spec.Name)
		}
	}
	s.describeEnvFiles(stack, &source)
	source.Repositories = stack.repositories
	source.Commit = s.commit(stack)
	source.Inputs.Project = s.projectName()
	return source
}

// recordedUse returns a use as the record has it, and whether its value reaches the cluster. The secret of a build stays on this machine.
func (s *Stack) recordedUse(use fileUse) (_ fileUse, isSent bool) {
	data := map[project.UseKind]map[string]Data{project.UseSecret: s.Secrets, project.UseConfig: s.Configs}[use.Kind]
	if data == nil {
		return use, true
	}
	use.Object = data[use.path[1]].Name
	if use.Object == "" {
		use.Kind, use.Key = project.UseBuild, strings.Join(use.path, ".")
	}
	return use, use.Object != ""
}

// maxWithSource is the size of the largest request that a daemon passes to the leader, less room for the options of a deploy.
const maxWithSource = 3<<20 - 16<<10

// addSource gives a project the description of its files, unless that would make it too large to deploy.
func (d *Deployment) addSource(p *project.Project) {
	if d.stack.source == nil {
		return
	}
	rest, _ := json.Marshal(p) // plain data
	source, _ := json.Marshal(d.stack.source)
	if len(source) > project.MaxSource || len(source)+len(rest) > maxWithSource {
		fmt.Fprintln(d.cli.Err(), "warning: the stack is too large for the cluster to keep its Compose files")
		return
	}
	p.Source = d.stack.source
}
