package stack

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/moby/moby/api/types/swarm"

	"skein/cmd/cli/stackfile"
	"skein/manager/api/project"
	"skein/manager/api/redact"
	"skein/manager/api/variables"
	"skein/runtime/shellquote"
)

// This file finds the values that a deploy would lose or ignore by a slip, such as a blank secret of CI or a leftover in the shell.

// valueJudge compares the values of a deploy with those that are deployed or stored.
type valueJudge struct {
	source *Source
	stack  *Stack
	values types.Mapping // what the reader has used
	shell  types.Mapping
	risks  map[string]project.Risk // by name
}

// judgeValues makes a risk of each variable or key whose value is at stake.
func (d *Deployment) judgeValues(source *Source) {
	j := valueJudge{source: source, stack: d.stack, values: source.values(), risks: map[string]project.Risk{}}
	if !source.isText() { // The web UI's box takes the place of an env file.
		j.shell = types.NewMapping(source.in.Env)
	}

	for _, use := range source.reading.uses {
		_, isSent := d.stack.recordedUse(use)
		isDisabled := use.Object != "" && d.stack.Services[use.path[1]] == nil
		isNotBuilt := use.Kind == project.UseBuild && (d.Build == BuildNone || d.ImagesFrom != "")
		if !isSent || isDisabled || isNotBuilt {
			continue
		}

		for _, name := range variables.NamesIn(use.Use) {
			if _, isStored := source.app.set[name]; isStored {
				j.judgeStoredValue(use, name)
			} else {
				j.judgeCredential(use, name)
			}
		}
	}
	for key, spec := range sorted(d.stack.Services) {
		j.judgeKeysOfEnvFiles(key, spec)
	}

	for _, risk := range sorted(j.risks) {
		d.stack.addRisk(risk)
	}
}

// addRisk keeps the first risk of each name.
func (j *valueJudge) addRisk(name, cause, fix string) {
	if _, exists := j.risks[name]; !exists {
		j.risks[name] = project.Risk{Name: name, Cause: cause, Fix: fix}
	}
}

// judgeStoredValue finds a release that the shell names in vain. If the shell won, the next deploy would return to the stored release.
func (j *valueJudge) judgeStoredValue(use fileUse, name string) {
	shape := shapeOf(use.path)
	choosesImage := shape == "services.*.image" || strings.HasPrefix(shape, "services.*.build.args")
	contradicts := j.shell[name] != "" && j.shell[name] != j.source.app.set[name]
	if !choosesImage || !contradicts {
		return
	}
	if j.source.isCopyOfEnvFile(name, j.shell) || j.source.dotEnvValue(name) == j.shell[name] {
		return
	}

	j.addRisk(name,
		fmt.Sprintf("the shell's %s would be ignored in %s, because the cluster stores another value", name, use.Key),
		fmt.Sprintf(`To deploy the shell's value, first run "skein env unset --stack %s %s"`, shellquote.Word(j.stack.Name), name))
}

// dotEnvValue reads a variable from .env even if the deploy reads other env files, since direnv copies that file into the shell.
func (s *Source) dotEnvValue(name string) string {
	path := filepath.Join(s.dir, dotEnvName)
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return ""
	}

	values := map[string]string{}
	text, _ := os.ReadFile(path)                                     // A file that cannot be read was not copied.
	_ = stackfile.ParseEnv(bytes.NewReader(text), path, values, nil) // The same holds for one that does not parse.
	return values[name]
}

// judgeCredential judges one variable at one place of the Compose files. A line that the files have dropped is never judged.
func (j *valueJudge) judgeCredential(use fileUse, name string) {
	if !j.changesCredential(use, name) {
		return
	}

	value, hasValue := j.values[name]
	deployed := j.source.app.deployedFrom
	wasFromFile := deployed.Origins[name] == project.ValueFromFile && !deployed.Outdated
	_, inShell := j.shell[name]
	isFromShell := inShell && !j.source.isCopyOfEnvFile(name, j.shell)

	switch {
	case value == "" && isFromShell:
		j.addRisk(name, fmt.Sprintf("the credential %s would %s, because it is empty in the shell", name, resultWithoutValue(use.Use, name)),
			"Give it its value there, or unset it")
	case value == "" && hasValue:
		j.addRisk(name, fmt.Sprintf("the credential %s would %s, because it is empty here", name, resultWithoutValue(use.Use, name)),
			"Give it its value")
	case value == "":
		j.addRisk(name, fmt.Sprintf("the credential %s would %s, because it is not set here", name, resultWithoutValue(use.Use, name)),
			fmt.Sprintf(`Set it in the env file or the shell, or store it with "skein env set --stack %s %s=VALUE"`, shellquote.Word(j.stack.Name), name))
	case wasFromFile && isFromShell:
		j.addRisk(name, fmt.Sprintf("the shell would change the credential %s, which came from an env file", name),
			"Unset it in the shell, or put the new value into the env file")
	}
}

// resultWithoutValue says what becomes of a variable that is empty or unset.
func resultWithoutValue(use project.Use, name string) string {
	for _, r := range variables.References(use.Text...) {
		if r.Name == name && r.Operator == ":-" {
			return "get the Compose file's default"
		}
	}
	return "lose its deployed value"
}

