package stack

import (
	"cmp"
	"context"
	"crypto/sha256"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"

	"skein/manager/api/project"
	"skein/manager/api/variables"
)

// This file lists the values that a deploy has from outside its Compose files, each with its sources.

const (
	sourceCI    = "ci"
	sourceShell = "shell"
)

// offer is a value of this deploy, beside the deployed one.
type offer struct {
	variables.Offer
	deployed deployedValue
	// from names its source for people.
	from        string
	isFromShell bool
	// readers has the keys of the services that get an env_file's value.
	readers []string
	// isUnused is set if no service and no build of this deploy gets the value.
	isUnused bool
	// gitFailure says why IsCommitted is not known.
	gitFailure error
}

// offerFinder reads the offers from a stack as the files have made it.
type offerFinder struct {
	*Source
	stack    *Stack
	deployed *deployedValues
	shell    types.Mapping
	// folder is the top of the project's checkout, or else the project's folder.
	folder string
	// isBuilding is false if the arguments of builds go nowhere.
	isBuilding bool
	inCI       bool
	commits    committedFiles
}

func (d *Deployment) newOfferFinder(source *Source) *offerFinder {
	dir := withoutLinks(source.dir)
	return &offerFinder{
		Source: source, stack: d.stack, deployed: source.deployedValues(d.Name), shell: types.NewMapping(source.in.Env),
		folder: cmp.Or(checkoutTop(dir), dir), isBuilding: d.buildsImages(), inCI: source.isCI(),
		commits: committedFiles{git: &source.git, dir: dir},
	}
}

// sourceID identifies the shell or a file of this folder. All jobs of CI are one source, since each has a new folder or a new machine.
func (f *offerFinder) sourceID(name string) string {
	if f.inCI {
		return sourceCI
	}
	return fmt.Sprintf("%.8x", sha256.Sum256([]byte(f.folder+"\x00"+name)))
}

// nameOf returns project.Unrepeatable for pipes and temporary files, since sops makes a new one for each deploy.
func (f *offerFinder) nameOf(path string) string {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return project.Unrepeatable
	}

	real := inRealFolder(path)
	if name, isInside := pathWithin(f.folder, real); isInside {
		return "./" + name
	}
	for _, temporary := range []string{os.TempDir(), "/tmp", "/var/tmp", "/dev", "/proc", "/run/user"} {
		if isInFolder(withoutLinks(temporary), real) {
			return project.Unrepeatable
		}
	}
	return real
}

func (f *offerFinder) ofVariables(ctx context.Context) (offers []offer) {
	isUsed := map[string]bool{}
	for _, use := range f.reading.uses {
		if _, isSent := f.stack.recordedUse(use); !isSent {
			continue
		}

		isDisabled := use.Object != "" && f.stack.Services[use.path[1]] == nil
		isNotBuilt := use.Kind == project.UseBuild && !f.isBuilding
		for _, name := range variables.NamesIn(use.Use) {
			isUsed[name] = isUsed[name] || !isDisabled && !isNotBuilt
		}
	}

	// For a stored variable, the loader has handed included files the stored value.
	given := types.Mapping{}.Merge(f.reading.ofIncludes)
	maps.DeleteFunc(given, func(name, _ string) bool { return f.app.stores(name) })
	maps.Copy(given, f.reading.folder)

	fileOfVar := f.dotEnvFilesOfIncludes()
	maps.Copy(fileOfVar, f.fileOfVar)
	for name, used := range sorted(isUsed) {
		text, isGiven := given[name]
		if !isGiven || slices.Contains(f.standIns, name) {
			continue
		}

		o := offer{deployed: f.deployed.ofVariable(name, text), isUnused: !used}
		o.Named, o.Text = variables.OfVariable(name), text
		f.addSourcesOfVariable(ctx, &o, fileOfVar[name])
		offers = append(offers, o)
	}
	return offers
}

// addSourcesOfVariable gets the env file that has the variable. It is "" for one that only an included Compose file names.
func (f *offerFinder) addSourcesOfVariable(ctx context.Context, o *offer, file string) {
	_, inShell := f.shell[o.Name]
	if f.isText() {
		o.from = "the variables"
		return
	}

	if !inShell || f.isCopyOfEnvFile(o.Name, f.shell) {
		o.from = "an env file"
		name := f.nameOf(file)
		o.Sources = []string{f.sourceID(name)}
		if name != project.Unrepeatable {
			o.from = strings.TrimPrefix(f.stack.projectPath(file), "./")
			o.IsCommitted, o.gitFailure = f.commits.hasValue(ctx, file, o.Name, o.Text)
		}
	}
	if inShell {
		o.isFromShell = o.from == ""
		o.from = cmp.Or(o.from, "the shell")
		o.Sources = slices.Compact(append(o.Sources, f.sourceID(sourceShell)))
	}
}

