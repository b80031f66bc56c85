package stack

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/loader"
	"github.com/compose-spec/compose-go/v2/template"
	"github.com/docker/cli/cli/compose/convert"
	"github.com/moby/moby/api/types/swarm"

	"skein/manager/api/project"
	"skein/manager/api/route"
	"skein/manager/api/variables"
)

// This file keeps a checkout that lacks a variable from blanking the value that is deployed.

// missing returns the variables of a use that the folder lacks, and whose deployed values stand in for them. A value from the shell
// does not outlast a default.
func (s *Source) missing(use project.Use) (names []string) {
	for _, r := range variables.References(use.Text...) {
		isRequired := strings.HasSuffix(r.Operator, "?") && !s.reading.tagsOfBuilds[r.Name]
		isKept := r.Operator == "" || isRequired || s.isText() || s.keepsFromEnvFile(r.Name)
		if isKept && !s.supplies(r.Name) && !slices.Contains(names, r.Name) {
			names = append(names, r.Name)
		}
	}
	return names
}

// keepsFromEnvFile reports whether the deployed value of a variable came from an env file, and this deploy lacks one. That is routine in CI.
func (s *Source) keepsFromEnvFile(name string) bool {
	deployed := s.app.deployedFrom
	_, hasValue := deployed.Values[name]
	isCurrent := hasValue && !deployed.Outdated && !s.app.Purged
	return s.reading.lacksEnvFile && isCurrent && deployed.Origins[name] == project.ValueFromFile
}

// returnsToEnvFile reports whether a deploy that lacks the env file takes that file's value in place of the Compose file's default,
// after the shell has overridden it. Other references keep the shell's value: see missing.
func (s *Source) returnsToEnvFile(name string) bool {
	if _, isShadowed := s.app.shadowed(name); !isShadowed || !s.reading.lacksEnvFile {
		return false
	}

	for _, use := range s.reading.uses {
		for _, r := range variables.References(use.Text...) {
			if r.Name == name && (r.Operator == "" || strings.HasSuffix(r.Operator, "?")) {
				return false
			}
		}
	}
	return true
}

func (a *appRecord) shadowed(name string) (value string, isShadowed bool) {
	value, isShadowed = a.deployedFrom.Shadowed[name]
	return value, isShadowed && !a.deployedFrom.Outdated && !a.Purged
}

// keepValuesOfEnvFiles also serves a stack that was removed, since its volumes still need their passwords.
func (s *Source) keepValuesOfEnvFiles() {
	for _, use := range s.reading.uses {
		for _, name := range variables.NamesIn(use.Use) {
			switch {
			case s.supplies(name):
			case s.keepsFromEnvFile(name):
				s.reading.kept[name] = s.app.deployedFrom.Values[name]
			case s.returnsToEnvFile(name):
				s.reading.kept[name] = s.app.deployedFrom.Shadowed[name]
			}
		}
	}
}

func (s *Source) supplies(name string) bool {
	_, isSet := s.app.set[name]
	_, inFolder := s.reading.folder[name]
	_, inInclude := s.reading.ofIncludes[name]
	return isSet || inFolder || inInclude
}

// wasBlank reports whether the deployed files name a variable and had no value for it, or it was unset since.
func (a *appRecord) wasBlank(name string) bool {
	_, hadValue := a.deployedFrom.Values[name]
	names := func(use project.Use) bool { return slices.Contains(variables.NamesIn(use), name) }
	return !hadValue && a.knowsFiles() && slices.ContainsFunc(a.deployedFrom.Uses, names)
}

// findDeployedValues fills reading.kept from the record and from the running services, whichever is newer first.
func (s *Source) findDeployedValues(stack string) {
	if !s.app.deployedFrom.Outdated {
		s.keepRecorded()
	}
	// A value that stands alone at one place can settle a text with several variables at another.
	for found := -1; found < len(s.reading.kept); {
		found = len(s.reading.kept)
		for _, use := range s.reading.uses {
			s.keepRunning(stack, use)
		}
	}
	s.keepRecorded()
	maps.DeleteFunc(s.reading.kept, func(name, value string) bool {
		_, recorded := s.app.deployedFrom.Values[name]
		return value == "" && !recorded
	})
}

func (s *Source) keepRecorded() {
	for _, use := range s.reading.uses {
		for _, name := range s.lost(use.Use) {
			if value, ok := s.app.deployedFrom.Values[name]; ok {
				s.reading.kept[name] = value
			}
		}
	}
}

// lost returns the missing variables of a use for which no deployed value was found.
func (s *Source) lost(use project.Use) []string {
	return slices.DeleteFunc(s.missing(use), func(name string) bool {
		_, kept := s.reading.kept[name]
		return kept || s.app.wasBlank(name) || s.app.wasForOneDeploy(name)
	})
}

func (s *Source) keepRunning(stack string, use fileUse) {
	lost := s.lost(use.Use)
	if len(lost) == 0 {
		return
	}
	var found map[string]string
	for _, have := range s.deployedAt(stack, use) {
		values := variables.Recover(use.Use, have, s.values())
		if len(values) == 0 {
			continue
		}
		if found != nil && !maps.Equal(found, values) {
			return // Two entries of a list fit.
		}
		found = values
	}
	for _, name := range lost {
		if value, ok := found[name]; ok {
			s.reading.kept[name] = value
		}
	}
}

