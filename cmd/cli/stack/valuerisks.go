package stack

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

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
func (d *Deployment) judgeValues(ctx context.Context, source *Source) {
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
				j.judgeCredential(ctx, use, name)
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
		j.risks[name] = project.Risk{Code: project.RiskLostCredential, Name: name, Cause: cause, Fix: fix}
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
	if j.source.isCopyOfAnyEnvFile(name, j.shell) {
		return
	}

	j.addRisk(name,
		fmt.Sprintf("the shell's %s would be ignored in %s, because the cluster stores another value, which is deployed even with --allow", name, use.Key),
		fmt.Sprintf(`To deploy the shell's value, first run "skein env unset --stack %s %s"`, shellquote.Word(j.stack.Name), name))
}

// isCopyOfAnyEnvFile also looks into .env if the deploy reads other env files, since direnv copies that file into the shell.
func (s *Source) isCopyOfAnyEnvFile(name string, shell types.Mapping) bool {
	if s.isCopyOfEnvFile(name, shell) {
		return true
	}
	return shell[name] != "" && valueInEnvFile(filepath.Join(s.dir, dotEnvName), name) == shell[name]
}

func valueInEnvFile(path, name string) string {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return ""
	}

	values := map[string]string{}
	text, _ := os.ReadFile(path)                                     // A file that cannot be read was not copied.
	_ = stackfile.ParseEnv(bytes.NewReader(text), path, values, nil) // The same holds for one that does not parse.
	return values[name]
}

// judgeCredential judges one variable at one place of the Compose files. A line that the files have dropped is never judged.
func (j *valueJudge) judgeCredential(ctx context.Context, use fileUse, name string) {
	if !j.changesCredential(use, name) {
		return
	}

	value, hasValue := j.values[name]
	deployed := j.source.app.deployedFrom
	wasFromFile := deployed.Origins[name] == project.ValueFromFile && !deployed.Outdated
	wasFromShell := deployed.Origins[name] == project.ValueFromShell && !deployed.Outdated
	envFile := j.source.fileOfVar[name]
	_, inShell := j.shell[name]
	isFromShell := inShell && !j.source.isCopyOfEnvFile(name, j.shell)

	switch {
	case value == "" && isFromShell:
		j.addRisk(name, fmt.Sprintf("the credential %s would %s, because it is empty in the shell", name, resultWithoutValue(use.Use, name)),
			j.fixForBlankInShell(name))
	case value == "" && hasValue:
		j.addRisk(name, fmt.Sprintf("the credential %s would %s, because it is empty here", name, resultWithoutValue(use.Use, name)),
			"Give it its value")
	case value == "":
		j.addRisk(name, fmt.Sprintf("the credential %s would %s, because it is not set here", name, resultWithoutValue(use.Use, name)),
			"Set it in the env file or the shell, or store it with "+j.commandToStore(name))
	case wasFromShell && !isFromShell:
		// What Git tracks is the project's default, such as "changeme".
		if envFile == "" {
			return
		}
		isTracked, err := j.source.git.isTracked(ctx, envFile)
		if err != nil {
			j.source.git.miss(err, "%s would get its value from %s in place of the shell, tracked or not", name, filepath.Base(envFile))
		}
		if isTracked {
			j.addRisk(name,
				fmt.Sprintf("the credential %s came from the shell, and would get the default in %s, which Git tracks", name, filepath.Base(envFile)),
				"Set it in the shell, or store it with "+j.commandToStore(name))
		}
	case wasFromFile && isFromShell:
		if valueInEnvFile(envFile, name) == deployed.Values[name] {
			replacesDefault, err := j.source.git.isTracked(ctx, envFile)
			if err != nil {
				j.source.git.miss(err, "%s would get its value from the shell in place of %s, tracked or not", name, filepath.Base(envFile))
			}
			if replacesDefault || err != nil {
				return
			}
		}
		j.addRisk(name, fmt.Sprintf("the shell would change the credential %s, which came from an env file", name),
			j.fixForChangeInShell(name))
	}
}

func (j *valueJudge) commandToStore(name string) string {
	return fmt.Sprintf(`"skein env set --stack %s %s=VALUE"`, shellquote.Word(j.stack.Name), name)
}

// fixForBlankInShell suggests unsetting a variable only if the deployed value stays then. An env file may have a placeholder.
func (j *valueJudge) fixForBlankInShell(name string) string {
	ofFile, inFile := j.source.vars[name]
	fileHasDeployed := ofFile != "" && ofFile == j.source.app.deployedFrom.Values[name]
	if fileHasDeployed || !inFile && j.source.keepsFromEnvFile(name) {
		return "Give it its value there, or unset it"
	}
	return "Give it its value there"
}