// keySource is an env_file of a service with the keys that the service takes from it. Docker's reader does not say which of several
// files has a key, so they count as one.
type keySource struct {
	service string // its key in the Compose file
	names   []string
	keys    []string
}

func (f *offerFinder) keySources() (sources []keySource) {
	for i, file := range f.reading.envFiles {
		spec := f.stack.Services[file.service]
		if spec == nil || file.missing {
			continue
		}

		isOverridden := func(key string) bool { return f.declares(spec.Name, key) || f.inLaterEnvFile(i, key) }
		sources = append(sources, keySource{file.service, []string{file.name}, slices.DeleteFunc(slices.Clone(file.keys), isOverridden)})
	}

	for service, names := range sorted(f.stack.dockerEnvFiles) {
		name := f.stack.Services[service].Name
		keys := slices.Sorted(maps.Keys(f.reading.ownEnvironments[name]))
		sources = append(sources, keySource{service, names, slices.DeleteFunc(keys, func(key string) bool { return f.declares(name, key) })})
	}
	return sources
}

func (f *offerFinder) ofKeys(ctx context.Context) (offers []offer) {
	indexes := map[variables.Named]int{}
	for _, source := range f.keySources() {
		var paths, inFolder []string
		for _, name := range source.names {
			paths = append(paths, f.pathOfEnvFile(name))
			inFolder = append(inFolder, f.nameOf(f.pathOfEnvFile(name)))
		}
		id := f.sourceID(strings.Join(inFolder, ","))
		file := strings.Join(source.names, ",")
		if slices.Contains(inFolder, project.Unrepeatable) {
			file = project.Unrepeatable
		}

		environment := f.reading.ownEnvironments[f.stack.Services[source.service].Name]
		for _, key := range source.keys {
			text, hasValue := environment[key]
			name := variables.OfEnvFile(file, key)
			i, isListed := indexes[name]
			switch {
			case !hasValue:
			case !isListed:
				o := offer{from: strings.Join(source.names, " or "), readers: []string{source.service}}
				o.Named, o.Text, o.Sources = name, text, []string{id}
				o.IsCommitted, o.gitFailure = f.commits.anyHasValue(ctx, paths, key, text)
				indexes[name] = len(offers)
				offers = append(offers, o)
			case offers[i].Text == text:
				offers[i].readers = append(offers[i].readers, source.service)
			}
		}
	}

	for i, o := range offers {
		var readers []string
		for _, service := range o.readers {
			readers = append(readers, f.stack.Services[service].Name)
		}
		offers[i].deployed = f.deployed.ofKey(o.Named, readers, o.Text)
	}
	return offers
}

func (s *Source) pathOfEnvFile(name string) string {
	path := filepath.FromSlash(name)
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(s.dir, path)
}

// ofSecrets only names the sources of secrets. The managers judge them.
func (f *offerFinder) ofSecrets(ctx context.Context) (offers []offer) {
	for _, secret := range sorted(f.stack.Secrets) {
		if secret.file == "" {
			continue
		}

		var o offer
		o.Named, o.Sources = variables.OfSecret(secret.Name), []string{f.sourceID(f.nameOf(secret.file))}
		o.IsCommitted = f.commits.hasContent(ctx, secret.file, secret.Data)
		offers = append(offers, o)
	}
	return offers
}

// supplyOf groups the offers that a deploy puts into force.
func supplyOf(stack *Stack, offers []offer, rotated map[variables.Named]bool) (groups []project.SuppliedValues) {
	// If there are too many to remember, settings are left out first.
	rank := func(o offer) int {
		if o.Kind == project.KindSecretFile || o.deployed.isCredential || variables.IsCredential(o.Name, o.Text) {
			return 0
		}
		return 1
	}
	if len(offers) > variables.MaxRememberedNames {
		slices.SortStableFunc(offers, func(a, b offer) int { return cmp.Compare(rank(a), rank(b)) })
		offers = offers[:variables.MaxRememberedNames]
	}

	indexes := map[[4]string]int{}
	for _, o := range offers {
		for _, id := range o.Sources {
			group := project.SuppliedValues{Source: id, Kind: o.Kind, File: o.File}
			if len(o.readers) > 0 {
				group.Service = stack.Services[o.readers[0]].Name
			}
			key := [4]string{id, string(group.Kind), group.File, group.Service}
			if _, isListed := indexes[key]; !isListed {
				indexes[key] = len(groups)
				groups = append(groups, group)
			}

			listed := &groups[indexes[key]]
			listed.Names = append(listed.Names, o.Name)
			if o.IsCommitted {
				listed.Committed = append(listed.Committed, o.Name)
			}
			if rotated[o.Named] {
				listed.Rotated = append(listed.Rotated, o.Name)
			}
		}
	}
	return groups
}