// deployedAt returns what may have become of a use in the running stack.
func (s *Source) deployedAt(stack string, use fileUse) (candidates [][]string) {
	if use.Kind == project.UseConfig {
		return [][]string{{string(s.app.configContent(stack + "_" + use.path[1]))}}
	}
	spec := s.app.specToKeepFrom(use.Object)
	if have := variables.Read(&spec, use.Use); have != nil {
		return [][]string{have}
	}
	// A new entry of a list would fit the old ones. Where the files are known, the record has the values of all old entries.
	if use.Kind != project.UseOther || spec.TaskTemplate.ContainerSpec == nil || s.app.knowsFiles() {
		return nil
	}
	for _, text := range asInFile(spec)[strings.Join(use.path[2:], ".")] {
		candidates = append(candidates, []string{text})
	}
	return candidates
}

// asInFile spells the fields of a spec that often have variables as a Compose file does, by their paths below the service.
func asInFile(spec swarm.ServiceSpec) map[string][]string {
	c := spec.TaskTemplate.ContainerSpec
	fields := map[string][]string{"image": {spec.Labels[convert.LabelImage]}, "hostname": {c.Hostname}, "user": {c.User}, "working_dir": {c.Dir}}
	add := func(path string, texts ...string) { fields[path] = append(fields[path], texts...) }
	for path, labels := range map[string]map[string]string{"labels": c.Labels, "deploy.labels": spec.Labels} {
		for key, value := range labels {
			add(path, key+"="+value)
			add(path+"."+key, value)
		}
	}
	for _, m := range c.Mounts {
		source := strings.TrimPrefix(m.Source, spec.Labels[convert.LabelNamespace]+"_")
		add("volumes.source", source)
		add("volumes", source+":"+m.Target)
	}
	for _, p := range orZero(spec.EndpointSpec).Ports {
		add("ports", fmt.Sprintf("%d:%d", p.PublishedPort, p.TargetPort))
		add("ports.published", fmt.Sprint(p.PublishedPort))
	}
	for _, r := range route.LenientOf(spec.Labels) {
		for _, path := range []string{"routes", "routes.host", extension + ".routes", extension + ".routes.host"} {
			add(path, r.String())
		}
	}
	if replicas := orZero(spec.Mode.Replicated).Replicas; replicas != nil {
		add("deploy.replicas", fmt.Sprint(*replicas))
	}
	return fields
}

// findValuesOfIncludes watches the loader, since an included file may have a variable from a .env of its own. That one is not missing.
func (s *Source) findValuesOfIncludes(ctx context.Context, stack string) {
	kept := s.reading.kept
	s.reading.kept = nil
	substitute := func(text string, lookup template.Mapping) (string, error) {
		values := map[string]string{}
		for _, r := range variables.References(text) {
			if value, ok := lookup(r.Name); ok {
				values[r.Name] = value
				s.reading.ofIncludes[r.Name] = value
			} else if value, ok := kept[r.Name]; ok {
				values[r.Name] = value
			}
		}
		return variables.Render(text, values)
	}
	_, _ = s.loadModel(ctx, stack, false, func(o *loader.Options) { o.Interpolate.Substitute = substitute }) // The reader will meet the same error.
	s.preferKeptToDotEnv(kept)
	maps.DeleteFunc(kept, func(name, _ string) bool { return s.supplies(name) })
	s.reading.kept = kept
}

// keepDeployedValues corrects the places where the kept values do not give what is deployed, and warns once of each variable whose absence
// is not routine.
func (s *Source) keepDeployedValues(stack *Stack) {
	values, warned := s.values(), map[string]bool{}
	var unset []unsetVariable
	warn := func(use fileUse, name string, result unsetResult) {
		if !warned[name] && !s.isText() {
			warned[name] = true
			unset = append(unset, unsetVariable{name: name, path: use.path, result: result})
		}
	}
	for _, use := range s.reading.uses {
		var spec *swarm.ServiceSpec
		if use.Object != "" {
			spec = stack.Services[use.path[1]]
		}
		if spec != nil && len(s.missing(use.Use)) > 0 && s.keepPlace(spec, use.Use, values) {
			warn(use, s.missing(use.Use)[0], keyIsKept)
		}
		for _, r := range variables.References(use.Text...) {
			_, hasValue := values[r.Name]
			if !hasValue && s.app.wasForOneDeploy(r.Name) {
				warn(use, r.Name, valueHasExpired)
			} else if !hasValue && r.HasDefault() && s.app.deployedFrom.Values[r.Name] != "" && len(s.app.services) > 0 {
				warn(use, r.Name, defaultIsTaken)
			}
		}
	}
	stack.warnOfUnset(unset)
}

// keepPlace is for a place that was updated by hand, or whose variables cannot be told apart. It reports whether it has changed the spec.
func (s *Source) keepPlace(spec *swarm.ServiceSpec, use project.Use, values map[string]string) bool {
	deployed := s.app.specToKeepFrom(use.Object)
	have, missing := variables.Read(&deployed, use), s.missing(use)
	isLost := len(s.lost(use)) > 0
	_, keyIsSet := s.app.set[use.Key]
	// Jobs and previews still have the values of variables that were unset after their deploy.
	lagsBehind := deployed.Mode.ReplicatedJob != nil || deployed.Mode.GlobalJob != nil || s.preview != nil
	isNewText := s.app.knowsFiles() && !s.app.hadUse(use)
	if have == nil || keyIsSet || !isLost && (lagsBehind || isNewText) {
		return false
	}
	supplied := slices.DeleteFunc(variables.NamesIn(use), func(name string) bool { return slices.Contains(missing, name) })
	want, err := variables.Rewrite(use, have, values, supplied)
	if err != nil && (!isLost || isNewText) {
		return false
	}
	if err != nil {
		want = have
	}
	changed := !slices.Equal(want, variables.Read(spec, use))
	variables.Write(spec, use, want)
	return changed
}