// changesCredential reports whether a variable gives a place something else than the credential that is deployed there.
func (j *valueJudge) changesCredential(use fileUse, name string) bool {
	app := &j.source.app
	if app.Purged || app.wasBlank(name) || app.wasForOneDeploy(name) {
		return false
	}

	deployed := variables.Read(app.lastSpec(use.Object), use.Use)
	if deployed != nil && slices.Equal(deployed, variables.Read(j.stack.Services[use.path[1]], use.Use)) {
		return false
	}

	if recorded, isRecorded := app.deployedFrom.Values[name]; isRecorded {
		values := withValue(j.values, name, recorded)
		return isCredentialAt(use.Use, name, values) && renderUse(use.Use, values) != renderUse(use.Use, j.values)
	}

	// The record does not know the variable, as after a typo in its name. Only the key that it feeds can tell.
	if use.Kind != project.UseEnv || deployed == nil || !isCredential(use.Key, deployed[0]) {
		return false
	}
	isWholeValue := renderUse(use.Use, map[string]string{name: deployed[0]}) == deployed[0]
	return isWholeValue || isCredentialAt(use.Use, name, withValue(j.values, name, "unknown-value"))
}

func withValue(values types.Mapping, name, value string) types.Mapping {
	return types.Mapping{name: value}.Merge(values)
}

// renderUse returns the text of a place. It is empty if the place requires a value that is not given.
func renderUse(use project.Use, values map[string]string) string {
	text, _ := variables.Render(strings.Join(use.Text, " "), values)
	return text
}

// isCredential reports whether plans would hide a value of this name, or a part of it.
func isCredential(name, value string) bool { return redact.Field("Env."+name, value) != value }

// isCredentialAt reports whether a variable is a credential by its name or by its place, as in a secret or a database's URL.
func isCredentialAt(use project.Use, name string, values map[string]string) bool {
	value := values[name]
	if value == "" {
		return false
	}
	if use.Kind == project.UseSecret || isCredential(name, value) {
		return true
	}

	text := renderUse(use, values)
	return strings.Count(redact.Field("Env."+use.Key, text), value) < strings.Count(text, value)
}

// judgeKeysOfEnvFiles finds the credentials that a service's env_file no longer has.
func (j *valueJudge) judgeKeysOfEnvFiles(service string, spec *swarm.ServiceSpec) {
	wanted := environmentOf(spec)
	for key, deployed := range sorted(environmentOf(j.source.app.lastSpec(spec.Name))) {
		if wanted[key] != "" || !isCredential(key, deployed) {
			continue
		}

		_, isStored := j.source.app.set[key]
		isInSecret := wanted[key+"_FILE"] != "" || j.stack.hasSecretWith(spec, deployed)
		if isStored || isInSecret || j.source.declares(spec.Name, key) {
			continue
		}

		if file := j.source.envFileOf(service, spec, key); file != "" {
			j.addRisk(key, fmt.Sprintf("service %s would lose the credential %s, because %s has no value for it", spec.Name, key, file),
				fmt.Sprintf(`Put it back, or remove it first with "skein env unset --stack %s %s"`, shellquote.Word(j.stack.Name), shellquote.Word(key)))
		}
	}
}

// envFileOf names the env_file that has given a service a key. It is empty if none has, or if the Compose files have dropped that file.
func (s *Source) envFileOf(service string, spec *swarm.ServiceSpec, key string) string {
	deployed := s.app.deployedFrom
	for _, use := range deployed.Uses {
		if use.Object != spec.Name || use.Key != key || !variables.InEnvironment(use) {
			continue
		}
		isRead := slices.ContainsFunc(s.reading.envFiles, func(f serviceEnvFile) bool { return f.service == service && f.name == use.File })
		if !isRead {
			return ""
		}
		return use.File
	}

	// Docker's reader does not say what its env files have. Their keys are those that the recorded environment lacks.
	hasEnvFile := slices.ContainsFunc(s.files, func(f stackfile.File) bool {
		_, isWritten := valueAt(f.Text, []string{"services", service, "env_file"})
		return isWritten
	})
	isReadByDocker := hasEnvFile && len(s.reading.envFiles) == 0
	isRecorded := len(deployed.Files) > 0 && !deployed.Outdated
	if isReadByDocker && isRecorded && !variables.RunsOnce(spec) { // A job still has the keys that were unset.
		return "its env_file"
	}
	return ""
}

func environmentOf(spec *swarm.ServiceSpec) types.Mapping {
	return types.NewMappingWithEquals(orZero(spec.TaskTemplate.ContainerSpec).Env).ToMapping()
}

// hasSecretWith reports whether a service mounts a secret with this content.
func (s *Stack) hasSecretWith(spec *swarm.ServiceSpec, content string) bool {
	for _, secret := range s.Secrets {
		isMounted := variables.Feeds(project.Use{Kind: project.UseSecret, Object: secret.Name}, spec)
		if isMounted && strings.TrimSpace(string(secret.Data)) == content {
			return true
		}
	}
	return false
}