func (j *valueJudge) fixForChangeInShell(name string) string {
	if j.source.lacksEnvFile() {
		return "Unset it in the shell, or store the new value with " + j.commandToStore(name)
	}
	return "Unset it in the shell, or put the new value into the env file"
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
		values := j.valuesWith(use.Use, name, recorded)
		return isCredentialAt(use.Use, name, values) && renderUse(use.Use, values) != renderUse(use.Use, j.values)
	}

	// The record does not know the variable, as after a typo in its name. Only the key that it feeds can tell.
	if use.Kind != project.UseEnv || deployed == nil || redact.GradeOf(use.Key, deployed[0]) < redact.GradeCredential {
		return false
	}
	isWholeValue := renderUse(use.Use, map[string]string{name: deployed[0]}) == deployed[0]
	isWholeCredential := redact.Field("Env."+use.Key, deployed[0]) == redact.Hidden
	return isWholeValue || isWholeCredential || isCredentialAt(use.Use, name, j.valuesWith(use.Use, name, "unknown-value"))
}

// valuesWith returns the values of a place's variables, with another value for one of them.
func (j *valueJudge) valuesWith(use project.Use, name, value string) map[string]string {
	values := map[string]string{name: value}
	for _, other := range variables.NamesIn(use) {
		if own, hasValue := j.values[other]; hasValue && other != name {
			values[other] = own
		}
	}
	return values
}

// renderUse returns the text of a place. It is empty if the place requires a value that is not given.
func renderUse(use project.Use, values map[string]string) string {
	text, _ := variables.Render(strings.Join(use.Text, " "), values)
	return text
}

// isCredentialAt reports whether a variable is a credential by its name or by its place, as in a secret or a database's URL.
func isCredentialAt(use project.Use, name string, values map[string]string) bool {
	value := values[name]
	if value == "" {
		return false
	}
	if use.Kind == project.UseSecret || redact.GradeOf(name, value) == redact.GradeCredential {
		return true
	}

	text := renderUse(use, values)
	isHiddenThere := strings.Count(redact.Field("Env."+use.Key, text), value) < strings.Count(text, value)
	return isHiddenThere && redact.GradeOf(use.Key, text) == redact.GradeCredential
}

// judgeKeysOfEnvFiles finds the credentials that a service's env_file no longer has.
func (j *valueJudge) judgeKeysOfEnvFiles(service string, spec *swarm.ServiceSpec) {
	wanted := environmentOf(spec)
	before := environmentOf(j.source.app.lastSpec(spec.Name))
	moved := valuesUnderNewKeys(before, wanted)
	envFileOf := j.source.envFileFinder(service, spec)
	for key, deployed := range sorted(before) {
		if wanted[key] != "" || moved[deployed] || redact.GradeOf(key, deployed) < redact.GradeCredential {
			continue
		}

		_, isStored := j.source.app.set[key]
		isInSecret := wanted[key+"_FILE"] != "" || j.stack.hasSecretWith(spec, deployed)
		if isStored || isInSecret || j.source.declares(spec.Name, key) {
			continue
		}

		if file := envFileOf(key); file != "" {
			j.addRisk(key, fmt.Sprintf("service %s would lose the credential %s, because %s has no value for it", spec.Name, key, file),
				fmt.Sprintf(`Put it back, or remove it first with "skein env unset --stack %s %s"`, shellquote.Word(j.stack.Name), shellquote.Word(key)))
		}
	}
}

// valuesUnderNewKeys returns the values that have moved to a key that did not have them, as when that key is renamed.
func valuesUnderNewKeys(before, after types.Mapping) map[string]bool {
	moved := map[string]bool{}
	for key, value := range after {
		if before[key] != value {
			moved[value] = true
		}
	}
	return moved
}

// envFileFinder returns a function that names the env_file that has given a service a key. The name is empty if none has, or if the
// Compose files have dropped that file.
func (s *Source) envFileFinder(service string, spec *swarm.ServiceSpec) func(key string) string {
	deployed := s.app.deployedFrom
	fileOfKey := map[string]string{}
	for _, use := range deployed.Uses {
		if use.Object == spec.Name && variables.InEnvironment(use) {
			fileOfKey[use.Key] = use.File
		}
	}

	// Docker's reader does not say what its env files have. Their keys are those that the recorded environment lacks.
	isReadByDocker := sync.OnceValue(func() bool {
		return len(s.reading.envFiles) == 0 && slices.ContainsFunc(s.files, func(f stackfile.File) bool {
			_, isWritten := valueAt(f.Text, []string{"services", service, "env_file"})
			return isWritten
		})
	})
	isRecorded := len(deployed.Files) > 0 && !deployed.Outdated

	return func(key string) string {
		file, isKnown := fileOfKey[key]
		isRead := slices.ContainsFunc(s.reading.envFiles, func(f serviceEnvFile) bool { return f.service == service && f.name == file })
		switch {
		case isKnown && isRead:
			return file
		case !isKnown && isRecorded && !variables.RunsOnce(spec) && isReadByDocker(): // A job still has the keys that were unset.
			return "its env_file"
		}
		return ""
	}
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
